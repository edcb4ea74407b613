// A replica waits only where its data may be, and its wait costs no other replica.

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { containerOf, join as joinSwarm, nodeIdOf, said } from '../support/swarm-hosts.ts';
import { copiesOf, mustRun, volumeOn } from '../support/volumes.ts';

let hosts: Hosts;
/** It is drained, so the services run on the two workers. */
let manager: Host;
let workers: readonly [Host, Host];

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, ...workers] = hosts.all as [Host, Host, Host];
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  for (const host of workers) await joinSwarm(host, manager, 'worker');
  await setAvailability(manager, 'drain');
}, 300_000);
afterAll(() => hosts?.down());
afterEach(async () => {
  await manager.docker('service', 'rm', 'app');
  await untilOn();
  for (const host of workers) await setAvailability(host, 'active');
});

async function setAvailability(host: Host, value: string): Promise<void> {
  await manager.mustDocker('node', 'update', `--availability=${value}`, await nodeIdOf(host));
}

const common = ['--name=app', '--no-resolve-image', '--stop-grace-period=0s', '--detach'];
const create = (...flags: string[]): Promise<string> =>
  manager.mustDocker('service', 'create', ...common, '--update-monitor=1s', ...flags, SLEEP);
const update = (...flags: string[]): Promise<string> =>
  manager.mustDocker('service', 'update', '--quiet', '--no-resolve-image', ...flags, 'app');
const mounting = (name: string): string => `--mount=type=volume,source=${name},target=/data`;
const other = (host: Host): Host => workers.find((one) => one !== host) as Host;

/** Returns the host of each running container of the service. */
async function runningOn(): Promise<readonly Host[]> {
  const found = workers.map(async (host) => {
    const ids = await host.engine.mustDocker('ps', '--quiet', '--filter=name=app.');
    return (ids.match(/\w+/g) ?? []).map(() => host);
  });
  return (await Promise.all(found)).flat();
}

const namesOf = (some: readonly Host[]): string =>
  some
    .map(({ name }) => name)
    .sort()
    .join();

const untilOn = (...wanted: Host[]): Promise<void> =>
  until(
    async () => namesOf(await runningOn()) === namesOf(wanted),
    30_000,
    `containers on [${namesOf(wanted)}]`,
  );

async function untilOnOne(): Promise<Host> {
  await until(async () => (await runningOn()).length === 1, 30_000, 'one container');
  return (await runningOn())[0] as Host;
}

const shell = async (host: Host, script: string): Promise<string> =>
  host.engine.mustDocker('exec', await containerOf(host, 'app'), 'sh', '-c', script);

const untilMeasured = (name: string): Promise<void> =>
  until(
    async () => (await volumeOn(manager, name)).Copies.every(({ Size }) => Size !== undefined),
    35_000,
    `the size of ${name}`,
  );

const untilTasksShow = (text: RegExp): Promise<void> =>
  until(
    async () => text.test(await manager.mustDocker('service', 'ps', '--no-trunc', 'app')),
    30_000,
    `a task with ${text}`,
  );

/** Lets the host leave the swarm, and returns its old node ID. */
async function leave(host: Host): Promise<string> {
  const id = await nodeIdOf(host);
  await host.mustDocker('swarm', 'leave');
  const state = (): Promise<string> =>
    manager.mustDocker('node', 'inspect', '--format={{.Status.State}}', id);
  await until(async () => (await state()).trim() === 'down', 30_000, 'the node to be down');
  return id;
}

test('a scale to 1 keeps the running replica while the first waits for its node', async () => {
  await create(mounting('cache'));
  const first = await untilOnOne();
  await manager.mustDocker('service', 'scale', 'app=2');
  await untilOn(...workers);
  const standIn = await containerOf(other(first), 'app');
  await setAvailability(first, 'drain');
  await untilTasksShow(/which is drained/);

  expect(await manager.mustDocker('service', 'scale', 'app=1')).toContain('converged');
  expect(await containerOf(other(first), 'app')).toBe(standIn);

  await setAvailability(first, 'active');
  await untilOn(first);
  expect(await copiesOf(manager, 'cache')).toEqual(workers.map(({ name }) => `${name} live`));
  const report = `data on ${other(first).name} is kept, but no replica uses it`;
  await until(
    async () => (await mustRun(manager, 'volume', 'ls')).includes(report),
    10_000,
    report,
  );
});

test('a volume and a constraint follow a server that leaves and joins again', async () => {
  const [host] = workers;
  await create(mounting('rows'), `--constraint=node.id==${await nodeIdOf(host)}`);
  await untilOn(host);
  await shell(host, 'echo 100 >/data/rows');
  await untilMeasured('rows');

  const old = await leave(host);
  await untilOn();
  await joinSwarm(host, manager, 'worker');

  await untilOn(host);
  expect((await shell(host, 'cat /data/rows')).trim()).toBe('100');
  expect(await manager.mustDocker('service', 'inspect', 'app')).toContain(await nodeIdOf(host));
  await manager.mustDocker('node', 'rm', old);
  expect(await copiesOf(manager, 'rows')).toEqual([`${host.name} live`]);
});

test('a replica that was scaled away starts afresh after its node was removed', async () => {
  await create(mounting('spare'));
  const first = await untilOnOne();
  await manager.mustDocker('service', 'scale', 'app=2');
  await manager.mustDocker('service', 'scale', 'app=1');
  await manager.mustDocker('node', 'rm', await leave(other(first)));

  const scale = await manager.docker('service', 'scale', 'app=2');
  await joinSwarm(other(first), manager, 'worker');
  expect([scale.code, said(scale)]).toEqual([0, expect.stringContaining('app.2 starts without')]);
  await untilOn(first, first);
});

test('one large replica becomes two small ones on a full node', async () => {
  const [host] = workers;
  const format = '--format={{.Description.Resources.MemoryBytes}}';
  const total = Number(await manager.mustDocker('node', 'inspect', format, await nodeIdOf(host)));
  const reserving = (share: number): string => `--reserve-memory=${Math.floor(total * share)}`;
  await create(mounting('large'), `--constraint=node.hostname==${host.name}`, reserving(0.75));
  await untilOn(host);

  await update('--replicas=2', reserving(0.375));
  expect(await runningOn()).toEqual([host, host]);
});

test.each([
  ['a missing path', (path: string) => [`--mount=type=bind,source=${path},target=/files`]],
  [
    'a missing program',
    (path: string) => [
      `--mount=type=bind,source=${path}/..,target=/files`,
      '--entrypoint=/files/bin/sleep',
    ],
  ],
])('a replica that cannot start because of %s follows a new constraint', async (name, flagsFor) => {
  const [wrong, right] = workers;
  const volume = name.replaceAll(' ', '-');
  const path = join(hosts.dir, volume);
  await mkdir(path);
  for (const host of workers) {
    const own = join(host.dir, volume);
    await mkdir(host === right ? join(own, 'bin') : own, { recursive: true });
    if (host === right)
      await writeFile(join(own, 'bin/sleep'), '#!/bin/sh\nexec sleep 9999\n', { mode: 0o755 });
    expect(await host.exec(['mount', '--bind', own, path])).toMatchObject({ code: 0 });
  }
  await setAvailability(right, 'pause');
  await create(mounting(volume), ...flagsFor(join(path, 'bin')));
  await untilTasksShow(/Rejected|Failed/);
  await setAvailability(right, 'active');

  await update('--detach', `--constraint-add=node.hostname!=${wrong.name}`);
  await untilOn(right);
  expect(said(await manager.daemon.natswarm({}, 'doctor'))).not.toContain('left behind');
});

test('a volume whose device is on a network file system leaves a drained node', async () => {
  const exported = join(hosts.dir, 'export');
  const mounted = join(hosts.dir, 'share');
  const server = join(hosts.dir, 'sftp');
  for (const dir of [exported, mounted]) await mkdir(dir);
  await writeFile(server, '#!/bin/sh\nexec /usr/lib/openssh/sftp-server\n', { mode: 0o755 });
  for (const host of workers) {
    const sshfs = `sshfs -o ssh_command=${server},allow_other server:${exported} ${mounted}`;
    expect(await host.exec(['sh', '-c', `${sshfs} </dev/null >/dev/null 2>&1`])).toMatchObject({
      code: 0,
    });
  }
  await create(
    `${mounting('shared')},volume-opt=type=none,volume-opt=o=bind,volume-opt=device=${mounted}`,
  );
  const first = await untilOnOne();
  await shell(first, 'echo 100 >/data/rows');
  await untilMeasured('shared');

  await setAvailability(first, 'drain');
  await untilOn(other(first));
  expect((await shell(other(first), 'cat /data/rows')).trim()).toBe('100');
  expect(await readFile(join(exported, 'rows'), 'utf8')).toBe('100\n');
  await untilMeasured('shared');
  expect(said(await manager.daemon.natswarm({}, 'doctor'))).not.toContain('left behind');
});
