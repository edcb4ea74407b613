// An engine whose containers have users of their own (userns-remap) and whose networks keep containers apart unless told
// otherwise, and a daemon with a strict umask.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { existsSync } from 'node:fs';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import {
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
  stores,
  until,
  WEB_1,
} from '../support/engine.ts';

let engine: Engine;
let daemon: Daemon;
let runDir: string;

beforeAll(async () => {
  // the containerd store does not support userns-remap
  engine = await startEngine({ name: 'settings', extraArgs: [stores.overlay2] });
  const ids = join(engine.dir, 'ids');
  await writeFile(ids, 'daemon:300000:65536\n');
  for (const file of ['/etc/subuid', '/etc/subgid']) {
    const { code, stderr } = await run([...engine.enter, 'mount', '--bind', ids, file]);
    expect([code, stderr]).toEqual([0, '']);
  }
  const apart = { 'com.docker.network.bridge.enable_icc': 'false' };
  const settings = {
    'userns-remap': 'daemon',
    'no-new-privileges': true,
    'default-network-opts': { bridge: apart },
  };
  // root of the containers, who is nobody here, has to come to their files
  await chmod(engine.dir, 0o711);
  await writeFile(join(engine.dir, 'daemon.json'), JSON.stringify(settings));
  await engine.restart();
  await loadImages(engine);
  // no secret lies on a disk
  runDir = await mkdtemp('/dev/shm/natswarm-settings-');
  const umask = process.umask(0o077);
  try {
    daemon = await startDaemon(engine, { runDir });
  } finally {
    process.umask(umask);
  }
  await daemon.mustDocker('swarm', 'init');
  await daemon.mustDocker('network', 'create', '--driver', 'overlay', 'net');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  if (runDir !== undefined) await rm(runDir, { recursive: true, force: true });
});

/** The container of a service. */
async function containerOf(service: string): Promise<string> {
  let id = '';
  const isThere = async (): Promise<boolean> => {
    const filter = `label=com.docker.swarm.service.name=${service}`;
    id = await engine.mustDocker('ps', '--quiet', '--filter', filter);
    return id !== '';
  };
  await until(isThere, 20_000, `a task of ${service}`);
  return id;
}

/** Runs a command in the container of a service, as this user. */
async function inside(service: string, user: string, ...command: string[]): Promise<string> {
  const id = await containerOf(service);
  const { stdout, stderr } = await engine.docker('exec', '--user', user, id, ...command);
  return `${stdout}${stderr}`.trim();
}

test('tasks read their secrets, resolve names as any user, and reach each other', async () => {
  const made = await daemon.docker('secret', 'create', 'key', '/etc/hostname');
  expect(made.stderr).toBe('');
  const create = 'service create --detach --quiet --no-resolve-image --network net'.split(' ');
  await daemon.mustDocker(...create, '--name=server', WEB_1);
  const secrets = ['source=key,target=root,mode=0400', 'source=key,target=own,uid=7,mode=0400'];
  const options = secrets.flatMap((secret) => ['--secret', secret]);
  await daemon.mustDocker(...create, '--name=client', ...options, SLEEP);

  const { stdout } = await run(['cat', '/etc/hostname']);
  expect(await inside('client', '0', 'cat', '/run/secrets/root')).toBe(stdout.trim());
  expect(await inside('client', '7', 'cat', '/run/secrets/own')).toBe(stdout.trim());
  expect(await inside('client', '7', 'cat', '/run/secrets/root')).toMatch(/denied/);
  expect(await inside('client', '7', 'cat', '/etc/resolv.conf')).toMatch(/^nameserver /m);
  const reach = async (): Promise<boolean> =>
    (await inside('client', '7', 'timeout', '3', 'wget', '-qO-', 'http://server')).includes(
      'version 1',
    );
  await until(reach, 20_000, 'the client to reach the server');
});

test('the engine’s userns-remap and no-new-privileges apply to tasks', async () => {
  expect(await inside('client', '0', 'cat', '/proc/1/uid_map')).toMatch(/^0 +300000 /);
  expect(await inside('client', '0', 'cat', '/proc/1/status')).toContain('NoNewPrivs:\t1');
});

const resolver = `
#include <netdb.h>
#include <stdio.h>
int main(int count, char **names) {
  struct addrinfo *found;
  int error = getaddrinfo(names[1], "80", 0, &found);
  char address[64];
  if (!error) error = getnameinfo(found->ai_addr, found->ai_addrlen, address, sizeof address, 0, 0, NI_NUMERICHOST);
  puts(error ? gai_strerror(error) : address);
  return error != 0;
}
`;

/** musl is the C library of Alpine Linux. It asks for both kinds of addresses at once, and "no such name" for one ends both. */
const hasMusl = existsSync('/usr/bin/musl-gcc');
(hasMusl ? test : test.skip)('musl resolves names of services', async () => {
  const program = join(engine.dir, 'resolve');
  const compile = ['musl-gcc', '-static', '-x', 'c', '-o', program, '-'];
  const { code, stderr } = await run(compile, { input: resolver });
  expect([code, stderr]).toEqual([0, '']);
  await engine.mustDocker('cp', program, `${await containerOf('client')}:/resolve`);
  for (const name of ['server', 'tasks.server'])
    expect(await inside('client', '0', '/resolve', name)).toMatch(/^10\.[0-9.]+$/);
});
