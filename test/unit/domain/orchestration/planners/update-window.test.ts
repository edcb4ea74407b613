import { expect, test } from '@jest/globals';
import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { schedules } from '../../../../../actors/manager/leader/reconcile/schedules.ts';
import { checkUpdateWindows } from '../../../../../domain/spec/labels/window.ts';
import { replicas, World } from './world.ts';

const minute = 60_000;
/** The first ten minutes of each hour. */
const labels = { 'natswarm.update-window': '0 * * * *', 'natswarm.update-window.duration': '10m' };

/** Three tasks, in a cluster whose clock shows half past an hour. */
function build(Labels: Record<string, string> = labels) {
  const world = new World(1);
  world.now = 3_600_000 + 30 * minute;
  world.create('web', { ...replicas(3), Labels });
  const updated = (): number =>
    world
      .tasks('web')
      .filter(({ status, spec }) => status.state === 'running' && spec.ContainerSpec.Image === 'b')
      .length;
  /** Goes on for so long, as a leader does that has both plans made. */
  const run = (minutes: number): void => {
    const end = world.now + minutes * minute;
    while (world.now < end) {
      world.apply(schedules.plan(world.store, 'web', world.ctx()).changes);
      world.run(Math.min(10_000, end - world.now));
    }
  };
  run(1);
  return { world, run, updated };
}

test('an update waits for its window, and says until when', () => {
  const { world, run, updated } = build();
  expect(world.tasks('web').filter(({ status }) => status.state === 'running')).toHaveLength(3);
  world.update('web', { image: 'b' });
  run(20);
  expect(updated()).toBe(0);
  expect(world.plan('web').reasons).toEqual([
    { kind: 'update-window-closed', opensAt: 120 * minute, count: 3 },
  ]);
  run(12);
  expect([updated(), world.service('web').updateStatus?.state]).toEqual([3, 'completed']);
});

test('what the window has no time for waits for the next one; what fails meanwhile follows with the new spec', () => {
  const { world, run, updated } = build();
  world.update('web', {
    image: 'b',
    UpdateConfig: { Parallelism: 1, Delay: 8 * minute * 1e6, MaxFailureRatio: 0 },
  });
  run(45);
  expect(updated()).toBe(2);
  const running = world.tasks('web').filter(({ status }) => status.state === 'running');
  expect(running).toHaveLength(3);
  run(60);
  expect([updated(), world.service('web').updateStatus?.state]).toEqual([3, 'completed']);

  world.update('web', { image: 'c' });
  run(5);
  const [lost] = world.tasks('web').filter(({ status }) => status.state === 'running');
  if (lost !== undefined) world.report(lost, 'failed');
  run(1);
  expect(
    world
      .tasks('web')
      .filter(({ status }) => status.state === 'running')
      .map(({ spec }) => spec.ContainerSpec.Image)
      .toSorted(),
  ).toEqual(['b', 'b', 'c']);
});

test('a rollback and an update without the label wait for nothing', () => {
  const { world, run, updated } = build();
  world.update('web', { image: 'b', Labels: {} });
  run(1);
  expect(updated()).toBe(3);
  world.update('web', { image: 'b', Labels: labels });
  run(1);
  world.update('web', { image: 'c' });
  run(1);
  world.rollback('web');
  run(1);
  expect([updated(), world.service('web').updateStatus?.state]).toEqual([3, 'rollback_completed']);
});

test('what means no time is refused', () => {
  const check =
    (Labels: object, Mode: object = { Global: {} }) =>
    () =>
      checkUpdateWindows({ Labels, Mode } as Parameters<typeof checkUpdateWindows>[0], 0, nextRun);
  expect(check(labels)).not.toThrow();
  expect(check({})).not.toThrow();
  const named = { ...labels, 'natswarm.update-window.timezone': 'Europe/Berlin' };
  expect(check(named)).not.toThrow();
  expect(check({ 'natswarm.update-window.duration': '1h' })).toThrow('needs the label');
  expect(check({ ...labels, 'natswarm.update-window.duration': '1x' })).toThrow('such as 90m');
  expect(check({ 'natswarm.update-window': 'at night' })).toThrow('5 or 6 fields');
  expect(check({ 'natswarm.update-window': '0 0 31 2 *' })).toThrow(
    'the cron expression has no future occurrence',
  );
  expect(check({ ...named, 'natswarm.update-window.timezone': 'Mars' })).toThrow('Mars');
  expect(check(labels, { GlobalJob: {} })).toThrow('not supported for jobs');
});
