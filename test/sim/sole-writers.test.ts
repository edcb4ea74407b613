// The only replica of a service that writes to shared storage never runs twice because its daemon is gone.

import { afterEach, expect, test } from '@jest/globals';
import { drawOptions } from './options.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import type { SimHost } from './world/daemon.ts';

const nfs = {
  Type: 'volume',
  Source: 'data',
  Target: '/data',
  VolumeOptions: { DriverConfig: { Name: 'local', Options: { type: 'nfs', device: ':/data' } } },
};

let cluster: Cluster;
let home: SimHost;
let client: SimHost;
afterEach(() => cluster.end());

/** Returns the hosts that run a container of the service. */
const hostsOf = (name: string): readonly SimHost[] =>
  cluster.hosts.filter(({ engine }) =>
    [...engine.states()].some(
      ([id, state]) => state === 'running' && engine.get(id)?.task.serviceName === name,
    ),
  );
const hasMoved = (name: string): boolean => hostsOf(name).some((host) => host !== home);

/** Resolves with the time that the service takes to start on another host, ms. */
async function timeToMove(name: string): Promise<number> {
  const start = cluster.clock.now();
  await cluster.run(120_000, () => hasMoved(name));
  expect(hasMoved(name)).toBe(true);
  return cluster.clock.now() - start;
}

async function expectToStay(ms: number): Promise<void> {
  await cluster.run(ms, () => hasMoved('db'));
  expect(hostsOf('db').map(({ id }) => id)).toEqual([home.id]);
}

function powerOff(host: SimHost): void {
  host.kill();
  host.engine.powerOff();
}

async function setAvailability(hosts: readonly SimHost[], Availability: string): Promise<void> {
  for (const { id } of hosts) {
    const { spec, meta } = cluster.audit.store.node(id) ?? {};
    void cluster.command('node.update', {
      id,
      version: meta?.version,
      spec: { ...spec, Availability },
    });
  }
  await cluster.run(2_000);
}

async function createOn(
  host: SimHost,
  Name: string,
  Labels: object,
  Mounts: readonly object[],
): Promise<void> {
  const others = cluster.hosts.filter((one) => one !== host);
  await setAvailability(others, 'pause');
  const TaskTemplate = {
    ContainerSpec: { Image: 'steady:1', Mounts },
    Networks: [{ Target: 'back' }],
  };
  void cluster.command('service.create', { spec: { Name, Labels, TaskTemplate } });
  await cluster.run(20_000);
  expect(hostsOf(Name).map(({ id }) => id)).toEqual([host.id]);
  await setAvailability(others, 'active');
}

/** Starts the writer `db` and the stateless `web` on one host, and a client on another. */
async function start({ onLeader = false, grace = '15s' } = {}): Promise<void> {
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
  [home, client] = cluster.hosts.filter(({ isManager }) => !isManager) as [SimHost, SimHost];
  if (onLeader) home = cluster.leader as SimHost;
  void cluster.command('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  const labels = { 'natswarm.outage.grace': grace };
  await createOn(home, 'db', labels, [nfs]);
  await createOn(home, 'web', labels, []);
  await createOn(client, 'client', {}, []);
}

test.each(['stop', 'kill'] as const)(
  'after a %s of its daemon, the writer stays through a leader change, until its host dies',
  async (end) => {
    await start();
    home[end]();
    await expectToStay(120_000);
    expect(hasMoved('web')).toBe(true);
    powerOff(cluster.leader as SimHost);
    await expectToStay(120_000);
    powerOff(home);
    expect(await timeToMove('db')).toBeLessThan(30_000);
  },
);

test.each([
  ['a worker', false],
  ['the leader', true],
])('the writer leaves the dead host of %s as fast as a stateless task', async (_, onLeader) => {
  await start({ onLeader });
  powerOff(home);
  await timeToMove('web');
  expect(await timeToMove('db')).toBeLessThan(1_000);
});

test('the writer stays if its daemon was the leader, even without a grace period', async () => {
  await start({ onLeader: true, grace: '0s' });
  home.kill();
  await expectToStay(120_000);
  expect(hasMoved('web')).toBe(true);
});

test('the writer stays through lost probes', async () => {
  await start();
  home.kill();
  home.dropsProbesFrom = [cluster.leader as SimHost];
  await expectToStay(60_000);
  for (let i = 0; i < 3; i++) {
    home.dropsProbesFrom = cluster.hosts;
    await expectToStay(9_000);
    home.dropsProbesFrom = [];
    await expectToStay(10_000);
  }
  client.answersProbeRequests = false;
  await expectToStay(60_000);
});

test('the writer remains the only one after scaling to 0 and back, until its host dies', async () => {
  await start();
  home.kill();
  await expectToStay(60_000);
  for (const Replicas of [0, 1]) {
    const { id, spec, meta } = cluster.audit.store.serviceByName('db') ?? {};
    const Mode = { Replicated: { Replicas } };
    void cluster.command('service.update', { id, version: meta?.version, spec: { ...spec, Mode } });
    await expectToStay(60_000);
    expect(cluster.audit.store.serviceByName('db')?.spec.Mode).toEqual(Mode);
  }
  powerOff(home);
  expect(await timeToMove('db')).toBeLessThan(30_000);
});

test('a drain replaces the writer at once', async () => {
  await start();
  home.kill();
  await expectToStay(60_000);
  await setAvailability([home], 'drain');
  expect(await timeToMove('db')).toBeLessThan(3_000);
});
