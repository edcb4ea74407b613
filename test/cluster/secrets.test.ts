// Secrets and configs of tasks on two hosts: files in the container, in memory only, and only where a task has them.

import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BASH, type CommandResult, run, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { inside } from '../support/network-hosts.ts';
import { join as joinSwarm, swarmOfManagers } from '../support/swarm-hosts.ts';

const secret = `hush-${'x'.repeat(40)}-${Date.now()}`;
let hosts: Hosts;
let manager: Host;
let worker: Host;

/** The secret as it is, and as the API takes it. */
const forms = `-e ${secret} -e ${Buffer.from(secret).toString('base64')}`;

/** Files on a host that have the secret in them. */
async function filesWith(host: Host, dir: string): Promise<readonly string[]> {
  const { stdout } = await host.exec([...BASH, `grep -rl --binary-files=text ${forms} ${dir}`]);
  return stdout.split('\n').filter(Boolean);
}

/** Files on disks, whoever wrote them, that have the secret in them. What is in memory is another file system. */
async function onDisk(dir: string): Promise<readonly string[]> {
  const files = `find ${dir} -xdev -type f -print0`;
  const { stdout } = await run([
    ...BASH,
    `${files} | xargs -0 grep -l --binary-files=text ${forms}`,
  ]);
  return stdout.split('\n').filter(Boolean);
}

/** Programs on this machine with the secret in their environment or arguments. */
async function toldPrograms(): Promise<readonly string[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
  const files = pids.flatMap((pid) => [`/proc/${pid}/environ`, `/proc/${pid}/cmdline`]);
  // a program may have ended meanwhile
  const texts = await Promise.all(files.map((file) => readFile(file, 'utf8').catch(() => '')));
  return files.filter((_, i) => texts[i]?.includes(secret));
}

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = hosts.all as [Host, Host];
  await hosts.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers([manager]);
  await joinSwarm(worker, manager, 'worker');
});
afterAll(async () => {
  await hosts?.down();
});

/** Makes a secret or a config. */
async function make(kind: 'secrets' | 'configs', Name: string, text: string, more: object = {}) {
  const Data = Buffer.from(text).toString('base64');
  const body = { Name, Labels: {}, Data, ...more };
  const { status } = await manager.daemon.api('POST', `/v1.51/${kind}/create`, body);
  expect(status).toBe(201);
  return Data;
}

test('a config that is a template is filled in for each task', async () => {
  const text = 'key {{ secret "token" }} for {{ .Service.Name }} on {{ .Node.Hostname }}';
  await make('secrets', 'token', 'abc');
  await make('configs', 'ini', text, { Templating: { Name: 'golang' } });
  const options =
    '--quiet --update-monitor 1s --no-resolve-image --name tpl --mode global --secret token --config ini';
  await manager.mustDocker('service', 'create', ...options.split(' '), SLEEP);
  for (const host of hosts.all)
    expect(await inside(host, 'tpl', 'cat', '/ini')).toBe(`key abc for tpl on ${host.name}`);
});

test('a task reads its secret and its config as files, with owner and mode, and nobody else has them', async () => {
  const Data = await make('secrets', 'secrets', secret);
  await make('configs', 'configs', secret);
  await manager.mustDocker(
    ...'service create --quiet --update-monitor 1s --no-resolve-image --name app --constraint node.role==worker'.split(
      ' ',
    ),
    '--secret',
    'source=secrets,target=key,uid=7,gid=8,mode=0400',
    '--config',
    'source=configs,target=/etc/app.conf',
    SLEEP,
  );
  expect(await inside(worker, 'app', 'cat', '/run/secrets/key')).toBe(secret);
  expect(await inside(worker, 'app', 'cat', '/etc/app.conf')).toBe(secret);
  expect(await inside(worker, 'app', 'stat', '-c', '%u %g %a', '/run/secrets/key')).toBe('7 8 400');
  expect(await filesWith(worker, '/run/natswarm')).toHaveLength(2);
  expect(await filesWith(manager, '/run/natswarm')).toEqual([]);
  for (const host of hosts.all) expect(await filesWith(host, host.stateDir)).toEqual([]);
  const probe = join(hosts.dir, 'probe');
  await writeFile(probe, secret);
  expect(await onDisk(hosts.dir)).toEqual([probe]);
  expect(await toldPrograms()).toEqual([]);

  await manager.mustDocker('service', 'rm', 'app');
  const isGone = async (): Promise<boolean> =>
    (await filesWith(worker, '/run/natswarm')).length === 0;
  await until(isGone, 30_000, 'the files to go');
  const shown = await manager.daemon.api('GET', '/v1.51/secrets');
  expect(shown.text).not.toContain(Data);
});

test('a secret gets new content under its name: its services are updated to it, and go back with a rollback', async () => {
  await make('secrets', 'password', 'old');
  const options =
    '--quiet --update-monitor 1s --no-resolve-image --name db --constraint node.role==worker';
  await manager.mustDocker('service', 'create', ...options.split(' '), '--secret=password', SLEEP);
  const read = (): Promise<string> => inside(worker, 'db', 'cat', '/run/secrets/password');
  expect(await read()).toBe('old');
  const renew = (name: string): Promise<CommandResult> =>
    manager.daemon.natswarm({ input: 'new' }, 'secret', 'update', name, '-');
  expect(await renew('password')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('password is up to date; updating services: db\n'),
  });
  const reads = (text: string) => async (): Promise<boolean> =>
    (await read().catch(() => '')) === text;
  await until(reads('new'), 60_000, 'the new password');
  expect(await manager.mustDocker('secret', 'ls', '--format', '{{.Name}}')).toContain('password');
  await manager.mustDocker('service', 'rollback', '--quiet', 'db');
  expect(await read()).toBe('old');
  expect(await renew('nothing')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('secret nothing not found'),
  });
  await manager.mustDocker('service', 'rm', 'db');
});
