import { expect, test } from '@jest/globals';
import { schedules } from '../../../../../actors/manager/leader/reconcile/schedules.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { clusterOf, forever, replicas, type World } from './world.ts';

const startFirst = (Parallelism = 1, Order: 'start-first' | 'stop-first' = 'start-first') => ({
  UpdateConfig: { Parallelism, Order, MaxFailureRatio: 0 },
});
const runs = ({ status, desired }: Task): boolean =>
  status.state === 'running' && isWanted(desired);

/** Drains n1 of three nodes; answers the fewest tasks that ran, and the most that were there, from then on. */
function drain(world: World, ms = 60_000): { least: number; most: number } {
  const count = (): number => world.tasks('web').filter(runs).length;
  let least = count();
  let most = least;
  world.onApplied = () => {
    least = Math.min(least, count());
    most = Math.max(most, count());
  };
  world.node('n1', { spec: { Availability: 'drain' } });
  world.run(ms);
  return { least, most };
}
const onNode = (world: World, id: string): number =>
  world.tasks('web').filter((task) => runs(task) && task.nodeId === id).length;

test('a service that is updated start-first has all of its tasks while a node is drained, and one more at most', () => {
  const world = clusterOf(3);
  world.create('web', { ...replicas(9), ...startFirst() });
  world.run(1_000);
  expect(drain(world)).toEqual({ least: 9, most: 10 });
  expect(onNode(world, 'n1')).toBe(0);
  expect(world.service('web').updateStatus?.state).toBe('completed');
  expect(world.service('web').moving).toBeUndefined();
});

test('one that is updated stop-first loses those of the node, as in Swarm', () => {
  const world = clusterOf(3);
  world.create('web', { ...replicas(9), ...startFirst(1, 'stop-first') });
  world.run(1_000);
  expect(drain(world)).toEqual({ least: 6, most: 9 });
  expect(world.service('web').updateStatus).toBeUndefined();
});

test('tasks for which there is no room elsewhere stay for half a minute, and go then; others follow when there is', () => {
  const world = clusterOf(2);
  const Placement = { MaxReplicas: 1 };
  world.create('web', { ...replicas(2), ...startFirst(), task: { Placement } });
  world.run(1_000);
  drain(world, 29_000);
  expect(onNode(world, 'n1')).toBe(1);
  expect(world.plan('web').reasons).toEqual([{ kind: 'update-starting', count: 1 }]);
  world.run(2_000);
  expect(onNode(world, 'n1')).toBe(0);
  world.addNode('n3');
  world.run(60_000);
  expect(onNode(world, 'n3')).toBe(1);

  const many = clusterOf(2);
  many.create('web', { ...replicas(6), ...startFirst(), task: { Placement: { MaxReplicas: 3 } } });
  many.run(1_000);
  drain(many, 40_000);
  expect([onNode(many, 'n1'), onNode(many, 'n2')]).toEqual([0, 3]);
});

test('tasks go when the update that replaces them is paused', () => {
  const failing = clusterOf(2);
  failing.create('web', { ...replicas(2), ...startFirst() });
  failing.run(1_000);
  failing.fate = () => ({ fails: 'starting' });
  drain(failing);
  expect([onNode(failing, 'n1'), failing.service('web').updateStatus?.state]).toEqual([
    0,
    'paused',
  ]);
});

test('a node that is drained in the middle of an update loses its tasks after it, the same way', () => {
  const world = clusterOf(3);
  world.create('web', { ...replicas(9), ...startFirst(2) });
  world.run(1_000);
  world.update('web', { image: 'b' });
  world.run(3_000);
  const { least, most } = drain(world, 120_000);
  expect(least).toBeGreaterThanOrEqual(9);
  expect(most).toBeLessThanOrEqual(11);
  expect(onNode(world, 'n1')).toBe(0);
  const images = world
    .tasks('web')
    .filter(runs)
    .map(({ spec }) => spec.ContainerSpec.Image);
  expect(images).toEqual(Array.from({ length: 9 }, () => 'b'));
});

test('a deploy in the middle of a drain is an update: what fails of it is rolled back', () => {
  const world = clusterOf(3);
  world.create('web', {
    ...replicas(9),
    UpdateConfig: { ...startFirst().UpdateConfig, FailureAction: 'rollback' },
  });
  world.run(1_000);
  drain(world, 1_000);
  expect(world.service('web').moving).toBeDefined();
  world.fate = ({ spec }) =>
    spec.ContainerSpec.Image === 'broken' ? { fails: 'starting' } : forever;
  world.update('web', { image: 'broken' });
  world.run(120_000);
  expect(world.service('web').updateStatus?.state).toBe('rollback_completed');
  expect([world.tasks('web').filter(runs).length, onNode(world, 'n1')]).toEqual([9, 0]);
});

test('a node is emptied while an update waits for its window, and where every new task fails', () => {
  const waiting = clusterOf(3);
  const Labels = { 'natswarm.update-window': '0 0 * * *' };
  waiting.create('web', { ...replicas(9), ...startFirst(), Labels });
  waiting.run(1_000);
  waiting.update('web', { image: 'b' });
  waiting.run(1_000);
  drain(waiting);
  expect([waiting.tasks('web').filter(runs).length, onNode(waiting, 'n1')]).toEqual([9, 0]);

  const failing = clusterOf(3);
  failing.create('web', {
    ...replicas(3),
    UpdateConfig: { ...startFirst().UpdateConfig, FailureAction: 'continue' },
  });
  failing.run(1_000);
  failing.fate = () => ({ fails: 'starting' });
  drain(failing);
  expect(onNode(failing, 'n1')).toBe(0);
});

test('an update that was rolled back long ago does not speak against moving, nor does a deploy whose window is open', () => {
  const world = clusterOf(3);
  const Labels = { 'natswarm.update-window': '* * * * *' };
  const UpdateConfig = { ...startFirst().UpdateConfig, FailureAction: 'rollback' as const };
  world.create('web', { ...replicas(3), UpdateConfig, Labels });
  world.run(1_000);
  world.fate = ({ spec }) =>
    spec.ContainerSpec.Image === 'broken' ? { fails: 'starting' } : forever;
  world.update('web', { image: 'broken' });
  /** Goes on for so long, as a leader does that finds out windows, too. */
  const run = (ms: number): void => {
    for (const end = world.now + ms; world.now < end;) {
      world.apply(schedules.plan(world.store, 'web', world.ctx()).changes);
      world.run(500);
    }
  };
  run(60_000);
  expect(world.service('web').updateStatus?.state).toBe('rollback_completed');
  let least = 3;
  world.onApplied = () => {
    least = Math.min(least, world.tasks('web').filter(runs).length);
  };
  world.node('n1', { spec: { Availability: 'drain' } });
  run(60_000);
  expect([least, onNode(world, 'n1')]).toEqual([3, 0]);
  world.node('n2', { spec: { Availability: 'drain' } });
  world.update('web', { image: 'b' });
  run(60_000);
  expect([least, onNode(world, 'n2')]).toEqual([3, 0]);
});
