// Whether clients are sent to an only replica while its node is down.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { rowKey } from '../../domain/model/network-rows.ts';
import type { Task } from '../../domain/model/objects.ts';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import type { SimHost } from './world/daemon.ts';

const fiveMinutesMs = 300_000;

let cluster: Cluster;
let database: SimHost;
let client: SimHost;

const runningOn = ({ id }: SimHost): Task | undefined =>
  [...cluster.audit.store.tasksOfNode(id)].find(
    ({ status, desired }) => status.state === 'running' && desired === 'running',
  );

/** Whether the client's node sends connections to the database. */
function isServed(): boolean {
  const key = rowKey({ kind: 'task', id: runningOn(database)?.id ?? '' });
  return [...client.netplane.tables.values()].some((table) => {
    const row = table.get(key);
    return row?.kind === 'task' && row.isServing;
  });
}
const isRefused = (): boolean => !isServed();

async function expectWithin(ms: number, condition: () => boolean): Promise<void> {
  await cluster.run(ms, condition);
  expect(condition()).toBe(true);
}

async function expectThroughout(ms: number, condition: () => boolean): Promise<void> {
  await cluster.run(ms, () => !condition());
  expect(condition()).toBe(true);
}

function powerOff(host: SimHost): void {
  host.kill();
  host.engine.powerOff();
}

function create(Name: string, { id }: SimHost, Labels: object = {}): void {
  const TaskTemplate = {
    ContainerSpec: { Image: 'steady:1' },
    Networks: [{ Target: 'back' }],
    Placement: { Constraints: [`node.id==${id}`] },
  };
  void cluster.command('service.create', { spec: { Name, Labels, TaskTemplate } });
}

beforeEach(async () => {
  cluster = new Cluster(
    {
      ...drawOptions(1),
      nodes: 5,
      managers: 3,
      networksMax: 1,
      heartbeatPeriodMs: 5_000,
      clockSkewMs: 0,
      busLatencyMs: [1, 5],
      logDelayMs: [1, 5],
      engineCallMs: 20,
    },
    { checks: [] },
  );
  await boot(cluster);
  await cluster.run(10_000);
  [database, client] = cluster.hosts.filter(({ isManager }) => !isManager) as [SimHost, SimHost];
  void cluster.command('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  await cluster.run(1_000);
  create('db', database);
  create('client', client);
  await expectWithin(60_000, () => isServed() && runningOn(client) !== undefined);
});
afterEach(() => cluster.end());

test('a dead host loses its clients after the grace period, and keeps its task, also under a new leader', async () => {
  const task = runningOn(database);
  powerOff(database);
  await expectThroughout(13_000, isServed);
  await expectWithin(4_000, isRefused);
  const version = cluster.audit.store.node(database.id)?.meta;
  powerOff(cluster.leader as SimHost);
  await expectThroughout(60_000, isRefused);
  expect(runningOn(database)?.id).toBe(task?.id);
  expect(cluster.audit.store.node(database.id)?.meta).toEqual(version);
});

test('the longer grace period of another service does not delay the refusal', async () => {
  create('render', database, { 'natswarm.outage.grace': '2h' });
  await cluster.run(20_000);
  powerOff(database);
  await expectWithin(17_000, isRefused);
  const rows = [...client.netplane.tables.values()].flatMap((table) => [...table.values()]);
  expect(rows).toContainEqual(
    expect.objectContaining({ name: expect.stringMatching(/^render\./), isServing: true }),
  );
});

test.each(['stop', 'kill'] as const)(
  'after a %s of its daemon, the replica serves for five minutes and through a leader change, until its host dies',
  async (end) => {
    database[end]();
    await expectThroughout(fiveMinutesMs / 2, isServed);
    powerOff(cluster.leader as SimHost);
    await expectThroughout(fiveMinutesMs / 2, isServed);
    powerOff(database);
    await expectWithin(10_000, isRefused);
  },
);

test('a rebooted host serves again, and its next outage is judged anew', async () => {
  const task = runningOn(database);
  powerOff(database);
  await expectWithin(17_000, isRefused);
  database.engine.up();
  database.start();
  await expectWithin(30_000, () => isServed() && runningOn(database)?.id !== task?.id);
  database.kill();
  await expectThroughout(60_000, isServed);
});

test('a host that only the leader cannot reach keeps its clients', async () => {
  database.kill();
  database.dropsProbesFrom = [cluster.leader as SimHost];
  await expectThroughout(fiveMinutesMs, isServed);
});

test.each([
  ['the new leader', 8_000, () => [client]],
  ['a client', 25_000, () => cluster.hosts.filter(({ isManager }) => isManager)],
])('a host without a daemon gets its clients back when it answers %s', async (_, ms, others) => {
  database.kill();
  database.dropsProbesFrom = cluster.hosts;
  await expectWithin(17_000, isRefused);
  powerOff(cluster.leader as SimHost);
  await expectThroughout(30_000, isRefused);
  database.dropsProbesFrom = others();
  await expectWithin(ms, isServed);
});

test('a client on an old node that does not answer probe requests keeps its replica', async () => {
  client.answersProbeRequests = false;
  database.kill();
  database.dropsProbesFrom = [cluster.leader as SimHost];
  await expectThroughout(60_000, isServed);
});
