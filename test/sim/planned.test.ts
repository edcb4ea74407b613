// What a cluster does on purpose (servers that close connections for other certificates, managers that restart) is no
// failure to anybody: no node is down for it, and no task replaced.

import { describe, expect, test } from '@jest/globals';
import { sample } from '../support/tier.ts';
import { Calm } from './calm.ts';
import type { SimHost } from './world/daemon.ts';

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
