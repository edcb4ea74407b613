// The documented recovery times, on the simulated clock. The benchmarks `failover` and `nodeloss` measure them on real hosts.

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { takesClients } from '../../domain/model/node-state.ts';
import { drawOptions } from './options.ts';
import { range, sample } from '../support/tier.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import type { SimHost } from './world/daemon.ts';

const replicas = 10;
const TaskTemplate = { ContainerSpec: { Image: 'steady:1' } };
const limitMs = 60_000;

let cluster: Cluster;
let leader: SimHost;
let worker: SimHost;

/** Simulated time until the condition holds, ms. */
async function msUntil(condition: () => boolean): Promise<number> {
  const began = cluster.clock.now();
  await cluster.run(limitMs, condition);
  expect(condition()).toBe(true);
  return cluster.clock.now() - began;
}

const isDown = ({ id }: SimHost): boolean => cluster.audit.store.node(id)?.status.state === 'down';
const getsClients = ({ id }: SimHost): boolean => takesClients(cluster.audit.store.node(id));
const runsWithout = (lost?: SimHost): boolean =>
  [...cluster.audit.store.list('task')].filter(
    ({ status, nodeId }) => status.state === 'running' && nodeId !== lost?.id,
  ).length === replicas;

function powerOff(host: SimHost): void {
  host.kill();
  host.engine.powerOff();
}

/** Until another manager leads and has committed a write. */
async function failoverMs(): Promise<number> {
  const electedMs = await msUntil(() => cluster.leader !== undefined && cluster.leader !== leader);
  void cluster.leader?.command('service.create', { spec: { Name: 'after', TaskTemplate } });
  return (
    electedMs + (await msUntil(() => cluster.audit.store.serviceByName('after') !== undefined))
  );
}

describe.each(sample(range(1, 11), 1))('seed %i', (seed) => {
  beforeEach(async () => {
    cluster = new Cluster(
      {
        ...drawOptions(seed),
        nodes: 5,
        managers: 3,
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
    const spec = { Name: 'web', TaskTemplate, Mode: { Replicated: { Replicas: replicas } } };
    void cluster.command('service.create', { spec });
    await msUntil(runsWithout);
    // each seed fails at another point of the heartbeat period
    await cluster.run(5_000 + seed * 100);
    leader = cluster.leader as SimHost;
    worker = cluster.hosts.find(({ isManager }) => !isManager) as SimHost;
  });
  afterEach(() => cluster.end());

  test('writes continue within 0.2 s after the leader is stopped', async () => {
    leader.stop();
    expect(await failoverMs()).toBeLessThan(200);
  });

  test('writes continue within 2.5 s after the leader loses power', async () => {
    powerOff(leader);
    expect(await failoverMs()).toBeLessThan(2_500);
  });

  test.each([
    [6, { 'natswarm.outage.grace': '0s' }],
    [16, {}],
  ])(
    'a lost worker is down after 2 to 4 s, and its tasks run elsewhere within %i s with %j',
    async (limitS, Labels) => {
      const { spec, meta } = cluster.audit.store.cluster()!;
      void cluster.command('cluster.update', { version: meta.version, spec: { ...spec, Labels } });
      await cluster.run(1_000);
      expect(runsWithout(worker)).toBe(false);
      powerOff(worker);
      const downMs = await msUntil(() => isDown(worker));
      expect(downMs).toBeGreaterThan(2_000);
      expect(downMs).toBeLessThan(4_000);
      expect(downMs + (await msUntil(() => runsWithout(worker)))).toBeLessThan(limitS * 1_000);
    },
  );

  test.each(['the leader', 'another manager'])(
    'a worker that is lost together with %s is down within 12 s',
    async (which) => {
      const follower = cluster.hosts.find((host) => host.isManager && host !== leader) as SimHost;
      const lost = [which === 'the leader' ? leader : follower, worker];
      for (const host of lost) powerOff(host);
      expect(await msUntil(() => lost.every(isDown))).toBeLessThan(12_000);
      await cluster.run(limitMs);
      expect(cluster.hosts.filter(isDown)).toHaveLength(2);
    },
  );

  describe.each(['the leader', 'another manager'])('after %s stops cleanly', (which) => {
    test.each([0, 300, 1_000, 3_000])(
      'a worker that is lost %i ms later is down within 12 s',
      async (ms) => {
        const follower = cluster.hosts.find((host) => host.isManager && host !== leader) as SimHost;
        const stopped = which === 'the leader' ? leader : follower;
        // as after a join, when the servers take the new manager's key
        for (const host of cluster.hosts) if (host.isManager) host.reloadServer();
        stopped.stop();
        await cluster.run(ms);
        powerOff(worker);
        expect(await msUntil(() => isDown(worker))).toBeLessThan(12_000);
        await cluster.run(limitMs);
        expect(
          cluster.hosts
            .filter(isDown)
            .map(({ id }) => id)
            .sort(),
        ).toEqual([stopped.id, worker.id].sort());
      },
    );
  });

  test('the tasks of a stopped daemon get clients for the stop grace, through a leader change', async () => {
    worker.stop();
    await cluster.run(10_000, () => !getsClients(worker));
    expect(isDown(worker)).toBe(true);
    powerOff(leader);
    await cluster.run(45_000, () => !getsClients(worker));
    expect(await msUntil(() => !getsClients(worker))).toBeGreaterThan(4_000);
  });

  test.each([0, 10_000])(
    'they get none within 5 s if the host loses power %i ms later, and stay',
    async (ms) => {
      worker.stop();
      await cluster.run(100 + ms);
      powerOff(worker);
      expect(await msUntil(() => !getsClients(worker))).toBeLessThan(5_000);
      expect(cluster.audit.store.node(worker.id)?.heldUntil).toBeDefined();
      worker.engine.up();
      worker.start();
      await msUntil(() => getsClients(worker));
    },
  );

  test('a node whose engine hangs is down within 10 s', async () => {
    worker.engine.hang();
    expect(await msUntil(() => isDown(worker))).toBeLessThan(10_000);
  });
});
