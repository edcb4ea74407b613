import { beforeEach, describe, expect, test } from '@jest/globals';
import { nodeLeft, nodeStops } from '../../../../../domain/orchestration/sessions/node-status.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { Node, NodeDescription, Task } from '../../../../../domain/model/objects.ts';
import type { Mount } from '../../../../../domain/model/spec.ts';
import {
  respondsIn,
  soleWritersOn,
  writerProbes,
  writersProbed,
} from '../../../../../domain/orchestration/planners/sole-writer.ts';
import { gateOf } from '../../../../../domain/releases/standing.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import type { Home } from '../../../../../domain/store/homes.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { serve } from '../../proxy/world.ts';
import { clusterOf, replicas, type SpecPatch, type World } from './world.ts';

const minute = 60_000;
const day = 24 * 60 * minute;
const volume = (Name: string, Options: Record<string, string>): Mount => ({
  Type: 'volume',
  Source: 'data',
  Target: '/data',
  VolumeOptions: { DriverConfig: { Name, Options } },
});
const nfs = volume('local', { type: 'nfs', device: ':/export' });
const bind = (Source: string): Mount => ({ Type: 'bind', Source, Target: '/data' });
const policy = (value: string): SpecPatch => ({ Labels: { 'natswarm.volumes': value } });
const startFirst: SpecPatch = {
  UpdateConfig: { Order: 'start-first', Parallelism: 1, MaxFailureRatio: 0 },
};

let world: World;
let writer: Task;
beforeEach(() => {
  world = clusterOf(4);
  world.findsHostsDead = false;
});

const node = (): Node => world.store.node(writer.nodeId) as Node;

function start(mount: Mount, patch: SpecPatch = {}): void {
  const task = { ...patch.task, ContainerSpec: { Image: 'db:1', Mounts: [mount] } };
  world.create('db', { ...patch, task });
  world.run(10_000);
  writer = world.tasks('db')[0] as Task;
}

/** Records a round of probes: without `silentMs`, the writer has responded. */
const probed = (silentMs?: number): void =>
  world.apply(writersProbed(world.store, node(), new Map([[writer.id, silentMs]])));

function reportOnNetwork(home: Home): void {
  const copies = home.copies.map((copy) => ({ ...copy, isOnNetwork: true as const }));
  world.apply([putHome({ ...home, copies })]);
}

function killDaemon(): void {
  world.lose(writer.nodeId);
  probed();
  world.run(minute);
}

const hasSuccessor = (): boolean =>
  world
    .tasks('db')
    .some(({ id, slot, runningAt }) => id !== writer.id && slot === writer.slot && runningAt);
const present = (): Task => world.store.task(writer.id) as Task;

test.each<[string, Mount, SpecPatch]>([
  ['an NFS volume', nfs, {}],
  ['an NFS volume under the policy pinned', nfs, policy('pinned')],
  ['an NFS volume under the policy any', nfs, policy('any')],
  ['a bind mount of network storage', bind('/mnt/nas'), {}],
  [
    'a path that is not tracked',
    bind('/mnt/nas'),
    { Labels: { 'natswarm.directories': '/mnt/nas=none' } },
  ],
  ['an untracked device', volume('local', { o: 'bind', device: '/mnt/nas' }), policy('any')],
])('the only writer of %s stays for days while it responds', (_, mount, patch) => {
  start(mount, patch);
  killDaemon();
  world.run(3 * day);
  expect(world.tasks('db')).toHaveLength(1);
  expect(present()).toMatchObject({ desired: 'running', isStranded: true });
  expect(present().status.err).toContain(`--availability drain ${writer.nodeId}"`);
});

test('a plugin’s volume counts too', () => {
  const description = world.store.node('n1')?.description as NodeDescription;
  const engine = { ...description.engine, plugins: [{ type: 'Volume', name: 'rexray' }] };
  world.apply([patchNode('n1', { description: { ...description, engine } })]);
  start(volume('rexray', {}));
  killDaemon();
  expect(present().status.err).toContain('the same storage');
});

test('a volume that the nodes report as shared counts too', () => {
  for (const { id } of world.store.list('node')) world.disks.set(id, new Map([['data', true]]));
  start({ Type: 'volume', Source: 'data', Target: '/data' });
  killDaemon();
  expect(present().status.err).toContain('the same storage');
});

test.each<[string, Mount, SpecPatch]>([
  ['start-first', nfs, startFirst],
  ['the policy prefer', nfs, policy('prefer')],
  ['a second replica', nfs, replicas(2)],
  ['a read-only mount', { ...nfs, ReadOnly: true }, {}],
  ['a tmpfs', { Type: 'tmpfs', Target: '/tmp' }, {}],
  ['a tmpfs volume', volume('local', { type: 'tmpfs', device: 'tmpfs' }), {}],
  ['the engine’s socket', bind('/var/run/docker.sock'), {}],
  ['a cache on a local disk', bind('/srv/cache'), policy('any')],
  ['a cache in a local volume', volume('local', {}), policy('any')],
])('a task with %s is replaced after its grace period, without probes', (_, mount, patch) => {
  start(mount, patch);
  world.lose(writer.nodeId);
  expect(soleWritersOn(world.store, node())).toEqual([]);
  world.run(13_000);
  expect(hasSuccessor()).toBe(true);
});

test('a dead host’s writer is replaced at the end of its grace period', () => {
  start(nfs);
  world.lose(writer.nodeId);
  probed(3_000);
  world.run(11_999);
  expect(present().desired).toBe('running');
  world.run(1);
  expect(present().desired).toBe('shutdown');
});

test('without a grace period, the writer stays until the first probes have failed', () => {
  world.grace('0s');
  start(nfs);
  world.lose(writer.nodeId);
  world.run(minute);
  expect(hasSuccessor()).toBe(false);
  probed(3_000);
  world.run(1_000);
  expect(hasSuccessor()).toBe(true);
});

test('a writer that has responded outlasts a brief silence, but not a long one', () => {
  start(nfs);
  world.apply(nodeStops(world.store, writer.nodeId, world.now));
  killDaemon();
  probed(limits.outageGraceMs - 1);
  world.run(minute);
  expect(hasSuccessor()).toBe(false);
  probed(limits.outageGraceMs);
  world.run(1_000);
  expect(hasSuccessor()).toBe(true);
});

test.each<[string, () => unknown]>([
  ['its node is drained', () => world.node(writer.nodeId, { spec: { Availability: 'drain' } })],
  ['its node leaves', () => world.apply(nodeLeft(world.store, writer.nodeId))],
  ['its node is removed', () => world.send('node.remove', { id: writer.nodeId })],
  ['it gets the policy prefer', () => world.update('db', policy('prefer'))],
  ['it gets start-first', () => world.update('db', startFirst)],
])('a held writer is replaced when %s', (_, change) => {
  start(nfs);
  killDaemon();
  change();
  world.run(1_000);
  expect(hasSuccessor()).toBe(true);
});

describe('the warnings of a node command', () => {
  const setAvailability = (Availability: string): readonly string[] | undefined => {
    const { id, meta, spec } = node();
    const body = { id, version: meta.version, spec: { ...spec, Availability } };
    return world.send('node.update', body).warnings;
  };
  beforeEach(() => {
    for (const id of ['n2', 'n3', 'n4']) world.node(id, { spec: { Availability: 'pause' } });
    start(nfs);
    world.create('files', { task: { ContainerSpec: { Image: 'a:1', Mounts: [bind('/mnt/a')] } } });
    world.create('web');
    world.run(10_000);
  });

  test.each<[string, () => unknown]>([
    ['a drain', () => setAvailability('drain')],
    ['a removal', () => world.send('node.remove', { id: writer.nodeId }).warnings],
  ])('name all writers that %s releases', (_, command) => {
    killDaemon();
    expect(command()).toEqual([
      'node n1 may still run db and files, whose replacements write to the same storage: stop all service containers on that node now',
    ]);
  });

  test('name none for a pause, or for a node that can stop them', () => {
    killDaemon();
    expect(setAvailability('pause')).toBeUndefined();
    world.back(writer.nodeId);
    expect(setAvailability('drain')).toBeUndefined();
  });
});

describe('a pinned volume whose device is on a network file system', () => {
  beforeEach(() => {
    start(volume('local', { type: 'none', o: 'bind', device: '/mnt/nas' }), policy('pinned'));
    reportOnNetwork(world.store.get('home', 'data') as Home);
    world.lose(writer.nodeId);
    world.run(minute);
  });

  test('is not promised to start empty', () => {
    expect(present().status.err).toContain('with the same files on the network file system');
    expect(present().status.err).not.toContain('empty');
  });

  test.each<[string, () => void]>([
    ['has stopped', () => probed(limits.outageGraceMs)],
    ['has its daemon again', () => world.back(writer.nodeId)],
  ])('gets no second writer after a release, until the first one %s', (_, end) => {
    world.send('home.release', { id: 'data' });
    world.run(minute);
    expect(soleWritersOn(world.store, node())).toEqual([present()]);
    probed();
    world.run(3 * day);
    expect(hasSuccessor()).toBe(false);
    expect(present().status.err).toContain('the same storage');
    end();
    world.run(minute);
    expect([hasSuccessor(), present().status.err]).toEqual([true, undefined]);
  });
});

describe.each<[string, Mount]>([
  ['a volume', nfs],
  ['a bind mount', bind('/mnt/nas')],
  ['a device', volume('local', { type: 'none', o: 'bind', device: '/mnt/nas' })],
])('a held writer of %s', (_, mount) => {
  const running = (): readonly string[] =>
    world.tasks('db').flatMap(({ id, status }) => (status.state === 'running' ? id : []));

  test.each([0, 2])('remains the only one after scaling to %i and back', (count) => {
    start(mount);
    for (const home of world.store.list('home')) reportOnNetwork(home);
    killDaemon();
    for (const next of [count, 1]) {
      world.update('db', replicas(next));
      world.run(10 * minute);
      expect(running()).toHaveLength(Math.max(next, 1));
    }
    expect(running()).toEqual([writer.id]);
    expect(present().status.err).toContain('the same storage');
    probed(limits.outageGraceMs);
    world.run(minute);
    expect(hasSuccessor()).toBe(true);
  });
});

test('scaling down keeps the healthy replica, not one on a silent node that was never probed', () => {
  start(nfs, replicas(2));
  world.lose(writer.nodeId);
  world.update('db', replicas(1));
  world.run(1_000);
  expect(present().desired).toBe('remove');
});

test('a writer that was given up delays no later update', () => {
  start(nfs);
  killDaemon();
  for (const Availability of ['drain', 'active'] as const) {
    world.node(writer.nodeId, { spec: { Availability } });
    world.run(minute);
  }
  world.update('db', { task: { ForceUpdate: 1 } });
  world.run(minute);
  expect(world.service('db').updateStatus?.state).toBe('completed');
});

describe.each<[string, SpecPatch]>([
  ['an update', {}],
  ['an update with a canary', { Labels: { 'natswarm.update.canary': '1' } }],
])('%s', (_, patch) => {
  const update = (): void => world.update('db', { task: { ForceUpdate: 1 } });

  function expectWaitForNode(): void {
    world.run(10 * minute);
    expect(hasSuccessor()).toBe(false);
    expect(gateOf(world.store, world.service('db'), world.now)).toContain('the same storage');
    world.back(writer.nodeId);
    world.run(10 * minute);
    expect([hasSuccessor(), world.service('db').updateStatus?.state]).toEqual([true, 'completed']);
  }

  test('leaves the held writer in service, and continues when its daemon is back', () => {
    start(nfs, patch);
    killDaemon();
    update();
    world.run(minute);
    expect(present().desired).toBe('running');
    expectWaitForNode();
  });

  test('that began just before the daemon was missed starts no second writer', () => {
    start(nfs, patch);
    world.stopMs = () => 5_000;
    update();
    world.run(1_000);
    expect(present().desired).toBe('shutdown');
    killDaemon();
    expectWaitForNode();
  });
});

test('a verdict of an earlier outage, or a malformed one, releases no writer', () => {
  start(nfs);
  world.lose(writer.nodeId);
  const earlier = node();
  probed(3_000);
  world.back(writer.nodeId);
  world.run(minute);
  world.lose(writer.nodeId);
  expect(writersProbed(world.store, earlier, new Map([[writer.id, 3_000]]))).toEqual([]);
  for (const writers of [undefined, null, 'no', { [writer.id]: 0 }]) {
    const absence = { ...node().absence, writers } as never;
    world.apply([patchNode(writer.nodeId, { absence })]);
    world.run(minute);
    expect(hasSuccessor()).toBe(false);
  }
});

test('two tasks on different nodes probe a writer, but none that has started since the outage began', () => {
  const { id } = world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  const task = { Networks: [{ Target: String(id) }] };
  const addClients = (name: string): void => {
    world.create(name, { ...replicas(8), task });
    world.run(10_000);
    serve(world, name);
  };
  start(nfs, { task });
  addClients('early');
  killDaemon();
  const senders = writerProbes(world.store, writer).map(({ from }) => from.nodeId);
  expect([senders.length, new Set(senders).size]).toEqual([2, 2]);
  world.update('early', replicas(0));
  addClients('late');
  expect(writerProbes(world.store, writer)).toEqual([]);
});

test.each<[string, boolean, (boolean | undefined)[], (boolean | undefined)[], boolean]>([
  ['only its host can be probed', true, [], [], true],
  ['its probes cannot run', true, [undefined, false], [], true],
  ['only the leader cannot reach the host', false, [false, true], [], true],
  ['only its neighbour responds', false, [], [true], true],
  ['its container has exited', true, [false, false], [true], false],
  ['nothing responds', false, [undefined], [false], false],
])('a round in which %s', (_, hostResponds, own, neighbour, responds) => {
  const results = new Map(Object.entries({ own, neighbour }));
  expect(respondsIn({ hostResponds, results }, 'own')).toBe(responds);
});
