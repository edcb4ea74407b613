// Hosts beside servers whose addresses the cluster's networks have, too: behind a router, so that no route of a host names them.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { fetchFrom, inside, untilAnswered, untilPage } from '../support/network-hosts.ts';
import { page } from '../support/page.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let one: Host;
let two: Host;

const docker = (...args: readonly string[]): Promise<string> => one.mustDocker(...args);
const create = (name: string, ...args: readonly string[]): Promise<string> =>
  docker('service', 'create', '--quiet', '--no-resolve-image', '--name', name, ...args);

/** Of the first network, as its first tasks have them. */
const others = [2, 3, 4, 5, 6, 50, 255].map((n) => `10.0.1.${n}`);
/** Ends when it is told to, or with the test's process. */
const server = `
  const parent = process.ppid;
  setInterval(() => process.ppid === parent || process.exit(), 1000);
  require('http').createServer((q, r) => q.url === '/end' ? process.exit() : r.end('company')).listen(81);
`;
let serverEnded: Promise<unknown>;

/** What programs of a host get from a URL. */
async function fetchOn(host: Host, url: string): Promise<string> {
  const { stdout, stderr } = await host.exec(['curl', '-sS', '--max-time', '5', url]);
  return stdout.trim() || stderr.trim();
}
async function reached(host: Host): Promise<readonly string[]> {
  const all = await Promise.all(
    others.map(async (address) => [address, await fetchOn(host, `http://${address}:81/`)] as const),
  );
  return all.flatMap(([address, answer]) => (answer === 'company' ? [address] : []));
}

beforeAll(async () => {
  hosts = await startHosts(2);
  [one, two] = hosts.all as [Host, Host];
  for (const address of others)
    await hosts.outside(['ip', 'address', 'add', `${address}/32`, 'dev', 'lo']);
  serverEnded = hosts.outside([process.execPath, '-e', server], { timeoutMs: 1_800_000 });
  await hosts.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers([one]);
  await join(two, one, 'worker');
  for (const host of hosts.all)
    await until(async () => (await reached(host)).length === others.length, 10_000, 'the servers');
});
afterAll(async () => {
  await hosts.outside(['curl', '-s', `http://${others[0]}:81/end`]);
  await serverEnded;
  await hosts.down();
});

test('hosts and containers of other networks reach servers that have addresses of a network', async () => {
  await docker('network', 'create', '--driver', 'overlay', '--attachable', 'first');
  await docker('network', 'create', '--driver', 'overlay', 'second');
  expect(
    await docker('network', 'inspect', '--format', '{{json .IPAM.Config}}', 'first'),
  ).toContain('10.0.1.0/24');
  await Promise.all([
    create('web', '--network', 'first', '--mode', 'global', '--publish', '8080:80', WEB_1),
    create('app', '--network', 'second', '--mode', 'global', WEB_1),
  ]);
  for (const host of hosts.all) {
    await untilAnswered(host, 'web', 'http://web/', 2);
    expect(await reached(host)).toEqual(others);
    for (const address of others)
      expect(await inside(host, 'app', ...page(`http://${address}:81/`))).toBe('company');
  }
});

test('published ports answer the hosts themselves, and clients that have such an address', async () => {
  const hostPort = 'mode=host,target=80,published=8090';
  await create('near', '--network', 'first', '--mode', 'global', '--publish', hostPort, WEB_1);
  for (const host of hosts.all)
    for (const port of [8080, 8090]) {
      await untilPage(hosts, host, port, /natswarm-web/);
      for (const own of ['127.0.0.1', '[::1]', host.ip]) {
        if (own === '[::1]' && port === 8080) continue; // the mesh is of IPv4
        expect([own, port, await fetchOn(host, `http://${own}:${port}/`)]).toEqual([
          own,
          port,
          expect.stringContaining('natswarm-web'),
        ]);
      }
      for (const from of others.slice(0, 6)) {
        const how = ['curl', '-sS', '--max-time', '5', '--interface', from];
        const { stdout } = await hosts.outside([...how, `http://${host.ip}:${port}/`]);
        expect([from, port, stdout]).toEqual([from, port, expect.stringContaining('natswarm-web')]);
      }
    }
  expect(await fetchFrom(hosts, two, 8080)).toContain(`asked by ${hosts.gateway}`);
});

test('a route that the engine has made is taken away, and connections of containers go on', async () => {
  const bridge = (await two.exec(['ip', '-brief', 'address'])).stdout
    .split('\n')
    .find((line) => line.includes(' 10.0.1.1/32'))
    ?.split(' ')[0] as string;
  await two.exec(['ip', 'address', 'add', '10.0.1.1/24', 'dev', bridge]);
  expect((await two.exec(['ip', 'route'])).stdout).toContain('10.0.1.0/24');
  await until(async () => (await reached(two)).length === others.length, 20_000, 'the servers');
  await untilAnswered(two, 'web', 'http://web/', 2);
});

test('containers have their way out and their ports again after all rules were removed', async () => {
  await two.exec(['nft', 'flush', 'ruleset']);
  const isWhole = async (): Promise<boolean> => {
    const { stdout } = await two.exec(['iptables', '-t', 'nat', '-S']);
    return stdout.includes('--dport 8090 -j DNAT') && stdout.includes('MASQUERADE');
  };
  await until(isWhole, 20_000, 'the engine’s rules to come back');
  await untilAnswered(two, 'web', 'http://web/', 2);
  expect(await inside(two, 'app', ...page(`http://${hosts.gateway}:81/`))).toBe('company');
  for (const port of [8080, 8090]) await untilPage(hosts, two, port, /natswarm-web/);
  await two.engine.mustDocker('network', 'create', 'another');
});

test('containers that run send smaller packets when the card takes no large ones any more', async () => {
  for (const host of hosts.all) await host.exec(['ip', 'link', 'set', 'eth0', 'mtu', '1400']);
  const mtus = async (host: Host): Promise<string> =>
    inside(host, 'app', 'cat', '/sys/class/net/eth0/mtu');
  for (const host of hosts.all)
    await until(async () => (await mtus(host)) === '1270', 20_000, `the MTU on ${host.name}`);
  await untilAnswered(two, 'web', 'http://web/', 2);
});

test('strict reverse path filters, a VPN that takes all, and no default route change nothing', async () => {
  const works = async (host: Host): Promise<void> => {
    await untilAnswered(host, 'web', 'http://web/', 2);
    expect(await inside(host, 'app', ...page(`http://${hosts.gateway}:81/`))).toBe('company');
    await untilPage(hosts, host, 8080, /natswarm-web/);
    expect(await fetchOn(host, 'http://127.0.0.1:8080/')).toContain('natswarm-web');
  };
  const change = async (text: string): Promise<void> => {
    expect((await two.exec(['bash', '--norc', '-c', text])).stderr).toBe('');
  };
  await change('echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter');
  await works(two);
  // as wg-quick does; its own packets are those to the other hosts
  const subnet = `${hosts.gateway.slice(0, hosts.gateway.lastIndexOf('.'))}.0/24`;
  await change(`ip link add vpn type bridge; ip link set vpn up; ip route add default dev vpn table 51820;
    ip rule add not fwmark 0xca6c table 51820; ip rule add table main suppress_prefixlength 0`);
  const isInFront = async (): Promise<boolean> => {
    const { stdout } = await two.exec(['ip', 'rule']);
    return stdout.split('\n')[1]?.includes('fwmark 0x1000/0x1000') === true;
  };
  await until(isInFront, 20_000, 'natswarm’s rule to be before those of the VPN');
  await untilAnswered(two, 'web', 'http://web/', 2);
  expect(await fetchOn(two, 'http://127.0.0.1:8080/')).toContain('natswarm-web');
  await change(
    'ip link del vpn; ip rule del not fwmark 0xca6c table 51820; ip rule del table main suppress_prefixlength 0',
  );
  await change(`ip route del default; ip route replace ${subnet} dev eth0`);
  await works(two);
});
