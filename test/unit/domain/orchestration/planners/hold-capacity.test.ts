// Tasks on the lost node n1 whose successors may not fit on n2. Each node has 16 GB.

import { beforeEach, expect, test } from '@jest/globals';
import type { NodeDescription } from '../../../../../domain/model/objects.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { clusterOf, replicas, type SpecPatch, type World } from './world.ts';

const memory = (gigabytes: number) => ({
  task: { Resources: { Reservations: { MemoryBytes: gigabytes * 1e9 } } },
});
const hostPort: SpecPatch = {
  EndpointSpec: {
    Ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 80, PublishMode: 'host' }],
  },
};

let world: World;
beforeEach(() => {
  world = clusterOf(1);
});

function add(name: string, patch: SpecPatch): void {
  world.create(name, patch);
  world.run(1_000);
}

function addFullNode(filler: SpecPatch): void {
  world.addNode('n2');
  const Placement = { Constraints: ['node.id==n2'] };
  add('filler', { ...filler, task: { ...filler.task, Placement } });
}

function lose(): void {
  world.lose('n1');
  world.run(60_000);
}

/** The node of each wanted task of these services, or its state if it has none. */
const places = (...names: readonly string[]): readonly string[] =>
  names
    .flatMap((name) => world.tasks(name))
    .filter(({ desired }) => isWanted(desired))
    .map(({ nodeId, status }) => nodeId || status.state)
    .sort();

function addArmNode(): void {
  world.addNode('n2');
  const description = world.store.node('n2')?.description as NodeDescription;
  const platform = { os: 'linux', architecture: 'aarch64' };
  world.apply([patchNode('n2', { description: { ...description, platform } })]);
}

test.each<[string, SpecPatch, () => void]>([
  ['reservation', memory(10), () => addFullNode(memory(10))],
  ['host port', hostPort, () => addFullNode(hostPort)],
  [
    'limit of replicas per node',
    { ...replicas(2), task: { Placement: { MaxReplicas: 1 } } },
    () => world.addNode('n2'),
  ],
  [
    'platform',
    { task: { Placement: { Platforms: [{ OS: 'linux', Architecture: 'amd64' }] } } },
    addArmNode,
  ],
])('a task stays if its %s rules out the other node, and continues', (_, patch, addOther) => {
  add('web', patch);
  addOther();
  world.run(1_000);
  const before = world.tasks('web').map(({ id }) => id);
  lose();
  world.changeLeader();
  world.run(60_000);
  expect(world.store.task(before[0] ?? '')?.status.err).toContain('node n1 is down');
  world.back('n1');
  world.run(1_000);
  expect(world.tasks('web').map(({ id, status }) => [id, status.state])).toEqual(
    before.map((id) => [id, 'running']),
  );
});

test('it is replaced within seconds when capacity becomes free, although nothing else wakes its plan', () => {
  add('web', memory(10));
  addFullNode(memory(10));
  lose();
  expect(world.plan('web')).toMatchObject({ changes: [], wakeAt: world.now + 5_000 });
  world.send('service.remove', { id: 'filler' });
  world.run(5_000);
  expect(places('web')).toEqual(['n2']);
});

test.each<[string, SpecPatch['task'], string]>([
  ['can', {}, 'n2'],
  ['cannot', { RestartPolicy: { Condition: 'none' } }, 'n1'],
])('tasks of a lower priority that %s be preempted', (_, task, place) => {
  add('web', { ...memory(10), Labels: { 'natswarm.priority': '1' } });
  addFullNode({ task: { ...memory(10).task, ...task } });
  lose();
  expect(places('web')).toEqual([place]);
});

test.each<[string, readonly string[], number]>([
  ['replicas of one service', ['web'], 3],
  ['services', ['a', 'b', 'c'], 1],
])('of several %s, only as many leave as fit', (_, names, count) => {
  for (const name of names) add(name, { ...replicas(count), ...memory(5) });
  addFullNode(memory(10));
  lose();
  expect(places(...names)).toEqual(['n1', 'n1', 'n2']);
});

test('a task that waits for its volume’s node takes no capacity from a successor', () => {
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }] as const;
  add('db', { task: { ...memory(6).task, ContainerSpec: { Image: 'app:1', Mounts } } });
  add('web', memory(6));
  addFullNode(memory(10));
  world.lose('n1');
  world.update('db', { image: 'app:2' });
  world.run(60_000);
  expect([places('db'), places('web')]).toEqual([['pending'], ['n2']]);
});

test('while a canary fits nowhere, another replica is replaced with its own reservation', () => {
  world.addNode('n2');
  add('web', { ...replicas(2), ...memory(5), Labels: { 'natswarm.update.canary': '1' } });
  world.update('web', memory(20));
  world.run(1_000);
  const [nodeId = ''] = places('web');
  world.lose(nodeId);
  world.run(60_000);
  expect(places('web')).toEqual([nodeId === 'n1' ? 'n2' : 'n1', 'pending']);
});

test('a task on an overlay network leaves for a node whose engine lists no network plugin', () => {
  const { id } = world.send('network.create', { spec: { Name: 'net', Driver: 'overlay' } });
  add('web', { task: { Networks: [{ Target: id }] } });
  world.addNode('n2');
  const description = world.store.node('n2')?.description as NodeDescription;
  const engine = { ...description.engine, plugins: [] };
  world.apply([patchNode('n2', { description: { ...description, engine } })]);
  lose();
  expect(places('web')).toEqual(['n2']);
});
