import { expect, test } from '@jest/globals';
import { services } from '../../../../../actors/manager/leader/reconcile/services.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { checkPriorityLabel } from '../../../../../domain/spec/labels/read.ts';
import { isWanted } from '../../../../../domain/common/task-state.ts';
import { randomOf, replicas, World } from '../planners/world.ts';
import { Cluster } from './cluster.ts';

/** Each node of the world has 16 GB. */
const needs = (gigabytes: number, priority?: number) => ({
  ...(priority !== undefined && { Labels: { 'natswarm.priority': String(priority) } }),
  task: { Resources: { Reservations: { MemoryBytes: gigabytes * 1e9 } } },
});
const running = (world: World, id: string): number =>
  world.tasks(id).filter(({ status, desired }) => status.state === 'running' && isWanted(desired))
    .length;
const displaced = (world: World): number =>
  [...world.store.list('task')].filter((task) => task.displaced === true).length;

test('a task takes the place of tasks that matter less, no more of them than it needs', () => {
  const world = new World(2);
  world.create('batch', { ...needs(4, -1), ...replicas(8) });
  world.run(1_000);
  expect(running(world, 'batch')).toBe(8);
  world.create('web', needs(8));
  world.run(60_000);
  expect([running(world, 'web'), running(world, 'batch')]).toEqual([1, 6]);
  expect(displaced(world)).toBe(2);
  const waiting = world.tasks('batch').filter(({ status }) => status.state === 'pending');
  expect(waiting.map(({ status }) => status.err)).toEqual(
    Array.from({ length: 2 }, () => 'no suitable node (insufficient resources on 2 nodes)'),
  );
  // they come back when there is room
  world.apply([{ op: 'delete', kind: 'service', id: 'web' }]);
  world.run(60_000);
  expect(running(world, 'batch')).toBe(8);
});

test('nobody goes for a task that would not fit all the same, nor for one that matters as much', () => {
  const world = new World(2);
  world.create('first', { ...needs(16), ...replicas(2) });
  world.run(1_000);
  world.create('equal', needs(1));
  world.create('huge', needs(17, 9));
  world.create('elsewhere', {
    ...needs(1, 9),
    task: { ...needs(1).task, Placement: { Constraints: ['node.labels.zone==z'] } },
  });
  world.run(60_000);
  expect([running(world, 'first'), displaced(world)]).toEqual([2, 0]);
});

test('a second look while those that go are still stopping asks for no more', () => {
  const world = new World(2);
  world.stopMs = () => 5_000;
  world.create('batch', { ...needs(4, -1), ...replicas(8) });
  world.run(1_000);
  world.create('web', needs(4));
  for (let n = 0; n < 4; n++) {
    world.run(1_000);
    world.create(`other${n}`);
  }
  world.run(60_000);
  expect([displaced(world), running(world, 'web')]).toEqual([1, 1]);
});

test('a global service and a job come back, too; what is never restarted stays', () => {
  const world = new World(2);
  world.create('agents', { ...needs(8, -2), Mode: { Global: {} } });
  world.create('once', {
    ...needs(8, -3),
    ...replicas(2),
    task: { ...needs(8).task, RestartPolicy: { Condition: 'none' } },
  });
  world.run(1_000);
  world.create('web', { ...needs(8, 1), ...replicas(2) });
  world.run(60_000);
  expect(['agents', 'once', 'web'].map((id) => running(world, id))).toEqual([0, 2, 2]);
  world.apply([{ op: 'delete', kind: 'service', id: 'web' }]);
  world.run(60_000);
  expect(running(world, 'agents')).toBe(2);

  world.create('job', {
    ...needs(16, 5),
    Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
  });
  world.fate = ({ serviceId }) =>
    serviceId === 'job'
      ? { runsMs: 1_000, ends: 'complete' }
      : { runsMs: Number.POSITIVE_INFINITY, ends: 'complete' };
  world.run(120_000);
  expect(world.tasks('job').map(({ status }) => status.state)).toEqual(['pending']);
  world.apply([{ op: 'delete', kind: 'service', id: 'once' }]);
  world.run(120_000);
  expect(world.tasks('job').map(({ status }) => status.state)).toEqual(['complete']);
  expect(running(world, 'agents')).toBe(2);
});

test('whoever matters more runs, whatever came first; nothing is displaced for ever', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const random = randomOf(seed);
    const pick = (count: number): number => Math.floor(random() * count);
    const world = new World(1 + pick(3));
    world.stopMs = () => pick(3) * 1_000;
    const services = Array.from({ length: 5 }, (_, n) => ({
      id: `s${n}`,
      size: 1 + pick(8),
      priority: pick(4) - 1,
    }));
    for (const { id, size, priority } of services) {
      world.create(id, { ...needs(size, priority), ...replicas(1 + pick(4)) });
      world.run(pick(10_000));
    }
    world.run(300_000);
    const before = displaced(world);
    world.run(300_000);
    expect([seed, displaced(world)]).toEqual([seed, before]);
    const lowest = Math.min(
      ...services.filter(({ id }) => running(world, id) > 0).map(({ priority }) => priority),
    );
    for (const { id, size, priority } of services) {
      const waits = world.tasks(id).some(({ status }) => status.state === 'pending');
      if (!waits || priority <= lowest) continue;
      // then all that matters less on a node would not make room for it
      for (const node of world.store.list('node')) {
        let taken = 0;
        for (const task of world.store.tasksOfNode(node.id)) {
          const of = services.find((one) => one.id === task.serviceId);
          if (task.status.state === 'running' && (of?.priority ?? 0) >= priority)
            taken += of?.size ?? 0;
        }
        expect([seed, id, taken + size > 16]).toEqual([seed, id, true]);
      }
    }
  }
});

test('the service of a task whose place is needed is planned at once', () => {
  const world = new World(1);
  world.create('batch', needs(16, -1));
  world.run(1_000);
  const woken: string[] = [];
  world.onApplied = (applied) => {
    const isNeeded = applied.some((change) => change.kind === 'task' && change.after?.displaced);
    if (isNeeded) woken.push(...services.keys(applied, world.store));
  };
  world.create('web', needs(16));
  world.run(1_000);
  expect(woken[0]).toBe('batch');
});

test('a priority is a whole number', () => {
  const label = (value: string) => () => checkPriorityLabel({ 'natswarm.priority': value });
  for (const value of ['0', '-999', '999']) expect(label(value)).not.toThrow();
  for (const value of ['', 'high', '1000', '1.5', '--1'])
    expect(label(value)).toThrow('must be a whole number from -999 to 999');
});

test('the place of a task that has failed is for the one that follows: nobody gets it who would have to go again', () => {
  const cluster = new Cluster();
  cluster.node('n1', { memory: 100 });
  const label = (priority: number) => ({
    serviceLabels: { 'natswarm.priority': String(priority) },
    memory: 100,
  });
  const web = cluster.running('web', 'n1', label(1));
  const batch = cluster.task('batch', label(0));
  cluster.pass();
  cluster.end(web, 'failed');
  cluster.pass();
  expect(cluster.nodeOf(batch)).toBe('');
  const drop = (id: string): void =>
    cluster.apply([{ op: 'patch', kind: 'task', id, fields: { desired: 'shutdown' } }]);
  // what follows it waits for an address first
  const status = { state: 'new', at: 0, message: 'created' } as const;
  const next = cluster.task('web', { ...label(1), replaces: web, status });
  drop(web);
  cluster.pass();
  expect(cluster.nodeOf(batch)).toBe('');
  cluster.end(next, 'pending');
  cluster.pass();
  expect(cluster.nodeOf(next)).toBe('n1');
  cluster.end(next, 'failed');
  drop(next);
  cluster.pass();
  expect(cluster.nodeOf(batch)).toBe('n1');
});

test('a task that fails while it is prepared displaces others once, not with each attempt', () => {
  const world = new World(1);
  world.create('batch', needs(16, 0));
  world.run(1_000);
  world.fate = ({ serviceName }) =>
    serviceName === 'web' ? { fails: 'preparing' } : { runsMs: Infinity, ends: 'complete' };
  world.create('web', needs(16, 1));
  world.run(120_000);
  expect(world.tasks('web').length).toBeGreaterThan(3);
  expect(displaced(world)).toBe(1);
});

test('more nodes than are looked at in one pass make room, one after the other', () => {
  const cluster = new Cluster();
  const label = (priority: number) => ({
    serviceLabels: { 'natswarm.priority': String(priority) },
  });
  const nodes = limits.preemptionCandidatesMax + 10;
  for (let n = 0; n < nodes; n++) {
    cluster.node(`n${n}`, { memory: 100 });
    cluster.running('agent', `n${n}`, label(0));
    cluster.running('batch', `n${n}`, { ...label(0), memory: 100 });
  }
  const waiting = cluster.tasks(nodes, 'web', { ...label(1), memory: 100 });
  for (let pass = 0; pass < 4; pass++) {
    cluster.pass();
    const going = [...cluster.store.tasksOfService('batch')].filter(
      ({ displaced, status }) => displaced === true && status.state === 'running',
    );
    for (const { id } of going) cluster.end(id, 'shutdown');
  }
  cluster.pass();
  expect(waiting.filter((id) => cluster.nodeOf(id) === '')).toEqual([]);
});

test('a deploy takes the place of the task that it stops, not that of others', () => {
  const world = new World(2);
  world.stopMs = () => 5_000;
  world.create('web', { ...needs(16, 1), ...replicas(1) });
  world.create('batch', needs(16, 0));
  world.run(1_000);
  world.update('web', { image: 'b' });
  world.run(60_000);
  expect([displaced(world), running(world, 'web'), running(world, 'batch')]).toEqual([0, 1, 1]);
});

test('a task that stops keeps nobody from what is free beside it', () => {
  const world = new World(1);
  world.stopMs = () => 60_000;
  world.create('db', needs(12));
  world.run(1_000);
  world.update('db', { image: 'b' });
  world.create('api', needs(1));
  world.run(5_000);
  expect(running(world, 'api')).toBe(1);
});

test('once the next task has its place, others get what is free beside it in the same pass', () => {
  const cluster = new Cluster();
  cluster.node('n1', { memory: 100 });
  const label = (priority: number, memory: number) => ({
    serviceLabels: { 'natswarm.priority': String(priority) },
    memory,
  });
  const web = cluster.running('web', 'n1', label(2, 60));
  const api = cluster.task('api', label(1, 50));
  cluster.pass();
  cluster.end(web, 'failed');
  const next = cluster.task('web', { ...label(2, 50), replaces: web });
  cluster.pass();
  expect([next, api].map((id) => cluster.nodeOf(id))).toEqual(['n1', 'n1']);
});

test('a service whose priority was lowered gets its own room back; none displaces what it needs itself', () => {
  const world = new World(1);
  world.create('batch', needs(10));
  world.run(1_000);
  world.update('batch', { Labels: { 'natswarm.priority': '-1' } });
  world.run(1_000);
  for (const task of world.tasks('batch')) world.report(task, 'failed');
  world.run(60_000);
  expect(running(world, 'batch')).toBe(1);

  const Labels = { 'natswarm.priority': '10', 'natswarm.start-after': 'batch' };
  world.create('web', { ...needs(10), Labels });
  world.run(60_000);
  expect([running(world, 'batch'), displaced(world)]).toEqual([1, 0]);
});
