// The leader and a worker lose power together. test/sim/deadlines.test.ts has the exact deadline.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { searchMsMax } from '../../domain/orchestration/sessions/leader-search.ts';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, swarmOfManagers, untilManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
beforeAll(async () => {
  hosts = await startHosts(5);
  await hosts.startDaemons();
});
afterAll(() => hosts?.down());

test('a healthy cluster logs no errors; then the lost worker is down without the long search, and the other stays ready', async () => {
  const managers = hosts.all.slice(0, 3);
  await swarmOfManagers(managers);
  for (const worker of hosts.all.slice(3)) await join(worker, hosts.host(1), 'worker');
  const leader = await untilManagers(managers);
  expect(hosts.loggedErrors()).toEqual([]);

  const other = managers.find((host) => host !== leader) as Host;
  const states = async (): Promise<string> =>
    (await other.docker('node', 'inspect', '--format={{.Status.State}}', 'h4', 'h5')).stdout;
  await Promise.all([leader.powerOff(), hosts.host(4).powerOff()]);
  const began = performance.now();
  await until(async () => (await states()).startsWith('down'), 15_000, 'the worker to be down');
  expect(performance.now() - began).toBeLessThan(searchMsMax(0));
  expect(await states()).toBe('down\nready\n');
});
