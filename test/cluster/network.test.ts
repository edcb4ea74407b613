// Networks of the cluster, as containers and clients see them: names, virtual addresses, published ports, encryption.

import { spawn } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { reasonText } from '../../domain/model/reason.ts';
import { BASH, SLEEP, until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import {
  countFrames,
  fetchFrom,
  inside,
  sendForged,
  untilAnswered,
  untilPublished,
} from '../support/network-hosts.ts';
import { page } from '../support/page.ts';
import { enterNetworkOf, join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;

const docker = (...args: readonly string[]): Promise<string> => manager.mustDocker(...args);
const create = (name: string, ...args: readonly string[]): Promise<string> =>
  docker('service', 'create', '--quiet', '--no-resolve-image', '--name', name, ...args);

/** Where the only task of a service runs. */
async function hostOf(service: string): Promise<Host> {
  const name = await docker('service', 'ps', '--format', '{{.Node}}', service);
  return hosts.all.find((host) => host.name === name) as Host;
}

beforeAll(async () => {
  hosts = await startHosts(3);
  await hosts.loadImage();
  await hosts.startDaemons();
  const [first, ...others] = hosts.all as [Host, ...Host[]];
  manager = first;
  await swarmOfManagers([first]);
  for (const host of others) await join(host, first, 'worker');
  await docker('network', 'create', '--driver', 'overlay', '--attachable', 'back');
  await docker('network', 'create', '--driver', 'overlay', 'other');
  await Promise.all([
    create('web', '--network', 'back', '--mode', 'global', WEB_1),
    create('shop', '--publish', '8080:80', WEB_1),
    create('echo', '--publish', '5353:53/udp', SLEEP),
    create('stranger', '--network', 'other', WEB_1),
  ]);
});
afterAll(async () => {
  await hosts?.down();
});

test('tasks on three hosts find each other by name and virtual address, and themselves', async () => {
  for (const host of hosts.all) {
    const found = await inside(host, 'web', 'nslookup', 'tasks.web');
    expect(found.match(/^Address.*10\.0\.1\.\d+$/gm)).toHaveLength(3);
    const hostname = await inside(manager, 'web', 'hostname');
    expect(await inside(host, 'web', ...page(`http://${hostname}/`))).toContain(hostname);
    await untilAnswered(host, 'web', 'http://web/', 3);
  }
});

test('a published port answers on every host, and the task sees the client', async () => {
  for (const host of hosts.all)
    expect(await fetchFrom(hosts, host, 8080)).toContain(`asked by ${hosts.gateway}`);
  for (const host of hosts.all) {
    const { stdout } = await host.exec(['curl', '-sS', 'http://127.0.0.1:8080/']);
    expect(stdout).toContain('asked by 10.255.');
  }
});

test('containers on local bridges reach a published port through their own node', async () => {
  for (const { engine, ip } of hosts.all) {
    await engine.mustDocker('network', 'create', 'local');
    for (const network of ['bridge', 'local']) {
      // as the container's first process, wget would ignore its time limit
      const script = `${page(`http://${ip}:8080/`, 2).join(' ')}; exit`;
      const request = ['run', '--rm', `--network=${network}`, WEB_1, 'sh', '-c', script];
      const isAnswered = async (): Promise<boolean> =>
        (await engine.docker(...request)).stdout.includes('asked by 10.255.');
      await until(isAnswered, 10_000, `a response on ${network}`);
    }
    await engine.mustDocker('network', 'rm', 'local');
  }
});

test('a service that sleeps answers a client of any host, and a container by its name', async () => {
  const labels = ['min=0', 'max=1'].map((label) => `--label=natswarm.scale.${label}`);
  const on = ['--detach', '--network=back', '--publish=8070:80', '--replicas=0'];
  await create('nap', ...on, ...labels, WEB_1);
  const sleep = async (): Promise<void> => {
    await docker('service', 'scale', '--detach', 'nap=0');
    const isAsleep = async () => (await docker('service', 'ps', '--quiet', 'nap')) === '';
    await until(isAsleep, 30_000, 'sleep');
  };
  for (const host of hosts.all) {
    await untilPublished(host, 8070);
    expect(await fetchFrom(hosts, host, 8070)).toContain(`asked by ${hosts.gateway}`);
    await sleep();
    expect(await inside(host, 'web', ...page('http://nap/'))).toContain('asked by');
    await sleep();
  }
  await docker('service', 'rm', 'nap');
});

test('an update asks an address from the network of its new task', async () => {
  const labels = (url: string) => [
    `--label-add=natswarm.update.check=${url}`,
    '--label-add=natswarm.update.check.timeout=8s',
  ];
  const update = (...args: readonly string[]) =>
    docker('service', 'update', '--quiet', '--detach', '--force', ...args, 'front');
  const untilStatus = async (text: string): Promise<void> => {
    const status = () => docker('service', 'inspect', '--format={{json .UpdateStatus}}', 'front');
    await until(async () => (await status()).includes(text), 30_000, text);
  };
  await create('front', '--network=back', '--update-monitor=1ms', WEB_1);
  for (const url of ['http://:80/', 'http://web/']) {
    await update(...labels(url));
    await untilStatus('update completed');
  }
  await update(...labels('http://web:81/'));
  await untilStatus(
    reasonText({ kind: 'update-check', url: 'http://web:81/', error: 'connect ECONNREFUSED' }),
  );
  await untilStatus('update paused due to failure of the check http://web:81/');
});

test('so does one of UDP', async () => {
  const enter = await enterNetworkOf(await hostOf('echo'), 'echo');
  // busybox has no server for UDP, so this one runs in the container's network only
  const answer = 's.send(`${m} ${r.address}`, r.port, r.address)';
  const ends = "process.stdin.on('end', () => process.exit()).resume()";
  const program = `const s = require('dgram').createSocket('udp4'); s.on('message', (m, r) => ${answer}); s.bind(53); ${ends}`;
  const [command, ...args] = [...enter, process.execPath];
  const server = spawn(command, [...args, '-e', program], { stdio: ['pipe', 'ignore', 'ignore'] });
  try {
    for (const host of hosts.all) {
      const ask = `exec 3<>/dev/udp/${host.ip}/5353; printf hello >&3; timeout 1 cat <&3`;
      const heard = async (): Promise<boolean> =>
        (await hosts.outside([...BASH, ask])).stdout === `hello ${hosts.gateway}`;
      await until(heard, 30_000, `${host.name} to answer, and to know who asks`);
    }
  } finally {
    server.stdin.end();
  }
});

test('tasks of two networks do not reach each other, by name, address or virtual address', async () => {
  const own = (await inside(manager, 'web', 'hostname', '-i')).trim();
  const list = await inside(manager, 'web', 'nslookup', 'web');
  const virtual = /^Address.*?(10\.0\.1\.\d+)$/m.exec(list)?.[1] ?? '';
  const host = await hostOf('stranger');
  expect(await inside(host, 'stranger', ...page('http://stranger/'))).toContain('natswarm-web');
  for (const target of ['web', own, virtual])
    await expect(inside(host, 'stranger', ...page(`http://${target}/`, 2))).rejects.toThrow(
      'docker exec',
    );
});

test('after --off, tasks of an encrypted network still send each other nothing that others can read', async () => {
  const off = await hosts.host(1).daemon.natswarm({}, 'swarm', 'encrypt', '--off');
  expect(off).toMatchObject({ code: 0 });
  await docker('network', 'create', '--driver', 'overlay', '--opt', 'encrypted', 'secret');
  await create('safe', '--network', 'secret', '--mode', 'global', WEB_1);
  const framesOn = await countFrames(hosts);
  for (const host of hosts.all) await untilAnswered(host, 'safe', 'http://safe/', 3);
  expect(await framesOn(4789)).toBe(0);
  expect(await framesOn(7946)).toBeGreaterThan(0);
});

test('what a stranger sends to a network in the form of its packets reaches no task', async () => {
  const [, two] = hosts.all as [Host, Host];
  /** How many packets for closed ports each task on that host has got, by network. */
  const received = async (service: string): Promise<number> => {
    const counts = await inside(two, service, 'cat', '/proc/net/snmp');
    return Number(/^Udp: \d+ (\d+)/m.exec(counts)?.[1]);
  };
  const before = { back: await received('web'), secret: await received('safe') };
  for (const [network, service] of [
    ['back', 'web'],
    ['secret', 'safe'],
  ] as const) {
    const vni = await docker(
      'network',
      'inspect',
      '--format',
      '{{index .Options "com.docker.network.driver.overlay.vxlanid_list"}}',
      network,
    );
    const address = (await inside(two, service, 'hostname', '-i')).split(' ')[0] ?? '';
    const { code, stderr } = await hosts.outside(sendForged(two.ip, Number(vni), address));
    expect([code, stderr]).toEqual([0, '']);
  }
  expect({ back: await received('web'), secret: await received('safe') }).toEqual(before);
  const { stdout } = await two.exec(['nft', 'list', 'table', 'ip', 'natswarm']);
  expect(stdout).toContain('chain strangers');
  // a node whose routes would choose another address than the others know is none
  const other = `${two.ip.slice(0, two.ip.lastIndexOf('.'))}.202`;
  const subnet = `${two.ip.slice(0, two.ip.lastIndexOf('.'))}.0/24`;
  await two.exec(['ip', 'address', 'add', `${other}/24`, 'dev', 'eth0']);
  await two.exec(['ip', 'route', 'replace', subnet, 'dev', 'eth0', 'src', other]);
  for (const host of hosts.all) await untilAnswered(host, 'web', 'http://web/', 3);
});

test('networks that end at their nodes are made there like one of each node, and go with their last task', async () => {
  for (const [i, host] of hosts.all.entries()) {
    const how = ['--config-only', '--subnet', `10.77.${i}.0/24`, '--opt', 'parent=eth0'];
    await host.mustDocker('network', 'create', ...how, 'card');
  }
  const how = '--scope swarm --driver macvlan --config-from card';
  await docker('network', 'create', ...how.split(' '), 'lan');
  await create('near', '--network', 'lan', '--mode', 'global', WEB_1);
  for (const [i, host] of hosts.all.entries()) {
    expect(await inside(host, 'near', 'hostname', '-i')).toMatch(new RegExp(`^10\\.77\\.${i}\\.`));
    expect(await inside(host, 'near', ...page('http://near/'))).toContain('natswarm-web');
  }
  await docker('service', 'rm', 'near');
  await untilWithout('lan');
  await docker('network', 'rm', 'lan');
});

/** Until no engine has the network. */
async function untilWithout(name: string): Promise<void> {
  const isGone = async (host: Host): Promise<boolean> =>
    !(await host.engine.mustDocker('network', 'ls', '--format', '{{.Name}}'))
      .split('\n')
      .includes(name);
  for (const host of hosts.all)
    await until(() => isGone(host), 30_000, `${name} to go from ${host.name}`);
}

test('containers of users join such networks on every node, and keep them while they exist', async () => {
  const [, two, three] = hosts.all as [Host, Host, Host];
  const how = '--scope swarm --driver macvlan --config-from card --attachable';
  await docker('network', 'create', ...how.split(' '), 'wire');
  const addressesOf = (host: Host, name: string): Promise<string> =>
    host.mustDocker('exec', name, 'ip', '-4', '-o', 'address', 'show');
  await two.mustDocker('run', '--detach', '--name', 'one', '--network', 'wire', WEB_1);
  const fixed = ['--ip', '10.77.1.99', '--network', 'wire'];
  await two.mustDocker('run', '--detach', '--name', 'fixed', ...fixed, WEB_1);
  expect(await addressesOf(two, 'one')).toContain(' 10.77.1.');
  expect(await addressesOf(two, 'fixed')).toContain(' 10.77.1.99/');
  expect(await two.mustDocker('exec', 'fixed', ...page('http://one/'))).toContain('natswarm-web');
  await three.mustDocker('create', '--name', 'late', WEB_1);
  await three.mustDocker('network', 'connect', 'wire', 'late');
  await three.mustDocker('start', 'late');
  expect(await addressesOf(three, 'late')).toContain(' 10.77.2.');
  // beside an overlay, in one command
  const both = ['--network', 'back', '--network', 'wire'];
  await three.mustDocker('run', '--detach', '--name', 'both', ...both, WEB_1);
  for (const subnet of [' 10.0.1.', ' 10.77.2.'])
    expect(await addressesOf(three, 'both')).toContain(subnet);
  expect(await inside(two, 'web', ...page('http://both/'))).toContain('natswarm-web');

  // a stopped container starts again, also after another daemon has taken over
  await two.mustDocker('rm', '--force', 'fixed');
  await two.mustDocker('stop', '--time', '0', 'one');
  await two.stopDaemon();
  await two.startDaemon();
  await until(async () => (await two.docker('start', 'one')).code === 0, 30_000, 'the start');
  expect(await addressesOf(two, 'one')).toContain(' 10.77.1.');

  await two.mustDocker('rm', '--force', 'one');
  await three.mustDocker('rm', '--force', 'late', 'both');
  await untilWithout('wire');
  await docker('network', 'rm', 'wire');
});

test('a container of a user is found on an attachable network, from any node, and gives its address back', async () => {
  const [, two, three] = hosts.all as [Host, Host, Host];
  await two.mustDocker('run', '--detach', '--name', 'db', '--network', 'back', WEB_1);
  expect(await inside(three, 'web', ...page('http://db/'))).toContain('natswarm-web');
  const run = ['run', '--rm', '--network', 'back', WEB_1, ...page('http://db/')];
  expect(await three.mustDocker(...run)).toContain('natswarm-web');
  // the engine lets nobody choose the hardware address of a container that is connected, nor does an older client's create
  const Image = WEB_1;
  const old = (path: string, body: object) => two.daemon.api('POST', `/v1.40${path}`, body);
  await old('/containers/create?name=one', { Image, HostConfig: { NetworkMode: 'back' } });
  await two.mustDocker('create', '--name', 'two', WEB_1);
  await two.mustDocker('network', 'connect', 'back', 'two');
  for (const name of ['one', 'two']) {
    await two.mustDocker('start', name);
    expect(await inside(three, 'web', ...page(`http://${name}/`))).toContain('natswarm-web');
  }
  await two.mustDocker('rm', '--force', 'db', 'one', 'two');
  const isForgotten = async (): Promise<boolean> =>
    inside(three, 'web', 'nslookup', 'db').then(
      () => false,
      () => true,
    );
  await until(isForgotten, 30_000, 'the name to be forgotten');
});
