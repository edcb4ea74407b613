// The only manager's host loses its power: containers elsewhere know nothing of it. `npm run soak -- reboot` does it twenty times.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import { LoneManager } from '../support/reboots.ts';

let swarm: LoneManager;
beforeAll(async () => {
  swarm = await LoneManager.start();
});
afterAll(() => swarm.hosts.down());

test.each([
  [3_000, false],
  [20_000, true],
])(
  'no container of a worker ends when it is off for %i ms, machine busy: %s',
  async (offMs, isBusy) => {
    expect(await swarm.reboot({ offMs, isBusy })).toEqual({ ended: [], made: [], down: [] });
  },
);

test('no container of a worker ends when the network of the manager works 8 s after the manager only', async () => {
  const late = { offMs: 3_000, isBusy: false, networkLateMs: 8_000 };
  expect(await swarm.reboot(late)).toEqual({ ended: [], made: [], down: [] });
});

test('without an outage grace period, a worker whose daemon is stopped for 11 s keeps its containers; one whose daemon is killed for as long does not', async () => {
  const { manager, hosts } = swarm;
  const worker = hosts.host(2);
  const before = await swarm.containers();
  const down = async (): Promise<boolean> =>
    (await manager.mustDocker('node', 'ls', '--filter=name=h2', '--format={{.Status}}')) === 'Down';
  await worker.stopDaemon();
  await until(down, 10_000, 'the worker to be missed');
  await sleep(11_000);
  expect(await swarm.containers()).toEqual(before);
  await worker.startDaemon();
  await until(async () => !(await down()), 10_000, 'the worker to be back');
  expect(await swarm.containers()).toEqual(before);

  await worker.killDaemon();
  const isReplaced = async (): Promise<boolean> =>
    [...(await swarm.containers())].some((id) => !before.has(id));
  await until(isReplaced, 10_000, 'its containers to be replaced');
  await worker.startDaemon();
});
