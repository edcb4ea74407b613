// What a cluster does on purpose (servers that close connections for other certificates, managers that restart) is no
// failure to anybody: no node is down for it, and no task replaced.

import { describe, expect, test } from '@jest/globals';
import type { Seen } from './check/audit.ts';
import { Violation } from './check/violation.ts';
import { drawOptions } from './options.ts';
import { sample } from '../support/tier.ts';
import { boot } from './world/boot.ts';
import { Cluster } from './world/cluster.ts';
import type { SimHost } from './world/daemon.ts';
import { Random } from '../../simulation/random.ts';

const steady = { ContainerSpec: { Image: 'steady:1' } };
const services = [
  { Name: 'all', TaskTemplate: steady, Mode: { Global: {} } },
  { Name: 'some', TaskTemplate: steady, Mode: { Replicated: { Replicas: 6 } } },
];

/** From now on nothing may happen to nodes and tasks. @param mayBeDown whether nodes may be shown down all the same */
function checkCalm({ seq, applied }: Seen, mayBeDown: boolean): void {
  for (const change of applied) {
    const { kind, before, after } = change;
    if (kind === 'node' && !mayBeDown && before !== undefined && after?.status.state === 'down')
      throw new Violation('calm', `record ${seq}: node ${change.id} is down`);
    if (kind === 'task' && (before === undefined || after?.desired !== before.desired))
      throw new Violation('calm', `record ${seq}: task ${change.id} is made or replaced`);
  }
}

class Calm {
  readonly cluster: Cluster;
  readonly random: Random;
  #isCalm = false;
  mayBeDown = false;

  constructor(seed: number, managers: number, latencyMs: readonly [number, number]) {
    const nodes = managers + 2;
    const options = { ...drawOptions(seed), nodes, managers, busLatencyMs: latencyMs };
    this.cluster = new Cluster(
      { ...options, heartbeatPeriodMs: 5_000, clockSkewMs: 0, engineCallMs: 20 },
      { checks: [(seen) => (this.#isCalm ? checkCalm(seen, this.mayBeDown) : undefined)] },
    );
    this.random = new Random(seed, 'planned');
  }

  async start(): Promise<void> {
    const { cluster } = this;
    await boot(cluster);
    await cluster.run(10_000);
    for (const spec of services) void cluster.command('service.create', { spec });
    const wanted = cluster.hosts.length + 6;
    const running = (): number =>
      [...cluster.audit.store.list('task')].filter(({ status }) => status.state === 'running')
        .length;
    await cluster.run(60_000, () => running() === wanted);
    expect(running()).toBe(wanted);
    this.#isCalm = true;
  }

  /** A leader, and every node in session with it: what was planned has been got over. */
  async isWell(): Promise<void> {
    const { cluster } = this;
    const well = (): boolean =>
      cluster.leader !== undefined &&
      cluster.hosts.every(
        ({ id, isUp }) => isUp && cluster.audit.store.node(id)?.status.state === 'ready',
      );
    await cluster.run(20_000, well);
    await cluster.run(20_000);
    expect(well()).toBe(true);
  }

  async wait(ms: number): Promise<void> {
    await this.cluster.run(ms * this.random.between(0.5, 1.5));
  }
}

async function restart(calm: Calm, host: SimHost | undefined): Promise<void> {
  host?.stop();
  await calm.wait(500);
  host?.kill();
  host?.start();
}

/** Its daemon and its server; containers of managers end with their machine, those of others do not. */
async function powerCut({ cluster }: Calm, host: SimHost, offMs: number): Promise<void> {
  host.kill();
  const bringServer = cluster.servers.stop(host.id);
  await cluster.run(offMs);
  bringServer();
  host.start();
}

describe.each([
  [3_000, 1],
  [20_000, 2],
])('the only manager is off for %i ms', (offMs, seed) => {
  test('its workers take long to find it, and lose nothing', async () => {
    const calm = new Calm(seed, 1, [1, 5]);
    await calm.start();
    const { cluster, random } = calm;
    const workers = cluster.hosts.filter(({ isManager }) => !isManager);
    for (let round = 0; round < 5; round++) {
      for (const { agentBus } of workers) agentBus?.setReachable(false);
      await powerCut(calm, cluster.managers[0] as SimHost, offMs);
      for (const { agentBus } of workers)
        cluster.clock.setTimeout(() => agentBus?.setReachable(true), random.between(5_000, 30_000));
      await cluster.run(40_000);
      await calm.isWell();
    }
  });
});

test.each([1, 3])(
  'a daemon that takes 11 to 50 s to restart loses no task, %i managers',
  async (managers) => {
    const calm = new Calm(managers, managers, [1, 5]);
    await calm.start();
    calm.mayBeDown = true;
    for (const host of calm.cluster.hosts) {
      host.stop();
      await calm.cluster.run(calm.random.between(11_000, 50_000));
      host.kill();
      host.start();
      await calm.isWell();
    }
  },
);

test('a leader that is stopped records that itself, and ends without waiting for its successor', async () => {
  const calm = new Calm(1, 3, [1, 5]);
  await calm.start();
  const { cluster } = calm;
  const leader = cluster.leader as SimHost;
  const isRecorded = (): boolean => cluster.audit.store.node(leader.id)?.stoppedAt !== undefined;
  leader.stop();
  await cluster.run(1_000, isRecorded);
  expect(isRecorded()).toBe(true);
  expect(cluster.leader?.id).toBe(leader.id);
  await cluster.run(50, () => !leader.isUp);
  expect(leader.isUp).toBe(false);
  await cluster.run(100, () => cluster.leader !== undefined);
  expect(cluster.leader).toBeDefined();
});

test('a leader that is stopped right after the start of another manager leads until that one supports a successor', async () => {
  const calm = new Calm(1, 3, [1, 5]);
  await calm.start();
  const { cluster } = calm;
  const leader = cluster.leader as SimHost;
  const other = cluster.managers.find((host) => host !== leader);
  await restart(calm, other);
  await cluster.run(400);
  leader.stop();
  await cluster.run(1_500, () => cluster.leader !== leader);
  expect(cluster.leader?.id).not.toBe(leader.id);
  await cluster.run(100, () => cluster.leader !== undefined);
  expect(cluster.leader?.id).toBeDefined();
});

describe.each([1, 3, 5])('%i managers', (managers) => {
  const world = async (seed: number): Promise<Calm> => {
    const calm = new Calm(seed, managers, [1, seed % 2 === 0 ? 5 : 40]);
    await calm.start();
    return calm;
  };

  test.each(sample([1, 2, 3], 1))(
    'every server is reloaded again and again, seed %i',
    async (seed) => {
      const calm = await world(seed);
      for (let round = 0; round < 30; round++) {
        for (const host of calm.cluster.managers) if (calm.random.chance(0.7)) host.reloadServer();
        await calm.wait(calm.random.pick([20, 200, 1_000]));
      }
      await calm.isWell();
    },
  );

  test.each(sample([1, 2, 3, 4, 5], 1))(
    'nodes take long to come back, for they are many, seed %i',
    async (seed) => {
      const calm = await world(seed);
      for (const host of calm.cluster.managers) {
        host.reloadServer([4_000, 5_000]);
        // a node has 6 s from one reload on, and is heard before the next
        await calm.wait(12_000);
      }
      await calm.isWell();
    },
  );

  test.each(sample([1, 2], 1))(
    'managers restart in good order, one after the other, seed %i',
    async (seed) => {
      const calm = await world(seed);
      for (let round = 0; round < 6; round++) {
        await restart(calm, calm.cluster.managers[round % managers]);
        await calm.wait(4_000);
      }
      await calm.isWell();
    },
  );

  test.each(sample([1, 2], 1))(
    'whoever leads restarts, six times, servers reload meanwhile, seed %i',
    async (seed) => {
      const calm = await world(seed);
      for (let round = 0; round < 6; round++) {
        const restarted = restart(calm, calm.cluster.leader);
        for (const host of calm.cluster.managers) host.reloadServer();
        await restarted;
        await calm.wait(4_000);
      }
      await calm.isWell();
    },
  );
});
