import { expect, test } from '@jest/globals';
import { nodeOutdated } from '../../../../../domain/orchestration/sessions/outdated-node.ts';
import { floorLevel } from '../../../../../domain/store/format/levels.ts';
import { liftToFloor } from '../../../../../domain/managers/membership/floor.ts';
import type { NodeDescription } from '../../../../../domain/model/objects.ts';
import type { UpdateConfig } from '../../../../../domain/model/spec.ts';
import { problems } from '../../../../../domain/monitoring/problems/problems.ts';
import { stopGraceMs } from '../../../../../domain/spec/labels/cluster.ts';
import { patchNode, patchOf } from '../../../../../domain/store/changes.ts';
import { newCopy } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { homeProblem } from '../../../../../domain/orchestration/volume-placement/outage.ts';
import { clusterOf, replicas, show, type World } from '../../orchestration/planners/world.ts';

const minute = 60_000;

const oldDescription = ({ store }: World, id: string): NodeDescription => ({
  ...(store.node(id)?.description as NodeDescription),
  featureLevel: floorLevel - 1,
});

function refuse(world: World, id: string): void {
  world.apply(nodeOutdated(world.store, id, oldDescription(world, id), world.now));
}

/** Three nodes with a replica each. */
function swarm(): World {
  const world = clusterOf(3);
  world.create('web', replicas(3));
  world.run(minute);
  return world;
}

const hostsOf = (world: World): readonly string[] =>
  world
    .tasks('web')
    .flatMap(({ desired, nodeId }) => (desired === 'running' ? nodeId : []))
    .sort();

const nodeProblems = (world: World): readonly string[] =>
  problems({ view: world.store }, world.now)
    .filter(({ kind }) => kind === 'node-down')
    .map(({ name, what }) => `${name} ${what}`);

test('a node that was last seen below the floor keeps its tasks, but gets no new ones until its hello', () => {
  const world = swarm();
  world.apply([patchNode('n1', { description: oldDescription(world, 'n1') })]);
  world.apply(liftToFloor(world.store, world.ctx()));
  world.update('web', replicas(5));
  world.run(5_000);
  expect(hostsOf(world)).toEqual(['n1', 'n2', 'n2', 'n3', 'n3']);
});

test('such a node loses its tasks as soon as any other if it is dead', () => {
  const world = swarm();
  world.apply([patchNode('n1', { description: oldDescription(world, 'n1') })]);
  world.apply(liftToFloor(world.store, world.ctx()));
  world.lose('n1');
  world.run(minute);
  expect(hostsOf(world)).not.toContain('n1');
  expect(nodeProblems(world)).toEqual(['n1 is down']);
});

test('a refused node that dies keeps its tasks for the stop grace, and is then reported as down', () => {
  const world = swarm();
  refuse(world, 'n1');
  world.run(minute + stopGraceMs({}));
  expect(hostsOf(world)).toContain('n1');
  world.run(2 * minute);
  expect(hostsOf(world)).not.toContain('n1');
  expect(nodeProblems(world)).toEqual(['n1 is down']);
});

test('a node that was given up and returns below the floor needs an upgrade, and its tasks stay where they are now', () => {
  const world = swarm();
  world.lose('n1');
  world.run(minute);
  const moved = hostsOf(world);
  refuse(world, 'n1');
  world.run(1_000);
  expect(hostsOf(world)).toEqual(moved);
  expect(world.store.node('n1')?.heldUntil).toBeUndefined();
  expect(nodeProblems(world)).toEqual(['n1 needs an upgrade']);
  world.run(3 * minute);
  expect(nodeProblems(world)).toEqual(['n1 is down']);
});

test('refused nodes share one problem, apart from a dead one', () => {
  const world = swarm();
  refuse(world, 'n1');
  world.lose('n3');
  world.run(40_000);
  refuse(world, 'n2');
  expect([...nodeProblems(world)].sort()).toEqual(['2 nodes need an upgrade', 'n3 is down']);
});

test('a refused node cannot be promoted', () => {
  const world = swarm();
  refuse(world, 'n1');
  const { spec, meta } = world.store.node('n1') ?? {};
  const promotion = { id: 'n1', version: meta?.version, spec: { ...spec, Role: 'manager' } };
  expect(() => world.send('node.update', promotion)).toThrow('too old to be a manager');
});

test('draining a refused node moves its tasks, like those of a stopped daemon', () => {
  const world = swarm();
  refuse(world, 'n1');
  world.node('n1', { spec: { Availability: 'drain' } });
  world.run(5_000);
  expect(hostsOf(world)).toHaveLength(3);
  expect(hostsOf(world)).not.toContain('n1');
});

test('a database on a refused node raises no other problem, and its update waits for the node', () => {
  const world = clusterOf(2);
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }] as const;
  const task = (Image: string) => ({ ContainerSpec: { Image, Mounts } });
  world.create('web', { ...replicas(1), task: task('db:1') });
  world.run(minute);
  const [home = ''] = hostsOf(world);
  const keepRefusing = (): void => {
    for (let hellos = 0; hellos < 10; hellos++) {
      refuse(world, home);
      world.run(minute);
    }
  };
  keepRefusing();
  const found = problems({ view: world.store }, world.now);
  expect(found.flatMap(({ severity, what }) => (severity === 'notice' ? [] : what))).toEqual([
    'needs an upgrade',
  ]);
  world.update('web', { task: task('db:2') });
  keepRefusing();
  expect(show(world.tasks('web'))).toEqual(['1 running/running db:1']);
  expect(() => world.send('home.move', { id: 'data', to: home === 'n1' ? 'n2' : 'n1' })).toThrow(
    'natswarm node upgrade',
  );
  expect(homeProblem(world.store, 'data', newCopy(world.store, home, 'live'))).toBe(
    `volume data is on node ${home}, which needs an upgrade: run "natswarm node upgrade"`,
  );
  world.back(home);
  world.run(minute);
  expect(world.service('web').updateStatus?.state).toBe('completed');
  expect(hostsOf(world)).toEqual([home]);
});

test.each([
  ['replicated', 'stop-first', replicas(3)],
  ['replicated', 'start-first', replicas(3)],
  ['global', 'stop-first', { Mode: { Global: {} } }],
] as const)(
  'a %s service that is updated %s keeps its task on a refused node until the upgrade, and says why',
  (_, Order, mode) => {
    const world = clusterOf(3);
    world.create('web', { ...mode, UpdateConfig: { Order, Parallelism: 1 } as UpdateConfig });
    world.run(minute);
    refuse(world, 'n1');
    world.update('web', { image: 'app:2' });
    world.run(minute);
    const updated = expect.stringContaining('app:2');
    const versions = (): readonly string[] =>
      world
        .tasks('web')
        .filter(({ desired }) => desired === 'running')
        .map(({ nodeId, spec }) => `${nodeId} ${spec.ContainerSpec.Image}`)
        .sort();
    expect(versions()).toEqual(['n1 app:1', updated, updated]);
    expect(world.service('web').updateStatus?.state).toBe('updating');
    expect(world.plan('web').reasons).toContainEqual(
      expect.objectContaining({ kind: 'update-node', node: 'n1' }),
    );
    world.back('n1');
    world.run(minute);
    expect(versions()).toEqual([updated, updated, updated]);
    expect(world.service('web').updateStatus?.state).toBe('completed');
  },
);

test.each([{ 'natswarm.update.canary': '1' }, { 'natswarm.update.canary': '50%' }])(
  'an update with %j whose tasks are all on a refused node writes nothing until the upgrade, and then begins with a canary',
  (Labels) => {
    const world = clusterOf(1);
    world.create('web', {
      ...replicas(2),
      Labels: { ...Labels, 'natswarm.update.canary.wait': '5m' },
    });
    world.run(minute);
    refuse(world, 'n1');
    world.request('web', { image: 'app:2' });
    world.run(minute);
    expect(world.plan('web')).toMatchObject({
      changes: [],
      reasons: [{ kind: 'update-node', node: 'n1' }],
    });
    const updated = (): number =>
      world.tasks('web').filter(({ spec }) => spec.ContainerSpec.Image === 'app:2').length;
    world.back('n1');
    world.run(minute);
    expect(updated()).toBe(1);
    world.run(10 * minute);
    expect([updated(), world.service('web').updateStatus?.state]).toEqual([2, 'completed']);
  },
);

test.each([
  [undefined, floorLevel, 1],
  [2, floorLevel, 0],
  [floorLevel + 1, floorLevel + 1, 0],
])('a swarm at level %s is at %i afterwards, with %i new ingress networks', (was, is, networks) => {
  const world = swarm();
  world.apply([patchOf('cluster', world.store.cluster()?.id ?? '', { featureLevel: was })]);
  world.apply(liftToFloor(world.store, world.ctx()));
  expect(world.store.cluster()?.featureLevel).toBe(is);
  expect(world.store.count('network')).toBe(networks);
});
