import { expect, test } from '@jest/globals';
import { Balance } from '../../../../../domain/orchestration/scheduler/balance.ts';
import { commands } from '../../../../../domain/interface/commands/mod.ts';
import { clusterDraft, World as Commands } from '../../interface/commands/helpers.ts';
import { replicas, seconds, World } from '../planners/world.ts';

const moves = (world: World, ...names: string[]): readonly string[] => {
  const balance = new Balance(world.store, world.now);
  return names.flatMap((name) =>
    [...balance.movesOf(world.service(name))].flatMap((one) =>
      one === undefined ? [] : `${name}.${one.task.slot} ${one.task.nodeId} ${one.to}`,
    ),
  );
};
const nodesOf = (world: World, name: string): Readonly<Record<string, number>> => {
  const count: Record<string, number> = {};
  for (const { nodeId, status } of world.tasks(name))
    if (status.state === 'running') count[nodeId] = (count[nodeId] ?? 0) + 1;
  return count;
};
function move(world: World, id: string): void {
  const balance = new Balance(world.store, world.now);
  const tasks = [...balance.movesOf(world.service(id))].flatMap((one) => one?.task.id ?? []);
  if (world.store.cluster() === undefined)
    world.apply([{ op: 'put', kind: 'cluster', object: clusterDraft }]);
  const context = { ...new Commands().ctx, ...world.ctx() };
  world.apply(commands['service.move']?.decide(world.store, context, { id, tasks }).changes ?? []);
}

test('a node that came later gets its share, by the update rules, and then nothing moves any more', () => {
  const world = new World(2);
  world.create('web', {
    ...replicas(6),
    UpdateConfig: { Parallelism: 1, Delay: 2 * seconds, MaxFailureRatio: 0 },
  });
  world.run(1_000);
  expect(moves(world, 'web')).toEqual([]);
  world.addNode('n3');
  expect(moves(world, 'web')).toEqual(['web.1 n1 n3', 'web.2 n2 n3']);
  const { spec, previousSpec } = world.service('web');
  move(world, 'web');
  world.run(1_000);
  expect(nodesOf(world, 'web')).toEqual({ n1: 2, n2: 3, n3: 1 });
  world.run(60_000);
  expect(nodesOf(world, 'web')).toEqual({ n1: 2, n2: 2, n3: 2 });
  expect(world.service('web')).toMatchObject({ spec, updateStatus: { state: 'completed' } });
  expect(world.service('web')).not.toHaveProperty('moving');
  expect(world.service('web').previousSpec).toEqual(previousSpec);
  expect(moves(world, 'web')).toEqual([]);
});

test('services of one task spread too, and those that must stay do', () => {
  const world = new World(1);
  for (const name of ['a', 'b', 'c', 'd']) world.create(name);
  world.create('here', { task: { Placement: { Constraints: ['node.id == n1'] } } });
  world.run(1_000);
  world.addNode('n2');
  expect(moves(world, 'here', 'a', 'b', 'c', 'd')).toEqual(['a.1 n1 n2', 'b.1 n1 n2']);
});

test('tasks are spread over zones first', () => {
  const world = new World(0);
  world.addNode('a1', { zone: 'a' });
  world.addNode('a2', { zone: 'a' });
  const Preferences = [{ Spread: { SpreadDescriptor: 'node.labels.zone' } }];
  world.create('web', { ...replicas(4), task: { Placement: { Preferences } } });
  world.run(1_000);
  world.addNode('b1', { zone: 'b' });
  expect(moves(world, 'web')).toHaveLength(2);
  move(world, 'web');
  world.run(60_000);
  expect(nodesOf(world, 'web')).toEqual({ a1: 1, a2: 1, b1: 2 });
  expect(moves(world, 'web')).toEqual([]);
});

test('a service that is being updated is left alone', () => {
  const world = new World(1);
  world.create('web', replicas(4));
  world.run(1_000);
  world.addNode('n2');
  world.update('web', { image: 'app:2' });
  world.run(100);
  expect(() => move(world, 'web')).toThrow('service web is being updated');
});
