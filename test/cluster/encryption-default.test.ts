// A swarm that only the docker CLI has created, judged by the packets between its hosts. The tests build on each other.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { markersDuring } from '../support/capture.ts';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { createOn, untilState } from '../support/images.ts';
import { breakWg, inside, on, repairWg, untilPage } from '../support/network-hosts.ts';
import { join, said } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let [one, two, three] = [] as unknown as [Host, Host, Host];

beforeAll(async () => {
  hosts = await startHosts(3);
  [one, two, three] = hosts.all as [Host, Host, Host];
  await on(one, breakWg);
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
});
afterAll(() => hosts?.down());

const docker = (line: string): Promise<string> => one.mustDocker(...line.split(' '));
const encrypt = async (...flags: readonly string[]): Promise<string> =>
  said(await one.daemon.natswarm({}, 'swarm', 'encrypt', ...flags));

async function run(host: Host, name: string, ...flags: readonly string[]): Promise<void> {
  await createOn(one, host, name, ...flags, WEB_1);
  await untilState(one, name, /^Running/);
}

/** Requests a page of the service from the task on h1, and returns the markers that a tap has read. */
function readable(service: string): Promise<readonly string[]> {
  const ask = `timeout 2 wget -qO- ${service}/?MARKER-request- || true`;
  const responds = async (): Promise<boolean> =>
    (await inside(one, 'app', 'sh', '-c', ask)).includes('version 1');
  const addresses = hosts.all.map(({ ip }) => ip);
  return markersDuring(hosts.fabric, addresses, () => until(responds, 10_000, service));
}

test('a single node without WireGuard runs tasks on overlay networks, and publishes ports', async () => {
  await docker(`swarm init --advertise-addr=${one.ip}`);
  await docker('network create --driver=overlay back');
  await run(one, 'app', '--network=back');
  await run(one, 'front', '--publish=8080:80');
  await untilPage(hosts, one, 8080, /version 1/);
  expect(await inside(one, 'app', 'cat', '/sys/class/net/eth0/mtu')).toBe('1370');
  expect(await one.doctor()).toMatchObject({ code: 0 });
});

test('it refuses a second node with both remedies, and admits it once WireGuard works', async () => {
  const token = await docker('swarm join-token --quiet worker');
  const attempt = () => two.docker('swarm', 'join', `--token=${token}`, `${one.ip}:2377`);
  expect(said(await attempt())).toMatch(/h1 has no WireGuard.*wireguard-tools.*encrypt --off/);
  await on(one, repairWg);
  await until(async () => (await attempt()).code === 0, 40_000, 'the join to succeed');
});

test('after plain init and join, no packet between the hosts is readable', async () => {
  await run(two, 'web', '--network=back');
  expect(await readable('web')).toEqual([]);
  await untilPage(hosts, two, 8080, /version 1/);
});

test('the ingress network is removed and replaced, and a node that joins meanwhile encrypts too', async () => {
  await docker('service rm front');
  const removal = await one.daemon.dockerWith({ input: 'y\n' }, 'network', 'rm', 'ingress');
  expect(removal).toMatchObject({ code: 0 });
  await join(three, one, 'worker');
  await run(three, 'late', '--network=back');
  expect(await readable('late')).toEqual([]);
  expect(await encrypt()).toContain('All overlay traffic is encrypted on 3 nodes');
  await docker('network create --driver=overlay --ingress --subnet=10.11.0.0/16 door');
  await run(two, 'front', '--publish=8080:80');
  for (const host of hosts.all) await untilPage(hosts, host, 8080, /version 1/);
  expect(await readable('web')).toEqual([]);
  expect(hosts.loggedErrors()).toEqual([]);
});

test('after --off, packets are readable', async () => {
  expect(await encrypt('--off')).toContain('Encryption is off on 3 nodes');
  expect(await readable('web')).toEqual(['request']);
});

test('the last node closes its tunnel, so that removed nodes are no longer its peers', async () => {
  expect(await encrypt()).toContain('All overlay traffic is encrypted');
  await docker('node rm --force h2 h3');
  const hasPeers = async (): Promise<boolean> => (await on(one, 'wg show all peers')) !== '';
  await until(async () => !(await hasPeers()), 10_000, 'the tunnel to lose its peers');
  expect(await inside(one, 'app', 'wget', '-qO-', 'app')).toContain('version 1');
});
