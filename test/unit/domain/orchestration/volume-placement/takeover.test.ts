import { beforeEach, expect, test } from '@jest/globals';
import type { Task } from '../../../../../domain/model/objects.ts';
import { Balance } from '../../../../../domain/orchestration/scheduler/balance.ts';
import { clusterDefaults } from '../../../../../domain/spec/cluster.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { clusterOf, forever, replicas, type SpecPatch, type World } from '../planners/world.ts';

const Labels = { 'natswarm.volumes.anonymous': 'keep' };

let world: World;
let original: Task;

const current = (): Task => world.tasks('db').findLast(({ desired }) => isWanted(desired)) as Task;

/** A service without the label, on the node that the scheduler would now choose last. */
function start(patch: SpecPatch = {}): void {
  world.create('db', patch);
  world.run(1_000);
  original = current();
  const Placement = { Constraints: [`node.id==${original.nodeId}`] };
  world.create('filler', { ...replicas(4), task: { Placement } });
  world.run(1_000);
}

beforeEach(() => {
  world = clusterOf(3);
  const spec = { ...clusterDefaults, Orchestration: { TaskHistoryRetentionLimit: 0 } };
  world.apply([{ op: 'patch', kind: 'cluster', id: 'c', fields: { spec } }]);
});

test.each<[string, () => unknown]>([
  ['an update that adds the label', () => world.update('db', { Labels, image: 'app:2' })],
  ['a crash', () => [world.update('db', { Labels }), world.report(original, 'failed')]],
])('after %s, the successor runs on the node that has the volumes', (_, event) => {
  start();
  event();
  world.run(20_000);
  expect(current()).toMatchObject({ nodeId: original.nodeId, status: { state: 'running' } });
  expect(world.tasks('db').map(({ id }) => id)).not.toContain(original.id);
});

test('the successor waits for the resources of its predecessor', () => {
  start({ task: { Resources: { Reservations: { MemoryBytes: 10e9 } } } });
  world.stopMs = () => 5_000;
  world.update('db', { Labels, image: 'app:2' });
  world.run(20_000);
  expect(current().nodeId).toBe(original.nodeId);
});

test('the predecessor stays in the history while its successors fail to start', () => {
  start();
  world.fate = ({ id }) => (id === original.id ? forever : { fails: 'starting' });
  world.update('db', { Labels, image: 'app:2' });
  world.run(120_000);
  expect(world.store.task(original.id)).toBeDefined();
  expect(world.tasks('db').length).toBeLessThanOrEqual(3);
  world.fate = () => forever;
  world.run(20_000);
  expect(current().nodeId).toBe(original.nodeId);
});

test('a lost node is awaited for 15 s, and its task is kept if the successor has volumes', () => {
  start();
  world.update('db', { Labels });
  world.fate = () => ({ fails: 'preparing' });
  world.lose(original.nodeId);
  world.run(14_000);
  expect(current().status.err).toContain(`waiting for node ${original.nodeId}`);
  world.now += 2_000;
  world.apply(world.scheduler.pass(world.store, world.ctx()).changes);
  const container = { id: 'c', pid: 1, exitCode: 0, volumes: ['/d'] };
  const status = { state: 'running', at: world.now, message: '', container } as const;
  world.apply([{ op: 'patch', kind: 'task', id: current().id, fields: { status } }]);
  world.fate = () => forever;
  world.back(original.nodeId);
  world.run(20_000);
  expect(current().nodeId).not.toBe(original.nodeId);
  expect(world.store.task(original.id)).toBeDefined();
});

test('a rebalance does not move a task that may have anonymous volumes', () => {
  start();
  world.update('db', { Labels });
  expect([...new Balance(world.store, world.now).movesOf(world.service('db'))]).toEqual([]);
});

test.each([{}, { ...Labels, 'natswarm.volumes': 'any' }])(
  'with the labels %j, the previous node does not matter',
  (labels) => {
    start();
    world.update('db', { Labels: labels, image: 'app:2' });
    world.run(20_000);
    expect(current().nodeId).not.toBe(original.nodeId);
  },
);
