// Overlay networks with IPv6 beside the routing mesh, beside each other, and in a tunnel over a small MTU. The tests build on each other.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { run, until, WEB_1 } from '../support/engine.ts';
import { HostVersions } from '../support/host-versions.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { createOn, untilState } from '../support/images.ts';
import { fetchFrom, inside, on, setUplinkMtu, untilPage } from '../support/network-hosts.ts';
import { page } from '../support/page.ts';
import { containerOf, enterNetworkOf, join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let versions: HostVersions;
let [one, two, late] = [] as unknown as [Host, Host, Host];

const docker = (line: string): Promise<string> => one.mustDocker(...line.split(' '));

const setMtus = (some: readonly Host[], mtu: number): Promise<unknown> =>
  Promise.all(some.map((host) => setUplinkMtu(host, mtu)));

async function start(host: Host, service: string, flags: string): Promise<void> {
  await createOn(one, host, service, ...flags.split(' '), WEB_1);
  await untilState(one, service, /^Running/);
}

async function addressOf(
  host: Host,
  service: string,
  network: string,
  field = 'GlobalIPv6Address',
): Promise<string> {
  const format = `--format={{.NetworkSettings.Networks.${network}.${field}}}`;
  return host.engine.mustDocker('inspect', format, await containerOf(host, service));
}

/** Waits until a task has downloaded 2 MB from another one by IPv6, and has exchanged datagrams that need fragments. */
async function expectIpv6(
  [from, client]: [Host, string],
  [to, server]: [Host, string],
  network = 'six',
): Promise<void> {
  const address = await addressOf(to, server, network);
  const script = `ping -6 -c1 -W2 -s3000 ${address} >&2 && ${page(`http://[${address}]/bin`).join(' ')} | cmp - /bin/busybox`;
  await inside(to, server, 'cp', '/bin/busybox', '/www/bin');
  const passes = (): Promise<boolean> =>
    inside(from, client, 'sh', '-c', script).then(
      () => true,
      () => false,
    );
  await until(passes, 15_000, `IPv6 from ${client} to ${server}`);
}

beforeAll(async () => {
  hosts = await startHosts(3);
  [one, two, late] = hosts.all as [Host, Host, Host];
  versions = new HostVersions('4c47de7e', hosts.dir);
  const released = [one, two].map((host) => versions.startReleased(host));
  await Promise.all([hosts.loadImage(), late.startDaemon(), ...released]);
  await swarmOfManagers([one]);
  await join(two, one, 'worker');
  for (const name of ['six', 'other'])
    await docker(`network create --driver=overlay --ipv6 ${name}`);
});
afterAll(() => hosts?.down());

test('an upgrade from 0.5.0 mends the published port of a running task on an IPv6 network', async () => {
  await start(two, 'old', '--network=six --publish=8079:80');
  await untilPage(hosts, two, 8079, /natswarm-web/);
  const container = await containerOf(two, 'old');
  for (const host of [one, two]) await versions.upgrade(host);
  await untilPage(hosts, one, 8079, /natswarm-web/);
  expect(await containerOf(two, 'old')).toBe(container);
});

test('the ports of a task on an IPv6 network answer through every node, also with strict reverse-path filters', async () => {
  const ports =
    '--publish=8080:80 --publish=5353:53/udp --publish=mode=host,published=8081,target=81';
  await start(two, 'web', `--network=six ${ports} --sysctl=net.ipv4.conf.all.rp_filter=1`);
  for (const host of [one, two]) {
    await untilPage(hosts, host, 8080, /natswarm-web/);
    expect(await fetchFrom(hosts, host, 8080)).toContain(`asked by ${hosts.gateway}`);
  }
  await inside(two, 'web', 'httpd', '-p', '81', '-h', '/www');
  expect(await fetchFrom(hosts, two, 8081)).toContain('natswarm-web');

  // a UDP socket on all addresses takes the source of its reply from the route
  const socket = "const s = require('dgram').createSocket('udp4')";
  const server = `${socket}; s.bind(53).on('message', (m, r) => s.send(m, r.port, r.address, () => s.close()))`;
  const served = run([...(await enterNetworkOf(two, 'web')), process.execPath, '-e', server]);
  const client = `${socket}; s.connect(5353, '${one.ip}', () => setInterval(() => s.send('echo'), 200));
    s.on('error', () => {}).on('message', (m) => { console.log(String(m)); process.exit() })`;
  expect(
    await hosts.outside([process.execPath, '-e', client], { timeoutMs: 20_000 }),
  ).toMatchObject({ stdout: 'echo\n' });
  await served;
});

test('networks are isolated in both families without the isolation chains of the engine', async () => {
  await start(two, 'stranger', '--network=other');
  await start(two, 'inner', '--network=six');
  // Engine 29 has no such chains, and the rule below stands in for a fault in natswarm's routing marks
  await on(
    two,
    `for tables in iptables ip6tables; do $tables -F DOCKER-ISOLATION-STAGE-2 || true; done
    ip rule add priority 500 table $(ip -json rule | grep -o '"table":"[0-9]*"' | head -1 | tr -cd 0-9)`,
  );
  for (const address of [
    `[${await addressOf(two, 'inner', 'six')}]`,
    await addressOf(two, 'inner', 'six', 'IPAddress'),
  ]) {
    const request = page(`http://${address}/`, 3);
    expect(await inside(two, 'web', ...request)).toContain('natswarm-web');
    await expect(inside(two, 'stranger', ...request)).rejects.toThrow('docker exec');
  }
  await on(two, 'ip rule del priority 500 || true');
});

test('a bridge that was set down gets its IPv6 address again', async () => {
  await start(one, 'client', '--network=six');
  const bridge = `ns-${(await docker('network inspect --format={{.Id}} six')).slice(0, 12)}`;
  await on(one, `ip link set ${bridge} down`);
  const isServed = (): Promise<boolean> =>
    inside(
      one,
      'client',
      'sh',
      '-c',
      `wget -qO- "http://[$(nslookup -type=AAAA inner | awk '/^Address: .*:.*:/ { print $2 }')]/"`,
    ).then(
      () => true,
      () => false,
    );
  await until(isServed, 15_000, 'the virtual IPv6 address to answer');
});

test('encryption keeps IPv6 working on uplinks that are too small for its packets', async () => {
  await setMtus([one, two], 1_400);
  expect(await one.daemon.natswarm({}, 'swarm', 'encrypt')).toMatchObject({ code: 0 });
  await expectIpv6([one, 'client'], [two, 'inner']);
});

test('a node with such an uplink that joins later carries IPv6 and published ports', async () => {
  await setUplinkMtu(late, 1_400);
  await join(late, one, 'worker');
  await start(late, 'far', '--network=six');
  await expectIpv6([one, 'client'], [late, 'far']);
  await expectIpv6([late, 'far'], [one, 'client']);
  await untilPage(hosts, late, 8080, /natswarm-web/);
});

test('tasks keep IPv6 when the uplink shrinks later, and when encryption is turned off', async () => {
  await setMtus(hosts.all, 1_300);
  const isResized = async (): Promise<boolean> =>
    (await inside(two, 'inner', 'cat', '/sys/class/net/eth0/mtu')) === '1280';
  await until(
    async () => (await on(two, 'cat /sys/class/net/nsw0/mtu')) === '1220' && isResized(),
    15_000,
    'the new MTU',
  );
  await expectIpv6([one, 'client'], [two, 'inner']);
  await setMtus(hosts.all, 1_400);
  expect(await one.daemon.natswarm({}, 'swarm', 'encrypt', '--off')).toMatchObject({ code: 0 });
  await expectIpv6([two, 'inner'], [late, 'far']);
});

test('a new IPv6 network works without encryption on uplinks of 1280 bytes, as in a VPN', async () => {
  await setMtus(hosts.all, 1_280);
  await docker('network create --driver=overlay --ipv6 narrow');
  await start(one, 'near', '--network=narrow');
  await start(two, 'distant', '--network=narrow');
  await expectIpv6([one, 'near'], [two, 'distant'], 'narrow');
});
