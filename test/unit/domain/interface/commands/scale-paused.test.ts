// A scale of a service whose update one early exit has paused.

import { expect, test } from '@jest/globals';
import type { Task } from '../../../../../domain/model/objects.ts';
import { config, images, status } from '../../orchestration/planners/rollout.ts';
import {
  clusterOf,
  replicas,
  type SpecPatch,
  specOf,
  type World,
} from '../../orchestration/planners/world.ts';

/** Makes the newest task exit within the update's monitor period. Its successor runs 5 s later. */
function exitEarly(world: World): void {
  world.run(1_000);
  world.report(world.tasks('web').at(-1) as Task, 'failed');
  world.run(5_000);
}

function paused(patch: SpecPatch = {}): World {
  const world = clusterOf(2);
  world.send('service.create', { spec: specOf('web', patch) }, { newId: () => 'web' });
  world.run(10_000);
  world.request('web', { image: 'app:2' });
  exitEarly(world);
  expect(status(world)?.state).toBe('paused');
  return world;
}

function scale(world: World, count: number): string | undefined {
  world.request('web', replicas(count));
  world.run(10_000);
  return status(world)?.state;
}

test('a scale clears the pause after a minute of health, and a rollback still restores the old version', () => {
  const world = paused();
  const [kept] = world.tasks('web').slice(-1);
  world.run(60_000);
  world.changeLeader();
  expect(scale(world, 2)).toBeUndefined();
  expect(images(world)).toEqual(['1 app:2', '2 app:2']);
  expect(world.tasks('web')).toContainEqual(kept);
  world.request('web', {}, 'previous');
  world.run(10_000);
  expect(images(world)).toEqual(['1 app:1', '2 app:1']);
});

test('a scale clears a paused rollback too', () => {
  const world = paused();
  world.request('web', {}, 'previous');
  exitEarly(world);
  world.run(60_000);
  expect(status(world)?.state).toBe('rollback_paused');
  expect([scale(world, 2), images(world)]).toEqual([undefined, ['1 app:1', '2 app:1']]);
});

test('the pause stays before that minute is over', () => {
  const world = paused();
  world.run(59_000);
  expect(scale(world, 2)).toBe('paused');
});

test('the pause stays without a replica that could show its health', () => {
  const world = paused();
  scale(world, 0);
  world.run(60_000);
  expect(scale(world, 1)).toBe('paused');
});

test.each<[string, SpecPatch, readonly string[]]>([
  [
    'it holds an outdated task back',
    { ...replicas(2), ...config({ Delay: 30e9 }) },
    ['1 app:2', '2 app:1', '3 app:2'],
  ],
  [
    'the only replica is a canary that has not passed',
    { Labels: { 'natswarm.update.canary': '1', 'natswarm.update.canary.wait': '10m' } },
    ['1 app:2', '2 app:1', '3 app:1'],
  ],
])('the pause stays if %s', (_, patch, expected) => {
  const world = paused(patch);
  world.run(60_000);
  expect([scale(world, 3), images(world)]).toEqual(['paused', expected]);
});
