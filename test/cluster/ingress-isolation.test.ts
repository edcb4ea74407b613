// Services that share only the ingress network reach each other's openly published ports, and no others.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BASH, run, until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { inside, on, untilPage } from '../support/network-hosts.ts';
import { page } from '../support/page.ts';
import { enterNetworkOf, join } from '../support/swarm-hosts.ts';
import { withoutForcedIpv6 } from '../support/tier.ts';

let hosts: Hosts;
let one: Host;
let two: Host;

const docker = (line: string, ...more: readonly string[]): Promise<string> =>
  one.mustDocker(...line.split(' '), ...more);

/** The addresses of a service's container, without those of the loopback device. */
async function addressesOf(host: Host, service: string): Promise<readonly string[]> {
  const text = await inside(host, service, 'ip', '-o', 'addr');
  return Array.from(text.matchAll(/ eth\d\s+inet6? ([^/]+)/g), ([, address = '']) => address);
}

/** The addresses of `victim` at which a container connects to a port. */
async function reached(host: Host, from: string, port: number): Promise<readonly string[]> {
  const enter = await enterNetworkOf(host, from);
  const device = /dev (\w+)/.exec(await inside(host, from, 'ip', 'route', 'show', 'default'))?.[1];
  const tries = (await addressesOf(one, 'victim')).map(async (address) => {
    const zone = address.startsWith('fe80') ? `%25${device}` : '';
    const url = `http://${address.includes(':') ? `[${address}${zone}]` : address}:${port}/`;
    return (await run([...enter, 'curl', '-sg', '--max-time', '3', url])).code === 0
      ? [address]
      : [];
  });
  return (await Promise.all(tries))
    .flat()
    .filter((address) => !address.startsWith('fe80') || host === one)
    .sort();
}

beforeAll(async () => {
  hosts = await startHosts(2);
  [one, two] = hosts.all as [Host, Host];
  await hosts.loadImage();
  await hosts.startDaemons();
  await docker(`swarm init --advertise-addr ${one.ip}`);
  await join(two, one, 'worker');
  expect(await one.daemon.api('DELETE', '/networks/ingress')).toMatchObject({ status: 204 });
  await docker(
    'network create -d overlay --ingress --ipv6 --subnet 10.8.0.0/24 --subnet fd00:8::/64 ingress',
  );
  await docker('network create -d overlay --subnet 10.8.1.0/24 shop');
  await docker('network create -d overlay blog');
  const create = 'service create --quiet --no-resolve-image --name';
  const bindings = `8090=127.0.0.1,8091=127.0.0.1,8092=${two.ip},8093=eth0`;
  const bound = `-p 8090:80 -p 8091:91 -p 8092:92 -p 8093:93 --label natswarm.publish.bind-ports=${bindings}`;
  const ports = `--publish 8080:80 --publish mode=host,published=8082,target=82 ${bound}`;
  await Promise.all([
    docker(`${create} victim --network shop ${ports} --constraint node.role==manager ${WEB_1}`),
    docker(`${create} stranger --network blog --publish 8081:80 --mode global ${WEB_1}`),
    docker(`${create} friend --network shop --publish 8083:80 --mode global ${WEB_1}`),
  ]);
  await inside(
    one,
    'victim',
    'sh',
    '-c',
    'echo secret > /tmp/index.html; for p in 82 91 92 93 5432; do httpd -p $p -h /tmp; done',
  );
});
afterAll(() => hosts?.down());

const onIngress = (address: string): boolean => /^(10\.8\.0\.|fd00:8:)/.test(address);

test.each([0, 1])(
  'a task on host %i reaches the published port, and not the database',
  async (i) => {
    const host = hosts.all[i] as Host;
    const ofIngress = (await addressesOf(one, 'victim')).filter(onIngress).sort();
    expect(ofIngress).toHaveLength(2);
    await until(async () => (await reached(host, 'stranger', 80)).length === 2, 10_000, 'port 80');
    const [published, database, asFriend] = await Promise.all([
      reached(host, 'stranger', 80),
      reached(host, 'stranger', 5432),
      reached(host, 'friend', 5432),
    ]);
    expect(published).toEqual(ofIngress);
    expect(database).toEqual([]);
    expect(withoutForcedIpv6(asFriend)).toEqual([expect.stringMatching(/^10\.8\.1\./)]);
  },
);

/** The targets of the ports that are bound to 127.0.0.1, to an address and to an interface. */
const boundTargets = [91, 92, 93];

async function expectBoundPortsPrivate(host: Host): Promise<void> {
  expect(await on(host, 'curl -sS --max-time 10 http://127.0.0.1:8091/')).toBe('secret');
  await untilPage(hosts, two, 8092, /secret/);
  await untilPage(hosts, host, 8093, /secret/);
  expect(await inside(two, 'stranger', ...page(`http://${two.ip}:8092/`))).toContain('secret');
  const [asFriend, ...asStranger] = await Promise.all([
    reached(host, 'friend', 91),
    ...boundTargets.map((port) => reached(host, 'stranger', port)),
  ]);
  expect(asStranger).toEqual([[], [], []]);
  expect(withoutForcedIpv6(asFriend)).toEqual([expect.stringMatching(/^10\.8\.1\./)]);
}

test.each([0, 1])(
  'on host %i, a bound port is reached where it is bound and over a common network, but not by other tasks',
  (i) => expectBoundPortsPrivate(hosts.all[i] as Host),
);

test('a port that is bound to an interface is reached over IPv6 through another node', async () => {
  await on(two, 'ip address add fd00:9::2/64 dev eth0 nodad');
  await hosts.outside([...BASH, 'ip address add fd00:9::1/64 dev fab0 nodad']);
  const request = ['curl', '-sg', '--max-time', '10', 'http://[fd00:9::2]:8093/'];
  expect(await hosts.outside(request)).toMatchObject({ stdout: 'secret\n' });
});

test('a neighbour that routes 127.0.0.1 to a node does not reach a port on that address', async () => {
  const script = `echo 1 >/proc/sys/net/ipv4/conf/fab0/route_localnet
    ip route add 127.0.0.1 via ${one.ip} dev fab0
    curl -s --max-time 3 --interface fab0 http://127.0.0.1:8091/`;
  expect(await hosts.outside([...BASH, script])).toMatchObject({ code: 28, stderr: '' });
});

test('datagrams to an unpublished port do not arrive', async () => {
  const received = async (): Promise<number> =>
    Number(/^Udp: \d+ (\d+)/m.exec(await inside(one, 'victim', 'cat', '/proc/net/snmp'))?.[1]);
  const addresses = await addressesOf(one, 'victim');
  const send = async (from: string, prefix: string): Promise<unknown> => {
    const to = addresses.find((address) => address.startsWith(prefix));
    return run([...(await enterNetworkOf(two, from)), 'bash', '-c', `echo x > /dev/udp/${to}/80`]);
  };
  const before = await received();
  await send('stranger', '10.8.0.');
  await send('friend', '10.8.1.');
  await until(async () => (await received()) > before, 5_000, 'the datagram of the friend');
  expect(await received()).toBe(before + 1);
});

test('clients reach ports of the mesh and of host mode, and a port is closed again when it is no longer published', async () => {
  await untilPage(hosts, two, 8080, /natswarm-web/);
  await untilPage(hosts, one, 8082, /secret/);
  await docker('service update --quiet --publish-rm 80 --publish-add 8080:81 victim');
  expect(await inside(one, 'victim', 'wget', '-qO-', 'http://127.0.0.1/')).toContain(
    'natswarm-web',
  );
  expect(await reached(two, 'stranger', 80)).toEqual([]);
});
