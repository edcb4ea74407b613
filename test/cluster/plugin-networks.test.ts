// Networks of a Docker plugin, as containers on two hosts see them.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { reasonText } from '../../domain/model/reason.ts';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { installNetworkDriver } from '../support/network-driver.ts';
import { inside } from '../support/network-hosts.ts';
import { page } from '../support/page.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let one: Host;
let two: Host;

const docker = (line: string): Promise<string> => one.mustDocker(...line.split(' '));

beforeAll(async () => {
  hosts = await startHosts(2, { hasFirewall: false });
  [one, two] = hosts.all as [Host, Host];
  await hosts.loadImage();
  await Promise.all(hosts.all.map((host) => installNetworkDriver(host.engine, 'wires')));
  await hosts.startDaemons();
  await swarmOfManagers([one]);
  await join(two, one, 'worker');
});
afterAll(() => hosts?.down());

/** Addresses of a container, without their lengths. */
async function addressesIn(text: Promise<string>): Promise<readonly string[]> {
  return Array.from((await text).matchAll(/inet ([\d.]+)/g), ([, address = '']) => address);
}
const show = ['ip', '-4', '-o', 'address', 'show'];

test('tasks and containers on all nodes have addresses of one subnet, and reach each other', async () => {
  const flags = '--driver wires --attachable --subnet 10.88.0.0/24 --opt colour=red';
  await docker(`network create ${flags} plugged`);
  const create = 'service create --quiet --detach --no-resolve-image --mode global --name on';
  await docker(`${create} --network plugged ${WEB_1}`);
  const running = (): Promise<string> =>
    docker('service ps --filter desired-state=running --format {{.CurrentState}} on');
  const isRunning = async (): Promise<boolean> =>
    ((await running()).match(/^Running/gm) ?? []).length === 2;
  await until(isRunning, 12_000, 'the tasks to run');
  const format = '{{.Scope}} {{.Driver}} {{json .IPAM.Config}} {{json .Options}}';
  expect(await one.mustDocker('network', 'inspect', '--format', format, 'plugged')).toBe(
    'swarm wires:latest [{"Subnet":"10.88.0.0/24","Gateway":"10.88.0.1"}] {"colour":"red","segment":"77"}',
  );
  const run = 'run --detach --name own --network plugged --ip 10.88.0.77';
  await two.mustDocker(...run.split(' '), WEB_1);
  expect(await addressesIn(two.mustDocker('exec', 'own', ...show))).toContain('10.88.0.77');
  const all = await Promise.all(hosts.all.map((host) => addressesIn(inside(host, 'on', ...show))));
  const ofTasks = all.flat().filter((address) => address.startsWith('10.88.'));
  expect(ofTasks.toSorted()).toEqual(['10.88.0.2', '10.88.0.3']);
  for (const host of hosts.all)
    for (const address of [...ofTasks, '10.88.0.77'])
      expect(await inside(host, 'on', ...page(`http://${address}/`))).toContain('natswarm-web');
});

test('a network stays while it is used, and is then removed everywhere', async () => {
  expect(await one.docker('network', 'rm', 'plugged')).toMatchObject({ code: 1 });
  await docker('service rm on');
  await two.mustDocker('rm', '--force', 'own');
  const isGone = async (host: Host): Promise<boolean> =>
    !(await host.engine.mustDocker('network', 'ls', '--format', '{{.Name}}')).includes('plugged');
  for (const host of hosts.all)
    await until(() => isGone(host), 30_000, `the network to go from ${host.name}`);
  await docker('network rm plugged');
});

test('tasks wait for a plugin that fails, and say why', async () => {
  await docker('network create --driver wires --opt fails=yes broken');
  const create = 'service create --quiet --detach --no-resolve-image --name late --network broken';
  await docker(`${create} ${WEB_1}`);
  const errors = (): Promise<string> => docker('service ps --no-trunc --format {{.Error}} late');
  await until(async () => (await errors()) !== '', 20_000, 'the error');
  expect(await errors()).toContain(
    reasonText({ kind: 'network-not-made', network: 'broken', error: 'no segment is left' }),
  );
});

test('with IPv6, tasks and containers on all nodes reach each other by both of their addresses', async () => {
  const subnets = '--subnet 10.89.0.0/24 --subnet fd89::/64';
  await docker(`network create --driver wires --attachable --opt segment=78 ${subnets} six`);
  const create = 'service create --quiet --no-resolve-image --mode global --name dual';
  await docker(`${create} --network six ${WEB_1}`);
  await two.mustDocker(...'run --detach --network six --ip6 fd89::4d'.split(' '), WEB_1);
  const format = '{{.EnableIPv6}} {{json .IPAM.Config}}';
  expect(await one.mustDocker('network', 'inspect', '--format', format, 'six')).toBe(
    'true [{"Subnet":"10.89.0.0/24","Gateway":"10.89.0.1"},{"Subnet":"fd89::/64","Gateway":"fd89::1"}]',
  );
  const ids = (await docker('service ps --quiet dual')).split('\n');
  const shown = await one.mustDocker(
    'inspect',
    '--format',
    '{{(index .NetworksAttachments 0).Addresses}}',
    ...ids,
  );
  expect(shown.split('\n').toSorted()).toEqual([
    '[10.89.0.2/24 fd89::2/64]',
    '[10.89.0.3/24 fd89::3/64]',
  ]);
  for (const host of hosts.all)
    for (const address of ['[fd89::2]', '[fd89::3]', '[fd89::4d]', '10.89.0.77'])
      expect(await inside(host, 'dual', ...page(`http://${address}/`))).toContain('natswarm-web');
  const again = await one.docker(...'network create -d overlay --subnet fd89::/64 same'.split(' '));
  expect(again.stderr).toContain('fd89::/64 of network six');
});
