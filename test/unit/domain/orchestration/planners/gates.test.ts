import { expect, test } from '@jest/globals';
import {
  planWake,
  replicasOf,
  scaledTo,
} from '../../../../../domain/orchestration/planners/sleep.ts';
import { breaks, broken, config, images, status } from './rollout.ts';
import {
  clusterOf,
  forever,
  replicas,
  seconds,
  specOf,
  type SpecPatch,
  type World,
} from './world.ts';

const Labels = { 'natswarm.update.canary': '1', 'natswarm.update.canary.wait': '50s' };

function running(count: number, patch: SpecPatch = {}): World {
  const world = clusterOf(3);
  world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  const spec = specOf('web', {
    ...replicas(count),
    Labels,
    ...config({ Monitor: 15 * seconds, FailureAction: 'rollback' }),
    ...patch,
  });
  world.send('service.create', { spec }, { newId: () => 'web' });
  world.run(200_000);
  return world;
}
const counts = (world: World): number[] =>
  ['app:1', 'app:2'].map((image) => images(world).filter((one) => one.endsWith(image)).length);
const oldTask = (world: World) => world.tasks('web').findLast(({ slot }) => slot === 2)!;

test('an update is not completed during the wait, and later failures roll it back', () => {
  const world = running(3);
  world.fate = ({ slot, spec }) =>
    slot > 1 && spec.ContainerSpec.Image === 'app:2' ? broken : forever;
  world.request('web', { image: 'app:2' });
  world.run(49_000);
  expect([status(world)?.state, counts(world)]).toEqual(['updating', [2, 1]]);
  world.run(60_000);
  expect([status(world)?.state, counts(world)]).toEqual(['rollback_completed', [3, 0]]);
});

test('a crash, scaling and a node loss add no canary, and do not restart the wait', () => {
  const world = running(6);
  world.request('web', { image: 'app:2' });
  world.run(10_000);
  world.report(oldTask(world), 'failed');
  world.run(10_000);
  expect(counts(world)).toEqual([5, 1]);
  world.request('web', replicas(9));
  world.run(10_000);
  expect(counts(world)).toEqual([8, 1]);
  const canary = world.tasks('web').findLast(({ slot }) => slot === 1);
  world.lose(canary?.nodeId === 'n1' ? 'n2' : 'n1');
  world.run(19_000);
  expect(counts(world)).toEqual([8, 1]);
  world.run(1_000);
  expect(counts(world)).toEqual([0, 9]);
});

test.each<[string, SpecPatch, number]>([
  ['scaling', replicas(5), 5],
  ['a new label', { Labels: { ...Labels, a: 'b' } }, 3],
  ['another image', { image: 'app:3' }, 3],
])(
  'after %s, a canary that fails late still returns the service to the last good release',
  (_, patch, size) => {
    const world = running(3);
    world.fate = ({ spec }) =>
      spec.ContainerSpec.Image === 'app:1' ? forever : { runsMs: 30_000, ends: 'failed' };
    world.request('web', { image: 'app:2' });
    world.run(5_000);
    world.request('web', patch);
    world.run(100_000);
    expect([status(world)?.state, counts(world)]).toEqual(['rollback_completed', [size, 0]]);
  },
);

test('a service that was updated without tasks gets its canary when it is scaled up', () => {
  const world = running(0);
  world.request('web', { image: 'app:2' });
  world.run(100_000);
  world.request('web', replicas(4));
  world.run(49_000);
  expect(counts(world)).toEqual([3, 1]);
});

test('a service at zero replicas runs its job, and wakes with the old release if that fails', () => {
  const world = running(0, {
    Labels: { 'natswarm.scale.min': '0', 'natswarm.update.before': 'migrate' },
    ...config({}),
    task: { Networks: [{ Target: 'back' }] },
  });
  breaks(world, 'job:1');
  world.create('migrate', {
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
    image: 'job:1',
  });
  world.request('web', { image: 'app:2' });
  world.run(30_000);
  world.apply(planWake(world.store, 'web', world.now));
  world.run(30_000);
  expect([status(world)?.state, counts(world)]).toEqual(['paused', [1, 0]]);
});

test('a canary that is not restarted pauses an update that tolerates failures', () => {
  const world = running(3, {
    ...config({ FailureAction: 'continue' }),
    task: { RestartPolicy: { Condition: 'none' } },
  });
  breaks(world, 'app:2');
  world.request('web', { image: 'app:2' });
  world.run(100_000);
  expect([status(world)?.state, counts(world)]).toEqual(['paused', [2, 0]]);
});

test('a rollback keeps the size that autoscaling has reached', () => {
  const world = running(2, {
    Labels: { 'natswarm.scale.max': '10', 'natswarm.scale.target': '5' },
  });
  world.request('web', { image: 'app:2' });
  world.run(100_000);
  world.apply([scaledTo(world.service('web'), 8, world.now)]);
  world.request('web', {}, 'previous');
  world.run(100_000);
  expect([replicasOf(world.service('web')), counts(world)]).toEqual([8, [8, 0]]);
});
