// Each subsystem once, on one three-host cluster. The tests build on each other; the full tier has the details.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { mkdir, writeFile } from 'node:fs/promises';
import { join as path } from 'node:path';
import { isLocked } from '../support/daemon.ts';
import { SLEEP, until, WEB_1, WEB_2 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { countFrames, inside, untilAnswered, untilPage } from '../support/network-hosts.ts';
import {
  containerOf,
  join,
  Load,
  said,
  serviceNames,
  swarmOfManagers,
  untilManagers,
} from '../support/swarm-hosts.ts';

let hosts: Hosts;
let one: Host;
let two: Host;
let three: Host;
/** Receives the commands. */
let manager: Host;

const docker = (line: string, ...args: string[]): Promise<string> =>
  manager.mustDocker(...line.split(' '), ...args);

async function untilPrints(line: string, pattern: RegExp): Promise<void> {
  let printed = '';
  const matches = async (): Promise<boolean> =>
    pattern.test((printed = said(await manager.docker(...line.split(' ')))));
  // the assertion shows the last output
  await until(matches, 20_000, line).catch(() => undefined);
  expect(printed).toMatch(pattern);
}

const untilReplicas = (name: string, count: number): Promise<void> =>
  untilPrints(
    `service ls --filter=name=${name} --format={{.Replicas}}`,
    new RegExp(`^${count}/${count}$`),
  );

async function create(
  name: string,
  count: number,
  flags: string,
  ...args: string[]
): Promise<void> {
  await docker(`service create --detach --stop-grace-period=1s --name=${name} ${flags}`, ...args);
  await untilReplicas(name, count);
}

beforeAll(async () => {
  hosts = await startHosts(3);
  [one, two, three] = hosts.all as [Host, Host, Host];
  manager = one;
  await one.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers([one]);
  for (const host of [two, three]) await join(host, one, 'worker');
});
afterAll(() => hosts?.down());

test('workers are ready and refuse manager commands', async () => {
  await untilPrints('node ls --format={{.Status}}', /^Ready\nReady\nReady$/);
  expect(said(await two.docker('node', 'ls'))).toContain('This node is not a swarm manager');
});

test('an image that only one node has runs on all nodes', async () => {
  await docker('network create --driver=overlay back');
  await create('web', 3, `--mode=global --network=back --publish=8080:80 ${WEB_1}`);
  const ids = hosts.all.map(({ engine }) =>
    engine.mustDocker('inspect', '--format={{.Id}}', WEB_1),
  );
  expect(new Set(await Promise.all(ids)).size).toBe(1);
});

test('DNS and the virtual IP reach the tasks on every host', async () => {
  const found = await inside(two, 'web', 'nslookup', 'tasks.web');
  expect(found.match(/^Address.*10\.0\.1\.\d+$/gm)).toHaveLength(3);
  await untilAnswered(two, 'web', 'http://web/', 3);
});

test('the routing mesh serves a port on hosts without a task, and keeps the client address', async () => {
  await create('shop', 1, `--publish=8081:80 ${WEB_1}`);
  for (const host of hosts.all)
    await untilPage(hosts, host, 8081, new RegExp(`asked by ${hosts.gateway}`));
});

test('a published port spares a host’s listener, and opens no other port of its task', async () => {
  await two.exec(['sh', '-c', 'busybox httpd -p 2222 -h /tmp >/dev/null 2>&1']);
  const git = await one.docker('service', 'create', '--detach', '--publish=2222:22', WEB_1);
  expect(git.stderr).toContain(`port 2222/tcp is already in use on node ${two.name}`);
  const node = await docker('service ps --format={{.Node}} shop');
  const host = hosts.all.find(({ name }) => name === node) as Host;
  const address = await inside(host, 'shop', 'sh', '-c', 'httpd -p 5432 -h /www; hostname -i');
  await create('other', 1, `--publish=8089:80 --constraint=node.hostname==${node} ${WEB_1}`);
  const ask = (port: number): Promise<string> =>
    inside(host, 'other', 'sh', '-c', `timeout 2 wget -qO- ${address}:${port} || echo nothing`);
  expect([await ask(80), await ask(5432)]).toEqual([expect.stringContaining('web'), 'nothing']);
  await docker('service rm other');
});

test('the engine’s bridge for an overlay network names its IPAM driver', async () => {
  expect(
    await two.engine.mustDocker('network', 'inspect', '--format={{.IPAM.Driver}}', 'back'),
  ).toBe('default');
});

test('with default settings, a network sends its traffic through WireGuard only', async () => {
  await docker('network create --driver=overlay private');
  await create('safe', 3, `--mode=global --network=private ${WEB_1}`);
  const framesOn = await countFrames(hosts);
  await untilAnswered(three, 'safe', 'http://safe/', 3);
  expect(await framesOn(4789)).toBe(0);
  expect(await framesOn(7946)).toBeGreaterThan(0);
});

test('doctor finds no fault behind the firewalls, with or without privileges, and nothing has logged an error', async () => {
  const [full, limited] = await Promise.all([
    two.doctor(),
    two.doctor('setpriv', '--bounding-set=-net_admin,-sys_admin'),
  ]);
  expect(full.stdout).toMatch(new RegExp(`ok +${one.ip}:7946/udp`));
  expect(limited.stdout).toMatch(/unknown +Docker firewall rules +.*permission denied/);
  expect(full.stdout + limited.stdout).not.toContain('BAD');
  expect(hosts.loggedErrors()).toEqual([]);
});

test('a new overlay network avoids a local network that a node has just got', async () => {
  const version = (): Promise<string> => docker('node inspect --format={{.Version.Index}} h2');
  const before = await version();
  await two.engine.mustDocker('network', 'create', '--subnet=10.0.3.0/24', 'local');
  await until(async () => (await version()) !== before, 1_000, 'the report of h2');
  await docker('network create --driver=overlay next');
  expect(await docker('network inspect --format={{.IPAM.Config}} next')).toContain('10.0.4.0/24');
});

test('a secret reaches its task and no disk; logs and exec reach a task on another node', async () => {
  const input = 'open-sesame-4711';
  expect(await one.daemon.dockerWith({ input }, 'secret', 'create', 'key', '-')).toMatchObject({
    code: 0,
  });
  const flags = `--constraint=node.hostname==h2 --secret=key --mount=source=data,target=/data ${SLEEP}`;
  await create('db', 1, flags, 'sh', '-c', 'echo started | tee -a /data/starts; exec sleep 1000');
  await untilPrints('service logs db', /@h2 +\| started/);
  expect(await docker('exec db.1 cat /run/secrets/key')).toBe(input);
  const forms = [input, btoa(input)].flatMap((form) => ['-e', form]);
  for (const host of hosts.all)
    expect(await host.exec(['grep', '-rl', ...forms, host.daemon.stateDir])).toMatchObject({
      stdout: '',
    });
});

test('a volume keeps its data when the task is replaced', async () => {
  await docker('service update --detach --force db');
  await untilPrints('exec db.1 cat /data/starts', /^started\nstarted$/);
});

test('a bind mount works only on the host that has the directory', async () => {
  const dir = path(one.dir, 'project');
  await mkdir(dir);
  await writeFile(path(dir, 'file'), 'on h1');
  const mount = `--mount=type=bind,source=${dir},target=/project`;
  await docker(
    'service create --detach --name=bound --mode=global --restart-condition=none',
    mount,
    SLEEP,
  );
  const tasks = 'service ps --no-trunc --format={{.Node}}:{{.CurrentState}}:{{.Error}} bound';
  for (const name of ['h2', 'h3'])
    await untilPrints(tasks, new RegExp(`${name}:Rejected.*bind source path does not exist`));
  await untilPrints(tasks, /h1:Running/);
  expect(await inside(one, 'bound', 'cat', '/project/file')).toBe('on h1');
  await docker('service rm bound');
});

test('an update replaces every task, and a failed one is rolled back', async () => {
  const update =
    'service update --detach --update-monitor=2s --rollback-monitor=1s --update-failure-action=rollback';
  const state = 'service inspect --format={{.UpdateStatus.State}} web';
  await docker(`${update} --image=${WEB_2} web`);
  await untilPrints(state, /^completed$/);
  await docker(`${update} --entrypoint=/missing web`);
  await untilPrints(state, /^rollback_completed$/);
  await untilReplicas('web', 3);
  for (const { engine } of hosts.all)
    expect(await engine.mustDocker('ps', '--filter=name=^web', '--format={{.Image}}')).toBe(WEB_2);
});

test('the tasks of a worker that loses power are rescheduled after the grace period, and it rejoins after a reboot', async () => {
  await create('spread', 3, `--replicas=3 ${SLEEP}`);
  const tasks =
    'service ps --filter=desired-state=running --format={{.Node}}:{{.CurrentState}} spread';
  expect(await docker(tasks)).toContain('h3:Running');
  const began = performance.now();
  await three.powerOff();
  await untilPrints('node inspect --format={{.Status.State}} h3', /^down$/);
  expect(await docker(tasks)).toContain('h3:Running');
  await untilPrints(tasks, /^(h[12]:Running.*\n?){3}$/);
  // 15 s from its last heartbeat, which is at most 3 s old on a ready node
  expect(performance.now() - began).toBeGreaterThan(12_000);
  await untilReplicas('web', 2);
  expect(await docker('service ps --no-trunc --filter=desired-state=running web')).toContain(
    'node h3 is down; the task stays there',
  );
  await three.boot();
  await three.startDaemon();
  // the former global task counts as running until its node has reported its end
  await until(() => containerOf(three, 'web').then(Boolean, () => false), 20_000, 'web on h3');
  await untilReplicas('web', 3);
  await untilPage(hosts, three, 8081, /natswarm-web/);
});

test('promoted workers take over from a leader that loses power, with every acknowledged write', async () => {
  await docker('node promote h2 h3');
  const leader = await untilManagers(hosts.all);
  const others = hosts.all.filter((host) => host !== leader);
  const load = new Load(() => others);
  try {
    await until(() => load.acked.length >= 10, 20_000, 'writes');
    await leader.powerOff();
    const before = load.acked.length;
    await until(() => load.acked.length >= before + 10, 30_000, 'writes after the failover');
  } finally {
    await load.stop();
  }
  expect(load.failures).toEqual([]);
  await leader.boot();
  await leader.startDaemon();
  manager = await untilManagers(hosts.all);
  for (const host of hosts.all)
    expect(await serviceNames(host)).toEqual(expect.arrayContaining(load.acked));
});

test('with autolock, a restarted manager needs the unlock key', async () => {
  await docker('swarm update --autolock');
  const key = await docker('swarm unlock-key --quiet');
  await until(() => isLocked(manager.daemon), 5_000, 'the manager to encrypt its keys');
  await manager.stopDaemon();
  await manager.startDaemon();
  expect(await docker('info --format={{.Swarm.LocalNodeState}}')).toBe('locked');
  const unlock = async (input: string): Promise<number> =>
    (await manager.daemon.dockerWith({ input }, 'swarm', 'unlock')).code;
  expect(await unlock(`SWMKEY-1-${'A'.repeat(43)}\n`)).toBe(1);
  expect(await unlock(`${key}\n`)).toBe(0);
  await untilManagers(hosts.all);
});
