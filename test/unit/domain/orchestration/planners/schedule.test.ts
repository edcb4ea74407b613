import { expect, test } from '@jest/globals';
import { nextRun } from '../../../../../actors/manager/leader/next-run.ts';
import { schedules } from '../../../../../actors/manager/leader/reconcile/schedules.ts';
import { type Fate, World } from './world.ts';

const minute = 60_000;
const takes = (runsMs: number): Fate => ({ runsMs, ends: 'complete' });

/** A job that is to run every five minutes, in a cluster whose clock shows a full hour. */
function build(overlap?: string) {
  const world = new World(1);
  world.now = 3_600_000;
  const Labels = {
    'natswarm.schedule': '*/5 * * * *',
    ...(overlap !== undefined && { 'natswarm.schedule.overlap': overlap }),
  };
  world.create('job', {
    Labels,
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } },
  });
  world.apply([{ op: 'patch', kind: 'service', id: 'job', fields: { runVersion: 0 } }]);
  const begun: number[] = [];
  world.onApplied = (applied) => {
    for (const { kind, before, after } of applied)
      if (kind === 'service' && after?.executedAt !== before?.executedAt)
        begun.push(((after?.executedAt ?? 0) - 3_600_000) / minute);
  };
  /** Goes on for so long, as a leader does that has both plans made. */
  const run = (minutes: number): void => {
    const end = world.now + minutes * minute;
    while (world.now < end) {
      world.apply(schedules.plan(world.store, 'job', world.ctx()).changes);
      world.run(Math.min(10_000, end - world.now));
    }
  };
  return { world, run, begun };
}

/** As a command does that changes its spec. */
function change(world: World, image = 'app:1'): void {
  const { spec, specVersion } = world.service('job');
  const ContainerSpec = { ...spec.TaskTemplate.ContainerSpec, Image: image };
  const changed = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } };
  const fields = { spec: changed, specVersion: specVersion + 1 };
  world.apply([{ op: 'patch', kind: 'service', id: 'job', fields }]);
}

test('a job with a schedule runs then, and not when it is created or changed', () => {
  const { world, run, begun } = build();
  world.fate = () => takes(1_000);
  run(4);
  expect(world.tasks('job')).toEqual([]);
  run(7);
  expect(begun).toEqual([5, 10]);
  expect(world.tasks('job').map((t) => t.status.state)).toEqual(Array(4).fill('complete'));
  change(world);
  run(3);
  expect(begun).toEqual([5, 10]);
  run(2);
  expect(begun).toEqual([5, 10, 15]);
});

test('a change during a run is for what has not begun: the run goes on, and what has failed is mended', () => {
  const { world, run, begun } = build();
  const works = (image: string): boolean => image !== 'app:1';
  world.fate = ({ spec }) =>
    works(spec.ContainerSpec.Image) ? takes(60_000) : { runsMs: 100, ends: 'failed' };
  run(5.03);
  expect(world.tasks('job').map(({ status }) => status.state)).toContain('failed');
  change(world, 'app:2');
  run(4);
  const done = world.tasks('job').filter(({ status }) => status.state === 'complete');
  expect(done.map(({ slot, run: of }) => [slot, of])).toEqual([
    [0, 2],
    [1, 2],
  ]);
  run(3);
  expect(begun).toEqual([5, 10]);
});

test.each([
  // two tasks of four minutes, one after the other
  [undefined, [5, 13, 21]],
  ['skip', [5, 15, 25]],
  ['replace', [5, 10, 15, 20, 25]],
])('overlap %s: runs begin after %j minutes', (overlap, times) => {
  const { world, run, begun } = build(overlap);
  world.fate = () => takes(4 * minute);
  run(26);
  expect(begun.map(Math.floor)).toEqual(times);
});

test('what was missed while nobody led is made up for once', () => {
  const { world, run, begun } = build();
  world.fate = () => takes(1_000);
  run(6);
  world.now += 27 * minute;
  run(3);
  expect(begun).toEqual([5, 33, 35]);
});

test('schedules are those of cron, in a time zone, through its changes of the clock', () => {
  const after = (text: string, pattern: string, timezone = 'UTC') => {
    const next = nextRun({ pattern, timezone }, Date.parse(text));
    return next === undefined ? undefined : new Date(next).toISOString();
  };
  expect(after('2026-12-22T18:00:00Z', '30 3 * * mon-fri')).toBe('2026-12-23T03:30:00.000Z');
  expect(after('2026-12-22T18:00:00Z', '0 9 1 * *', 'Europe/Berlin')).toBe(
    '2027-01-01T08:00:00.000Z',
  );
  expect(after('2026-06-22T18:00:00Z', '0 9 1 * *', 'Europe/Berlin')).toBe(
    '2026-07-01T07:00:00.000Z',
  );
  expect(after('2026-12-22T18:00:00Z', '*/10 * * * * *')).toBe('2026-12-22T18:00:10.000Z');
  expect(after('2026-12-22T18:00:00Z', '0 0 30 2 *')).toBeUndefined();
  expect(after('2026-12-22T18:00:00Z', 'never')).toBeUndefined();
  // in Berlin 02:30 comes twice on this day, and not at all on the other one
  expect(after('2026-10-25T00:31:00Z', '30 2,14 * * *', 'Europe/Berlin')).toBe(
    '2026-10-25T13:30:00.000Z',
  );
  expect(after('2026-03-29T00:00:00Z', '30 2,14 * * *', 'Europe/Berlin')).toBe(
    '2026-03-29T01:00:00.000Z',
  );
  for (const [pattern, timezone, text] of [
    ['2026-12-24', 'UTC', 'needs 5 or 6 fields'],
    ['61 * * * *', 'UTC', /61/],
    ['* * * * *', 'Nowhere/City', /Nowhere/],
  ] as const)
    expect(() => after('2026-12-22T18:00:00Z', pattern, timezone)).toThrow(text);
});
