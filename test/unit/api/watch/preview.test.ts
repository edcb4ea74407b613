import { expect, test } from '@jest/globals';
import { nextRun } from '../../../../actors/manager/leader/next-run.ts';
import { rehearse } from '../../../../api/watch/preview.ts';
import { whyOf } from '../../../../api/watch/why.ts';
import type { Command } from '../../../../domain/interface/commands/command.ts';
import { commands } from '../../../../domain/interface/commands/mod.ts';
import type { Node, Task } from '../../../../domain/model/objects.ts';
import { unknownUse } from '../../../../domain/orchestration/scheduler/real-use.ts';
import { scheduleLabel } from '../../../../domain/spec/labels/schedule.ts';
import { clusterDraft } from '../../domain/interface/commands/helpers.ts';
import { forever, replicas, World } from '../../domain/orchestration/planners/world.ts';

function swarm(nodes: number): World {
  const world = new World(nodes);
  world.apply([{ op: 'put', kind: 'cluster', object: clusterDraft }]);
  return world;
}
const ports = { random: () => 0, realUse: unknownUse, rest: () => Promise.resolve() };

/** As a client's request makes it: its spec has the form that updates are compared with. */
function create(world: World, name: string, more: object = {}): string {
  const TaskTemplate = { ContainerSpec: { Image: 'app:1' } };
  const body = { spec: { Name: name, TaskTemplate, ...more } };
  const refuse = (): never => {
    throw new Error('no keys');
  };
  const ctx = {
    ...world.ctx(),
    nextRun,
    random: ports.random,
    newJoinToken: refuse,
    newUnlockKey: refuse,
    sha256: refuse,
  };
  const made = (commands['service.create'] as Command).decide(world.store, ctx, body);
  world.apply(made.changes);
  world.run(10_000);
  return (made.result as { readonly id: string }).id;
}

const preview = (world: World, id: string, change: object) => {
  const { spec, meta } = world.service(id);
  const body = { id, version: meta.versionOfSpec, spec: { ...spec, ...change } };
  return rehearse(world.store, 'service.update', body, { ...ports, now: world.now });
};

test('scaling shows the tasks that come and go, with their nodes, and changes nothing', async () => {
  const world = swarm(2);
  const web = create(world, 'web', replicas(2));
  const before = world.store.index;
  const up = await preview(world, web, replicas(4));
  expect(up.counts).toEqual({ created: 2, removed: 0, replaced: 0, waiting: 0 });
  expect(new Set(up.created.map(({ to }) => to))).toEqual(new Set(['n1', 'n2']));
  const down = await preview(world, web, replicas(1));
  expect(down.counts).toEqual({ created: 0, removed: 1, replaced: 0, waiting: 0 });
  expect(world.store.index).toBe(before);
  expect(world.tasks(web)).toHaveLength(2);
});

function previewImage(world: World, id: string) {
  const { TaskTemplate } = world.service(id).spec;
  const ContainerSpec = { ...TaskTemplate.ContainerSpec, Image: 'app:2' };
  return preview(world, id, { TaskTemplate: { ...TaskTemplate, ContainerSpec } });
}

test.each([6, 100])(
  'another image replaces all %d tasks, however slowly the update would go',
  async (count) => {
    const world = swarm(2);
    const UpdateConfig = { Parallelism: 1, Delay: 600e9 };
    const web = create(world, 'web', { ...replicas(count), UpdateConfig });
    const { counts } = await previewImage(world, web);
    expect(counts).toEqual({ created: 0, removed: 0, replaced: count, waiting: 0 });
  },
);

test('another image replaces all tasks of a service whose volume overrides start-first', async () => {
  const world = swarm(2);
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }];
  const web = create(world, 'web', {
    ...replicas(60),
    TaskTemplate: { ContainerSpec: { Image: 'app:1', Mounts } },
    UpdateConfig: { Parallelism: 0, Order: 'start-first' },
  });
  const { counts } = await previewImage(world, web);
  expect(counts).toEqual({ created: 0, removed: 0, replaced: 60, waiting: 0 });
});

test('an update that splits the reservation of a pinned replica leaves no task pending', async () => {
  const world = swarm(1);
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }];
  const reserving = (MemoryBytes: number) => ({
    TaskTemplate: {
      ContainerSpec: { Image: 'app:1', Mounts },
      Resources: { Reservations: { MemoryBytes } },
    },
  });
  const db = create(world, 'db', reserving(12e9));
  const { counts } = await preview(world, db, { ...replicas(2), ...reserving(6e9) });
  expect(counts).toEqual({ created: 1, removed: 0, replaced: 1, waiting: 0 });
});

test.each([
  { Order: 'stop-first', count: 3, pending: 'web.3', queued: 2 },
  { Order: 'start-first', count: 2, pending: 'web.1', queued: 1 },
])(
  'a $Order update that would stall at a pending task promises no replacement',
  async ({ Order, count, pending, queued }) => {
    const world = swarm(2);
    const web = create(world, 'web', {
      ...replicas(count),
      TaskTemplate: { ContainerSpec: { Image: 'app:1' }, Placement: { MaxReplicas: 1 } },
      UpdateConfig: { Parallelism: 1, Order },
    });
    expect(await previewImage(world, web)).toMatchObject({
      replaced: [],
      waiting: [{ name: pending }],
      reasons: [`queued for update (${queued})`],
    });
  },
);

test('tasks that would find no node are named, with the reason', async () => {
  const world = swarm(1);
  const Resources = { Reservations: { MemoryBytes: 6e9 } };
  const TaskTemplate = { ContainerSpec: { Image: 'db:1' }, Resources };
  const db = create(world, 'db', { ...replicas(2), TaskTemplate });
  const { counts, waiting } = await preview(world, db, replicas(3));
  expect(counts).toMatchObject({ created: 0, waiting: 1 });
  expect(waiting[0]).toMatchObject({ name: 'db.3', why: expect.stringContaining('resources') });
});

test('draining a node moves its tasks', async () => {
  const world = swarm(2);
  create(world, 'web', replicas(2));
  const { replaced } = await setAvailability(world, 'n1', 'drain');
  expect(replaced).toEqual([{ name: 'web.1', from: 'n1', to: 'n2' }]);
});

function setAvailability(world: World, id: string, Availability: string) {
  const { spec, meta } = world.store.node(id) as Node;
  const body = { id, version: meta.versionOfSpec, spec: { ...spec, Availability } };
  return rehearse(world.store, 'node.update', body, { ...ports, now: world.now });
}

const job = { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } };
const none = { created: 0, removed: 0, replaced: 0, waiting: 0 };

test.each(['pause', 'drain', 'active'])(
  'availability "%s" changes no task of a scheduled job between its runs',
  async (availability) => {
    const world = swarm(1);
    world.fate = ({ serviceName }) =>
      serviceName === 'cr' ? { runsMs: 1_000, ends: 'complete' } : forever;
    const id = create(world, 'cr', { ...job, Labels: { [scheduleLabel]: '* * * * *' } });
    const plan = (nextRunAt: number): void =>
      world.apply([{ op: 'patch', kind: 'service', id, fields: { nextRunAt } }]);
    plan(world.now);
    world.run(5_000);
    plan(world.now + 55_000);
    expect(world.tasks(id).map(({ status }) => status.state)).toEqual(['complete']);
    expect((await setAvailability(world, 'n1', availability)).counts).toEqual(none);
  },
);

test('an update that is under way is not an effect of pausing or draining a node', async () => {
  const world = swarm(3);
  const web = create(world, 'web', {
    ...replicas(6),
    UpdateConfig: { Parallelism: 1, Delay: 600e9 },
  });
  world.update(web, { image: 'app:2' });
  world.run(10_000);
  expect((await setAvailability(world, 'n1', 'pause')).counts).toEqual(none);
  const { replaced } = await setAvailability(world, 'n1', 'drain');
  expect(replaced.map(({ from }) => from)).toEqual(['n1', 'n1']);
});

test('a running job stays on a paused node, and waits under its own name after a drain', async () => {
  const world = swarm(1);
  const id = create(world, 'import', job);
  expect((await setAvailability(world, 'n1', 'pause')).counts).toEqual(none);
  expect((await setAvailability(world, 'n1', 'drain')).waiting).toMatchObject([
    { name: 'import', from: 'n1' },
  ]);
  world.node('n1', { spec: { Availability: 'drain' } });
  world.run(10_000);
  const pending = world.tasks(id).find(({ nodeId }) => nodeId === '') as Task;
  expect(whyOf(pending, world.store, world.now).task).toBe('import');
});

test('activating a node lists the waiting and the global tasks that would start on it', async () => {
  const world = swarm(1);
  world.node('n1', { spec: { Availability: 'pause' } });
  create(world, 'web', replicas(1));
  create(world, 'agent', { Mode: { Global: {} } });
  expect((await setAvailability(world, 'n1', 'drain')).counts).toEqual(none);
  const { created } = await setAvailability(world, 'n1', 'active');
  expect(created.map(({ name, to }) => `${name} ${to}`).sort()).toEqual([
    'agent.n1 n1',
    'web.1 n1',
  ]);
});

test.each([job.Mode, { GlobalJob: {} }])(
  'a job of the mode %j that has failed for good is not part of a node’s preview',
  async (Mode) => {
    const world = swarm(2);
    world.fate = () => ({ runsMs: 1_000, ends: 'failed' });
    const TaskTemplate = {
      ContainerSpec: { Image: 'app:1' },
      RestartPolicy: { Condition: 'none' },
    };
    create(world, 'import', { Mode, TaskTemplate });
    expect(await setAvailability(world, 'n1', 'pause')).toMatchObject({
      counts: none,
      reasons: [],
    });
    world.node('n1', { spec: { Availability: 'pause' } });
    expect(await setAvailability(world, 'n1', 'active')).toMatchObject({
      counts: none,
      reasons: [],
    });
  },
);

test('a task that a drain leaves without a node is pending, and not replaced', async () => {
  const world = swarm(1);
  create(world, 'web');
  expect((await setAvailability(world, 'n1', 'drain')).counts).toEqual({ ...none, waiting: 1 });
});

test('a command that the manager would refuse is refused, and so is one that is about no tasks', async () => {
  const world = swarm(1);
  const web = create(world, 'web');
  await expect(preview(world, web, { Name: 'other' })).rejects.toThrow('renaming');
  const ask = (name: string) => rehearse(world.store, name, {}, { ...ports, now: 0 });
  await expect(ask('cluster.update')).rejects.toThrow('no preview of "cluster.update"');
  await expect(ask('constructor')).rejects.toThrow('no preview');
});

test('why says of each node what it lacks, the nearest with the least', () => {
  const world = swarm(4);
  world.node('n1', { state: 'down' });
  world.node('n2', { spec: { Availability: 'drain' } });
  world.node('n3', { spec: { Labels: { disk: 'hdd' } } });
  world.node('n4', { spec: { Labels: { disk: 'ssd' } } });
  const Placement = { Constraints: ['node.labels.disk == ssd'] };
  const Resources = { Reservations: { MemoryBytes: 2 ** 35 } };
  world.create('db', { task: { Placement } });
  world.create('large', { task: { Placement, Resources } });
  world.run(1_000);
  const whyFor = (id: string) => whyOf(world.tasks(id)[0] as Task, world.store, world.now);
  expect(whyFor('db').fits).toEqual(['n4']);
  const { filters, task, fits } = whyFor('large');
  const lacks = filters.flatMap(({ filter, nodes }) => nodes.map((node) => ({ filter, ...node })));
  expect([task, fits]).toEqual(['large.1', []]);
  expect(lacks).toEqual(
    expect.arrayContaining([
      { filter: 'state', id: 'n1', lacks: 'down' },
      { filter: 'state', id: 'n2', lacks: 'drained' },
      { filter: 'room', id: 'n4', lacks: '14.9 GiB free', missing: 2 ** 35 - 16e9 },
    ]),
  );
});

const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' }] as const;

function whyPending(world: World, id: string) {
  const pending = world.tasks(id).find(({ status }) => status.state === 'pending') as Task;
  const { filters, fits } = whyOf(pending, world.store, world.now);
  const lacks = filters.flatMap(({ nodes }) => nodes.map((node) => `${node.id}: ${node.lacks}`));
  return { lacks: lacks.toSorted(), fits };
}

test('why names the volume that keeps a task from the other nodes', () => {
  const world = swarm(2);
  world.create('db', { task: { ContainerSpec: { Image: 'db:1', Mounts } } });
  world.run(1_000);
  world.node('n1', { spec: { Availability: 'drain' } });
  world.run(1_000);
  expect(whyPending(world, 'db')).toEqual({
    lacks: ['n1: drained', 'n2: volume data is not here'],
    fits: [],
  });
});

test('why offers no other node for the task of a global service', () => {
  const world = swarm(2);
  const Resources = { Reservations: { MemoryBytes: 10e9 } };
  world.create('db', { task: { Resources } });
  world.run(1_000);
  world.create('agent', {
    Mode: { Global: {} },
    task: { Resources: { Reservations: { MemoryBytes: 7e9 } } },
  });
  world.run(1_000);
  expect(whyPending(world, 'agent').fits).toEqual([]);
});
