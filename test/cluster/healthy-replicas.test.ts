// No replica of a healthy swarm is ever taken for stalled. The tests build on each other.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { stalledAfterMs } from '../../domain/managers/membership/stalls.ts';
import { type Hosts, startHosts } from '../support/hosts.ts';
import { join, Load, swarmOfManagers, untilManagers } from '../support/swarm-hosts.ts';
import { powerOn } from '../support/volumes.ts';

/** Long enough for the leader to confirm a stall. */
const watchMs = stalledAfterMs + 20_000;
let hosts: Hosts;

/** Watches the node list, which shows a stall before any alert is sent, and the problems that alerts are made of. */
async function expectNoStall(during: () => Promise<unknown>): Promise<void> {
  const { daemon } = hosts.host(1);
  const seen = new Set<string>();
  const done = during().then(() => true);
  do {
    expect((await daemon.api('GET', '/nodes')).text).not.toContain('stalled');
    const { text } = await daemon.api('GET', '/metrics');
    for (const count of text.match(/(?<=kind="replica-stalled"\} )\d+/) ?? []) seen.add(count);
  } while (!(await Promise.race([done, sleep(1_000, false)])));
  expect([...seen]).toEqual(['0']);
  for (const host of hosts.all) expect(host.daemon.log()).not.toContain('log_store_failed');
}

beforeAll(async () => {
  hosts = await startHosts(4);
  await hosts.startDaemons();
  await swarmOfManagers(hosts.all.slice(0, 3));
}, 300_000);
afterAll(() => hosts?.down());

test('while it is busy, adds a manager, and waits for the slow reboot of another', async () => {
  const load = new Load(() => [hosts.host(1)], 200);
  try {
    await expectNoStall(async () => {
      await join(hosts.host(4), hosts.host(1), 'manager');
      await untilManagers(hosts.all);
      await hosts.host(3).powerOff();
      await sleep(watchMs);
      await powerOn(hosts, hosts.host(3));
    });
  } finally {
    await load.stop();
  }
  expect(load.acked.length).toBeGreaterThan(64);
}, 400_000);

test('while it is idle', () => expectNoStall(() => sleep(watchMs)), 200_000);
