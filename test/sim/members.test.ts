// A replicated database with real agents and leaders, whose health checks and servers fail.

import { afterEach, expect, test } from '@jest/globals';
import { rowKey } from '../../domain/model/network-rows.ts';
import type { Service, Task } from '../../domain/model/objects.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import type { SimHost } from './world/daemon.ts';

const member = { 'natswarm.quorum': 'db' };
let cluster: Cluster;

const service = (): Service => cluster.audit.store.serviceByName('db') as Service;
const hostOf = ({ nodeId }: Task): SimHost => cluster.host(nodeId) as SimHost;
const stored = ({ id }: Task): Task | undefined => cluster.audit.store.task(id);
const runs = (task: Task): boolean => hostOf(task).engine.get(task.id)?.state === 'running';
const running = (): readonly Task[] =>
  [...cluster.audit.store.list('task')].filter(
    ({ status, desired }) => status.state === 'running' && desired === 'running',
  );

/** How each node's table shows each of the tasks. */
const rowsOf = (tasks: readonly Task[]): ReadonlySet<string> =>
  new Set(
    cluster.hosts
      .flatMap(({ netplane }) => [...netplane.tables.values()])
      .flatMap((table) => tasks.map(({ id }) => table.get(rowKey({ kind: 'task', id }))))
      .flatMap((row) => (row?.kind === 'task' ? row : []))
      .map((row) => (row.isServing ? 'clients' : row.isStarting ? 'peers' : 'nobody')),
  );

function setHealth(tasks: readonly Task[], health: 'healthy' | 'unhealthy'): void {
  for (const task of tasks) hostOf(task).engine.setHealth(task.id, health);
}

async function update(fields: Partial<Service['spec']>): Promise<void> {
  const { id, meta, spec } = service();
  void cluster.command('service.update', {
    id,
    version: meta.version,
    spec: { ...spec, ...fields },
  });
  await cluster.run(1_000);
}

/** Starts a member on each of three managers, and lets them run for `ms`. */
async function start(Labels: object = member, ms = 20_000): Promise<readonly Task[]> {
  const options = { nodes: 3, managers: 3, networksMax: 1, heartbeatPeriodMs: 5_000 };
  const timing = { clockSkewMs: 0, busLatencyMs: [1, 5], logDelayMs: [1, 5] } as const;
  cluster = new Cluster(
    { ...drawOptions(1), ...options, ...timing, engineCallMs: 20 },
    { checks: [] },
  );
  await boot(cluster);
  await cluster.run(10_000);
  void cluster.command('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  await cluster.run(1_000);
  const spec = {
    Name: 'db',
    Labels,
    Mode: { Replicated: { Replicas: 3 } },
    UpdateConfig: { Parallelism: 1, Monitor: 10e9 },
    TaskTemplate: {
      ContainerSpec: { Image: 'healthy:1' },
      Networks: [{ Target: 'back' }],
      Placement: { MaxReplicas: 1 },
    },
  };
  void cluster.command('service.create', { spec });
  await cluster.run(60_000, () => running().length === 3);
  await cluster.run(ms);
  expect(running()).toHaveLength(3);
  return running();
}
afterEach(() => cluster.end());

test('members whose checks fail for 12 s keep running, are known to their peers only, and continue', async () => {
  const tasks = await start();
  setHealth(tasks, 'unhealthy');
  await cluster.run(12_000);
  expect(rowsOf(tasks)).toEqual(new Set(['peers']));
  setHealth(tasks, 'healthy');
  await cluster.run(400_000);
  expect(rowsOf(tasks)).toEqual(new Set(['clients']));
  expect(running().map(({ id, status }) => [id, status.err])).toEqual(
    tasks.map(({ id }) => [id, undefined]),
  );
});

test('an unhealthy member is replaced after five minutes, which a restart of its daemon does not prolong', async () => {
  const [task] = (await start()) as [Task];
  setHealth([task], 'unhealthy');
  await cluster.run(100_000);
  hostOf(task).kill();
  hostOf(task).start();
  await cluster.run(199_000);
  expect([runs(task), rowsOf([task])]).toEqual([true, new Set(['peers'])]);
  await cluster.run(30_000, () => stored(task)?.status.state === 'failed');
  expect(stored(task)?.status).toMatchObject({ state: 'failed', reason: 'unhealthy' });
});

test('a member that recovers while its daemon is away gets clients again', async () => {
  const [task] = (await start()) as [Task];
  setHealth([task], 'unhealthy');
  await cluster.run(5_000);
  hostOf(task).kill();
  setHealth([task], 'healthy');
  hostOf(task).start();
  await cluster.run(30_000);
  expect([runs(task), rowsOf([task])]).toEqual([true, new Set(['clients'])]);
});

test('members keep running without a leader', async () => {
  const tasks = await start();
  const [last, ...others] = cluster.hosts as [SimHost, ...SimHost[]];
  const own = tasks.filter(({ nodeId }) => nodeId === last.id);
  for (const host of others) host.kill();
  await cluster.run(5_000);
  setHealth(own, 'unhealthy');
  await cluster.run(120_000);
  expect(own.map(runs)).toEqual([true]);
});

test.each([
  ['a member within its monitor period', member, 5_000],
  ['a task without the label', {}, 20_000],
])('%s is stopped at once', async (_, labels, ms) => {
  const tasks = await start(labels, ms);
  setHealth(tasks, 'unhealthy');
  await cluster.run(20_000);
  expect(tasks.map(runs)).toEqual([false, false, false]);
});

test('the label applies to running tasks, and its removal stops none that is already unhealthy', async () => {
  const [first, second] = (await start({})) as [Task, Task];
  await update({ Labels: member });
  setHealth([first], 'unhealthy');
  await update({ Labels: {} });
  setHealth([second], 'unhealthy');
  await cluster.run(20_000);
  expect([runs(first), rowsOf([first]), runs(second)]).toEqual([true, new Set(['nobody']), false]);
  setHealth([first], 'healthy');
  await cluster.run(2_000);
  expect(rowsOf([first])).toEqual(new Set(['clients']));
});

test('a new leader stops no member while the last leader’s server, which had one, is silent', async () => {
  await start();
  const { TaskTemplate } = service().spec;
  const isNew = (task: Task): boolean => task.spec.ForceUpdate === 1;
  await update({ TaskTemplate: { ...TaskTemplate, ForceUpdate: 1 } });
  // the leader has a member that is already updated, and the next one is due within a second
  await cluster.run(120_000, () => running().some((task) => isNew(task) && hostOf(task).isLeading));
  await cluster.run(9_000);
  const leader = cluster.leader as SimHost;
  const others = running().filter(({ nodeId }) => nodeId !== leader.id);
  expect(others.every(isNew)).toBe(false);
  leader.kill();
  leader.engine.powerOff();
  await cluster.run(12_000);
  expect(cluster.leader).toBeDefined();
  expect(others.map((task) => stored(task)?.desired)).toEqual(['running', 'running']);
});
