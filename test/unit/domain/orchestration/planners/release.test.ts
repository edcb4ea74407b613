import { describe, expect, test } from '@jest/globals';
import { recordCheckResult } from '../../../../../domain/orchestration/planners/update-check.ts';
import type { ServiceSpec } from '../../../../../domain/model/spec.ts';
import { config, images, started, status } from './rollout.ts';
import { type Fate, forever, type World } from './world.ts';

const job = (completions = 1, RestartPolicy = {}) => ({
  Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: completions } },
  task: { RestartPolicy },
});
const migrate = 'natswarm.update.before';
const minute = 60_000;
const reasons = (world: World) => world.plan('web').reasons?.map(({ kind }) => kind);

describe('a job before the update', () => {
  /** A service of four tasks whose job takes 5 s, and fails with that image. */
  function withJob(
    action: 'pause' | 'rollback' | 'continue',
    failing = '',
    policy: Partial<NonNullable<ServiceSpec['TaskTemplate']['RestartPolicy']>> = {},
  ): World {
    const world = started(4, {
      Labels: { [migrate]: 'migrate' },
      ...config({ Parallelism: 0, FailureAction: action }),
    });
    world.fate = ({ serviceId, spec }): Fate =>
      serviceId === 'web'
        ? forever
        : { runsMs: 5_000, ends: spec.ContainerSpec.Image === failing ? 'failed' : 'complete' };
    world.create('migrate', job(2, policy));
    world.run(minute);
    return world;
  }
  const runs = (world: World) => new Set(world.tasks('migrate').map(({ run }) => run)).size;

  test('runs to its end before the first task is replaced', () => {
    const world = withJob('pause');
    world.update('web', { image: 'app:2' });
    world.run(11_000);
    expect(images(world)).toEqual(['1 app:1', '2 app:1', '3 app:1', '4 app:1']);
    expect(world.plan('web').reasons).toEqual([{ kind: 'update-job', job: 'migrate', count: 4 }]);
    world.run(minute);
    expect(images(world)).toEqual(['1 app:2', '2 app:2', '3 app:2', '4 app:2']);
    expect(status(world)?.state).toBe('completed');
    expect(runs(world)).toBe(2);
  });

  test.each([
    ['pause', 'paused', 'update paused due to failure of job migrate: failed'],
    ['continue', 'paused', 'update paused due to failure of job migrate: failed'],
    ['rollback', 'rollback_completed', 'update rolled back due to failure of job migrate: failed'],
  ] as const)('that fails: %s', (action, state, message) => {
    const world = withJob(action, 'app:3');
    world.update('migrate', { image: 'app:3' });
    world.update('web', { image: 'app:2' });
    world.run(minute);
    expect(images(world)).toEqual(['1 app:1', '2 app:1', '3 app:1', '4 app:1']);
    expect(status(world)).toMatchObject({ state, message });
    world.update('migrate', { image: 'app:4' });
    world.update('web', { image: 'app:5' });
    world.run(minute);
    expect(images(world)).toEqual(['1 app:5', '2 app:5', '3 app:5', '4 app:5']);
  });

  test('may be tried as often as its restart policy says', () => {
    const world = withJob('pause', 'app:3', { MaxAttempts: 2, Delay: 1e9 });
    world.update('migrate', { image: 'app:3' });
    world.update('web', { image: 'app:2' });
    world.run(12_000);
    expect(status(world)?.state).toBe('updating');
    world.run(minute);
    expect(status(world)?.state).toBe('paused');
  });

  test.each([
    ['runs', 30_000, 'complete', '1 app:2'],
    ['has failed', 1_000, 'failed', '1 app:1'],
  ] as const)('that %s: a task that fails meanwhile keeps its version', (_, runsMs, ends, last) => {
    const world = withJob('pause');
    let broken = '';
    world.fate = ({ id, serviceId }): Fate => {
      if (serviceId === 'migrate') return { runsMs, ends };
      return id === broken ? { runsMs: 1, ends: 'failed' } : forever;
    };
    world.update('web', { image: 'app:2' });
    world.run(10_000);
    broken = world.tasks('web')[0]?.id ?? '';
    world.run(10_000);
    expect(images(world)).toEqual(['1 app:1', '2 app:1', '3 app:1', '4 app:1']);
    expect(world.tasks('web').filter((task) => task.status.state === 'running')).toHaveLength(4);
    world.run(2 * minute);
    expect(images(world)[0]).toBe(last);
  });

  test('that changes with the service runs once, whichever changes first', () => {
    const world = withJob('pause');
    world.update('web', { image: 'app:2' });
    world.run(500);
    world.update('migrate', { image: 'app:2' });
    world.run(minute);
    expect(runs(world)).toBe(2);
    world.update('migrate', { image: 'app:3' });
    world.run(500);
    world.update('web', { image: 'app:3' });
    world.run(minute);
    expect(runs(world)).toBe(3);
    expect(status(world)?.state).toBe('completed');
  });

  test('that does not exist is waited for; rollbacks and new services need none', () => {
    const world = started(1, { Labels: { [migrate]: 'migrate' } });
    expect(images(world)).toEqual(['1 app:1']);
    world.update('web', { image: 'app:2' });
    world.run(minute);
    expect(reasons(world)).toEqual(['update-job-missing']);
    world.rollback('web');
    world.run(minute);
    expect(status(world)?.state).toBe('rollback_completed');
    world.update('web', { image: 'app:3' });
    world.create('migrate', job());
    world.fate = ({ serviceId }) =>
      serviceId === 'web' ? forever : { runsMs: 1, ends: 'complete' };
    world.run(minute);
    expect(images(world)).toEqual(['1 app:3']);
  });
});

describe('an address that is checked', () => {
  const url = 'http://:8080/healthz';
  const withCheck = (count: number, more = {}, action: 'pause' | 'rollback' = 'rollback') =>
    started(count, {
      Labels: { 'natswarm.update.check': url, 'natswarm.update.check.timeout': '2m', ...more },
      ...config({ Parallelism: 0, FailureAction: action }),
    });
  const answer = (world: World, error?: string) =>
    world.apply(
      recordCheckResult(world.store, 'web', world.service('web').specVersion, error, world.now),
    );

  test('lets the update go beyond its first task', () => {
    const world = withCheck(4);
    world.update('web', { image: 'app:2' });
    world.run(minute);
    answer(world, '503');
    world.run(minute - 1_000);
    expect(images(world)).toEqual(['1 app:2', '2 app:1', '3 app:1', '4 app:1']);
    expect(world.plan('web').reasons).toEqual([
      { kind: 'update-check', url, error: '503', count: 3 },
    ]);
    answer(world);
    world.run(minute);
    expect(images(world)).toEqual(['1 app:2', '2 app:2', '3 app:2', '4 app:2']);
    expect(status(world)?.state).toBe('completed');
  });

  test.each([1, 4])('that does not answer in time rolls %i tasks back', (count) => {
    const world = withCheck(count);
    world.update('web', { image: 'app:2' });
    world.run(minute);
    expect(images(world)[0]).toBe('1 app:2');
    answer(world, '503');
    world.run(minute - 1);
    expect(status(world)?.state).toBe('updating');
    world.run(minute);
    expect(images(world).every((image) => image.endsWith('app:1'))).toBe(true);
    expect(status(world)?.state).toBe('rollback_completed');
  });

  test('is named without its query, which may have a token', () => {
    const world = withCheck(4, { 'natswarm.update.check': `${url}?token=hush` }, 'pause');
    world.update('web', { image: 'app:2' });
    world.run(minute);
    expect(world.plan('web').reasons).toMatchObject([{ kind: 'update-check', url }]);
    world.run(3 * minute);
    expect(status(world)?.message).toContain(`the check ${url}: no response`);
  });

  test('is asked when the canaries have run for their time', () => {
    const world = withCheck(
      4,
      { 'natswarm.update.canary': '2', 'natswarm.update.canary.wait': '5m' },
      'pause',
    );
    world.update('web', { image: 'app:2' });
    world.run(5 * minute - 1);
    expect(world.service('web').updateProgress?.check).toBeUndefined();
    world.run(3 * minute);
    expect(status(world)).toMatchObject({
      state: 'paused',
      message: `update paused due to failure of the check ${url}: no response`,
    });
    expect(images(world)).toEqual(['1 app:2', '2 app:2', '3 app:1', '4 app:1']);
  });

  test('an answer about an earlier version changes nothing', () => {
    const world = withCheck(2);
    world.update('web', { image: 'app:2' });
    world.run(minute);
    const { specVersion } = world.service('web');
    world.update('web', { image: 'app:3' });
    expect(recordCheckResult(world.store, 'web', specVersion, undefined, world.now)).toEqual([]);
    expect(recordCheckResult(world.store, 'gone', 1, undefined, world.now)).toEqual([]);
  });
});
