// Nodes that have addresses of IPv6 only, although the client says nothing of where they are to listen.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { joinThrough } from '../support/join.ts';
import { inside, sendForged, untilAnswered } from '../support/network-hosts.ts';

let hosts: Hosts;
const addressOf = ({ name }: Host): string => `fd00:77::${name.slice(1)}`;

beforeAll(async () => {
  hosts = await startHosts(3);
  for (const host of hosts.all) {
    const { stdout } = await host.net(['ip', '-4', '-o', 'addr', 'show', 'to', host.ip]);
    const device = stdout.split(/\s+/)[1] ?? '';
    const add = ['ip', 'addr', 'add', `${addressOf(host)}/64`, 'dev', device, 'nodad'];
    expect(await host.net(add)).toMatchObject({ code: 0 });
    const remove = ['ip', 'addr', 'del', `${host.ip}/24`, 'dev', device];
    expect(await host.net(remove)).toMatchObject({ code: 0 });
  }
  const stranger = ['ip', 'addr', 'add', 'fd00:77::fe/64', 'dev', 'fab0', 'nodad'];
  expect(await hosts.outside(stranger)).toMatchObject({ code: 0 });
  await hosts.loadImage();
  await hosts.startDaemons();
});

afterAll(async () => {
  await hosts?.down();
});

test('a manager that advertises an address of IPv6 is joined there', async () => {
  const [one, two, three] = hosts.all as [Host, Host, Host];
  await one.mustDocker('swarm', 'init', '--advertise-addr', addressOf(one));
  // the network with its own option covers the tunnel
  await one.daemon.stopEncrypting();
  const remote = `[${addressOf(one)}]:2377`;
  expect(await one.mustDocker('swarm', 'join-token', 'worker')).toContain(remote);
  for (const [host, role] of [
    [two, 'worker'],
    [three, 'manager'],
  ] as const) {
    const token = await one.mustDocker('swarm', 'join-token', '--quiet', role);
    const docker = (...args: string[]) => host.docker(...args, '--advertise-addr', addressOf(host));
    const mustDocker = (...args: string[]) => host.mustDocker(...args);
    await joinThrough({ docker, mustDocker }, token, remote);
  }
  const isReady = async (): Promise<boolean> =>
    (await one.mustDocker('node', 'ls', '--format', '{{.Status}}')) === 'Ready\nReady\nReady';
  await until(isReady, 30_000, 'all of them to be ready');
  expect(await one.mustDocker('node', 'inspect', '--format={{.Status.Addr}}', two.name)).toBe(
    addressOf(two),
  );
});

test.each([
  ['back', []],
  ['secret', ['--opt', 'encrypted']],
])('tasks on the network %s reach each other', async (name, options) => {
  const [one] = hosts.all as [Host];
  await one.mustDocker('network', 'create', '--driver', 'overlay', ...options, name);
  const create = `service create --quiet --no-resolve-image --mode global --network ${name} --name`;
  await one.mustDocker(...create.split(' '), `on-${name}`, WEB_1);
  for (const host of hosts.all) await untilAnswered(host, `on-${name}`, `http://on-${name}/`, 3);
});

test('packets of a network are taken from its nodes only', async () => {
  const [one, two] = hosts.all as [Host, Host];
  /** Packets for closed ports that the task there has got. */
  const received = async (): Promise<number> =>
    Number(/^Udp: \d+ (\d+)/m.exec(await inside(two, 'on-back', 'cat', '/proc/net/snmp'))?.[1]);
  const id = '{{index .Options "com.docker.network.driver.overlay.vxlanid_list"}}';
  const vni = Number(await one.mustDocker('network', 'inspect', '--format', id, 'back'));
  const [address = ''] = (await inside(two, 'on-back', 'hostname', '-i')).split(' ');
  const send = sendForged(addressOf(two), vni, address);
  const before = await received();
  expect(await hosts.outside(send)).toMatchObject({ code: 0, stderr: '' });
  expect(await one.exec(send)).toMatchObject({ code: 0, stderr: '' });
  // those of a node came after the stranger's
  await until(async () => (await received()) >= before + 10, 10_000, 'packets of a node to arrive');
  expect(await received()).toBe(before + 10);
});

test('a port of the task’s own node answers there', async () => {
  const [one] = hosts.all as [Host];
  const create = 'service create --detach --no-resolve-image --mode global --name own';
  await one.mustDocker(
    ...create.split(' '),
    '--publish',
    'mode=host,published=8081,target=80',
    WEB_1,
  );
  const ask = ['curl', '-sS', '--max-time', '5', `http://[${addressOf(one)}]:8081/`];
  const answers = async (): Promise<boolean> =>
    (await hosts.outside(ask)).stdout.includes('natswarm-web');
  await until(answers, 20_000, 'the task to answer');
});
