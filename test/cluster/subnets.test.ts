// Networks with several subnets, as containers on two hosts see them.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { inside, untilAnswered } from '../support/network-hosts.ts';
import { page } from '../support/page.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';
import { forcedIpv6, withoutForcedIpv6 } from '../support/tier.ts';

let hosts: Hosts;
let one: Host;
let two: Host;

const docker = (line: string): Promise<string> => one.mustDocker(...line.split(' '));
const create = (line: string): Promise<string> =>
  docker(`service create --quiet --no-resolve-image ${line}`);

/** Addresses by which a name is known in a container of the service on that host. */
async function addressesOf(host: Host, service: string, name: string): Promise<readonly string[]> {
  const text = await inside(host, service, 'nslookup', name);
  return Array.from(text.matchAll(/^Address.*?([\da-f.:]+)$/gm), ([, address = '']) => address)
    .slice(1)
    .toSorted();
}

beforeAll(async () => {
  hosts = await startHosts(2);
  [one, two] = hosts.all as [Host, Host];
  await hosts.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers([one]);
  await join(two, one, 'worker');
});
afterAll(() => hosts?.down());

test('tasks reach each other across the subnets of a network', async () => {
  // room for a virtual address and one task in the first one
  const first = '--subnet 10.61.0.0/24 --ip-range 10.61.0.4/31';
  const second = '--subnet 10.62.0.0/24 --gateway 10.62.0.9';
  await docker(`network create --driver overlay --attachable ${second} ${first} open`);
  const format = '{{range .IPAM.Config}}{{.Subnet}} {{.Gateway}} {{end}}';
  const config = await one.mustDocker('network', 'inspect', '--format', format, 'open');
  expect(withoutForcedIpv6(config.split(' ')).join(' ')).toBe(
    '10.61.0.0/24 10.61.0.1 10.62.0.0/24 10.62.0.9',
  );
  await create(`--name on-open --replicas 4 --network open ${WEB_1}`);
  for (const host of hosts.all) await untilAnswered(host, 'on-open', 'http://on-open/', 4);
  expect(withoutForcedIpv6(await addressesOf(two, 'on-open', 'tasks.on-open'))).toEqual([
    '10.61.0.5',
    // an IPv6 gateway takes the first address of both families
    ...(forcedIpv6 ? [2, 3, 4] : [1, 2, 3]).map((n) => `10.62.0.${n}`),
  ]);
});

test('a container gets an address of any subnet, and is found there', async () => {
  const run = 'run --detach --name own --network open --ip 10.62.0.77';
  await two.mustDocker(...run.split(' '), WEB_1);
  await untilReached('on-open', 'http://own/');
  await two.mustDocker('network', 'disconnect', 'open', 'own');
  await two.mustDocker('network', 'connect', '--ip', '10.62.0.78', 'open', 'own');
  expect(await two.mustDocker('exec', 'own', ...page('http://on-open/'))).toContain('natswarm-web');
  await two.mustDocker('rm', '--force', 'own');
});

/** From the first host. */
const untilReached = (from: string, url: string): Promise<void> => {
  const isReached = async (): Promise<boolean> =>
    (await inside(one, from, ...page(url)).catch(String)).includes('natswarm-web');
  return until(isReached, 20_000, `${url} to answer ${from}`);
};

test.each([
  ['dual', ''],
  ['sealed', ' --opt encrypted'],
])('on the network %s, tasks reach each other by IPv6, too', async (name, options) => {
  const subnet = `fd00:${name.length}::`;
  const flags = `--driver overlay --attachable --ipv6 --subnet ${subnet}/64${options}`;
  await docker(`network create ${flags} ${name}`);
  await create(`--name on-${name} --mode global --network ${name} ${WEB_1}`);
  const known = await Promise.all(
    ['', 'tasks.'].map((prefix) => addressesOf(two, `on-${name}`, `${prefix}on-${name}`)),
  );
  expect(known.flat().filter((address) => address.includes(':'))).toEqual(
    [2, 3, 4].map((n) => `${subnet}${n}`),
  );
  for (const host of hosts.all) await untilAnswered(host, `on-${name}`, `http://[${subnet}2]/`, 2);
});

test('a container gets the IPv6 address that its user wants', async () => {
  const run = 'run --detach --name six --network dual --ip6 fd00:4::77';
  await two.mustDocker(...run.split(' '), WEB_1);
  await untilReached('on-dual', 'http://[fd00:4::77]/');
  await two.mustDocker('rm', '--force', 'six');
});

test('networks stay apart, and their containers reach the outside', async () => {
  for (const address of ['10.61.0.5', '10.62.0.1', '[fd00:6::3]'])
    await expect(inside(one, 'on-dual', ...page(`http://${address}/`, 2))).rejects.toThrow();
  const outside = ['ip', 'addr', 'add', 'fd00:77::fe/64', 'dev', 'fab0', 'nodad'];
  expect(await hosts.outside(outside)).toMatchObject({ code: 0 });
  for (const [i, host] of hosts.all.entries()) {
    const own = ['ip', 'addr', 'add', `fd00:77::${i + 1}/64`, 'dev', 'eth0', 'nodad'];
    expect(await host.net(own)).toMatchObject({ code: 0 });
    await inside(host, 'on-dual', 'ping', '-c', '1', '-W', '5', 'fd00:77::fe');
    await inside(host, 'on-open', 'ping', '-c', '1', '-W', '5', hosts.gateway);
  }
});

test('the subnets of a network with IPv6 reach each other in both families', async () => {
  const first = '--subnet 10.63.0.0/24 --ip-range 10.63.0.4/31 --subnet fd00:63::/64';
  await docker(`network create --driver overlay ${first} --subnet 10.64.0.0/24 both`);
  await create(`--name on-both --replicas 4 --network both ${WEB_1}`);
  const known = await addressesOf(two, 'on-both', 'tasks.on-both');
  const ofIpv6 = known.filter((address) => address.includes(':'));
  expect([known.length, ofIpv6.length]).toEqual([8, 4]);
  expect(ofIpv6.filter((address) => address.startsWith('fd00:63::'))).toEqual(['fd00:63::5']);
  for (const host of hosts.all) {
    for (const address of ofIpv6)
      expect(await inside(host, 'on-both', ...page(`http://[${address}]/`))).toContain('asked by');
    await untilAnswered(host, 'on-both', 'http://[fd00:63::4]/', 4);
    await untilAnswered(host, 'on-both', 'http://on-both/', 4);
  }
});

test('ports are published through an ingress network with several subnets', async () => {
  expect(await one.daemon.api('DELETE', '/networks/ingress')).toMatchObject({ status: 204 });
  // room for the nodes and one task in the first one
  const subnets = '--subnet 10.65.0.0/29 --subnet 10.66.0.0/24';
  await docker(`network create --driver overlay --ingress --ipv6 ${subnets} door`);
  await create(`--name wide --update-monitor 1s --replicas 6 --publish 8081:80 ${WEB_1}`);
  const tasks = (await docker('service ps --quiet wide')).split('\n');
  const format = '{{range .NetworksAttachments}}{{.Addresses}}{{end}}';
  const addresses = await one.mustDocker('inspect', '--format', format, ...tasks);
  expect(addresses).toContain('10.65.0.');
  expect(addresses).toContain('10.66.0.');
  for (const [i, host] of hosts.all.entries()) {
    const answers = new Map<string, Set<string>>();
    for (const to of [host.ip, `[fd00:77::${i + 1}]`]) {
      const found = new Set<string>();
      answers.set(to, found);
      const isAnswered = async (): Promise<boolean> => {
        const ask = ['curl', '-sS', '--max-time', '5', `http://${to}:8081/`];
        const { stdout } = await hosts.outside(ask);
        if (stdout !== '') found.add(stdout);
        return found.size === 6;
      };
      await until(isAnswered, 20_000, `six tasks to answer at ${to}`);
    }
    for (const text of answers.get(host.ip) ?? [])
      expect(text).toContain(`asked by ${hosts.gateway}`);
    const { stdout } = await host.exec(['curl', '-sS', 'http://127.0.0.1:8081/']);
    expect(stdout).toContain('natswarm-web');
  }
  await docker('service rm wide');
  expect(await one.daemon.api('DELETE', '/networks/door')).toMatchObject({ status: 204 });
  await docker('network create --driver overlay --ingress ingress');
});

test('with an ingress network that has IPv6, published ports answer at the hosts’ addresses', async () => {
  // the CLI asks a question
  expect(await one.daemon.api('DELETE', '/networks/ingress')).toMatchObject({ status: 204 });
  await docker('network create --driver overlay --ingress --ipv6 ingress');
  await create(`--name shop --detach --publish 8080:80 ${WEB_1}`);
  for (const i of hosts.all.keys()) {
    const ask = ['curl', '-sS', '--max-time', '5', `http://[fd00:77::${i + 1}]:8080/`];
    const answers = async (): Promise<boolean> =>
      (await hosts.outside(ask)).stdout.includes('natswarm-web');
    await until(answers, 20_000, `host ${i + 1} to answer`);
  }
});

test('a service that sleeps answers by IPv6, too', async () => {
  const where = '--detach --replicas 0 --network dual --publish 8081:80';
  await create(`--name nap ${where} --label natswarm.scale.min=0 ${WEB_1}`);
  let address: string | undefined;
  const isKnown = async (): Promise<boolean> => {
    const known = await addressesOf(two, 'on-dual', 'nap').catch(() => []);
    address = known.find((one) => one.includes(':'));
    return address !== undefined;
  };
  await until(isKnown, 20_000, 'its name');
  expect(await inside(two, 'on-dual', ...page(`http://[${address}]/`))).toContain('natswarm-web');
  await docker('service scale --detach nap=0');
  await until(async () => (await docker('service ps --quiet nap')) === '', 20_000, 'sleep');
  const ask = ['curl', '-sS', '--max-time', '10', 'http://[fd00:77::2]:8081/'];
  expect((await hosts.outside(ask)).stdout).toContain('natswarm-web');
});
