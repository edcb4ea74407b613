// What a swarm needs after months: new registry tokens and new secrets.

import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Programs } from '../support/bus-clients.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { build, mixedStore, createOn, stateOf, untilState } from '../support/images.ts';
import { startRegistry } from '../support/registry.ts';
import { containerOf, join, said, swarmOfManagers } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

const registry = '10.77.48.1:5000';
let hosts: Hosts;
let manager: Host;
let worker: Host;
let programs: Programs;

beforeAll(async () => {
  hosts = await startHosts(2, { subnet: '10.77.48' }, (n) => ({
    engineArgs: [`--insecure-registry=${registry}`, mixedStore(n)],
  }));
  [manager, worker] = hosts.all as [Host, Host];
  await Promise.all([
    hosts.loadImage(),
    hosts.startDaemons(),
    hosts.connectMachine(`nsu${process.pid}`),
  ]);
  await swarmOfManagers([manager]);
  await join(worker, manager, 'worker');
  programs = new Programs(manager);
});

afterAll(async () => {
  await programs.close();
  await hosts.down();
});

const withInput = async (input: string, ...args: string[]): Promise<string> =>
  said(await manager.daemon.natswarm({ input }, ...args));

/** All that users and their monitoring can read. */
async function everythingShown(): Promise<string> {
  const objects = await Promise.all(
    ['/services', '/tasks', '/natswarm/registries'].map((path) => manager.daemon.api('GET', path)),
  );
  const events = await manager.mustDocker('events', '--since=1', '--until=0s');
  return [
    JSON.stringify(objects),
    events,
    await mustRun(manager, 'audit'),
    manager.daemon.log(),
    worker.daemon.log(),
  ].join();
}

test('after a token has expired, one login lets another node pull, and restarts nothing', async () => {
  const [image, tokenFile] = [`${registry}/private:1`, `${hosts.dir}/token`];
  const asUser = (...args: string[]): Promise<string> =>
    manager.mustDocker(`--config=${manager.dir}/docker`, ...args);
  const login = (token: string): Promise<string> =>
    withInput(`${token}\n`, 'registry', 'login', registry, '-u', 'ci', '--password-stdin');
  writeFileSync(tokenFile, 'ci:old-token');
  await startRegistry(manager.engine, 5_000, manager.ip, tokenFile);
  await manager.allow(5_000);
  await asUser('login', '--username=ci', '--password=old-token', registry);
  await build(manager, image);
  await asUser('push', image);
  await manager.engine.mustDocker('rmi', image);
  await asUser(
    'service',
    'create',
    '--detach',
    '--with-registry-auth',
    '--name=app',
    '--restart-delay=1s',
    image,
  );
  await untilState(manager, 'app', /^Running/);
  const task = await manager.mustDocker('service', 'ps', '--quiet', 'app');

  writeFileSync(tokenFile, 'ci:new-token?>');
  expect(await login('new-token?>')).toContain(`All nodes now pull from ${registry} as ci`);
  expect(await login('wrong-token')).toContain('failed, and nothing was changed');
  expect(await manager.mustDocker('service', 'ps', '--quiet', 'app')).toBe(task);
  const node = await manager.mustDocker('service', 'ps', '--format={{.Node}}', 'app');
  await manager.mustDocker('node', 'update', '--availability=drain', node);
  await untilState(manager, 'app', /^Running.*\nShutdown/);
  await manager.mustDocker('node', 'update', '--availability=active', node);
  expect(await everythingShown()).not.toMatch(/(new|wrong)-token|eyJ1c2Vy/);
  expect(await mustRun(manager, 'audit')).toContain(registry);
  await manager.mustDocker('service', 'rm', 'app');
});

test('bus clients manage logins and the proxy only with the permission', async () => {
  const [reader, admin] = [
    await programs.letIn('reader', 'services'),
    await programs.letIn('admin', 'admin'),
  ];
  for (const act of [
    () => reader.logout(registry),
    () => reader.login(registry, 'a', 'b'),
    () => reader.list('registry'),
    () => reader.proxy().enable({}),
    () => reader.proxy().disable(),
  ])
    await expect(act()).rejects.toMatchObject({ code: 'PermissionDenied' });
  await admin.login(registry, 'ci', 'new-token?>');
  expect((await admin.list('registry')).items).toEqual([
    { ID: registry, Username: 'ci', UpdatedAt: expect.any(String) },
  ]);
  await admin.logout(registry);
  expect(await mustRun(manager, 'registry', 'ls')).not.toContain(registry);

  await admin.proxy().enable({
    email: 'ops@example.org',
    directory: 'https://ca.invalid/',
    constraints: ['node.labels.edge==true'],
  });
  await createOn(
    manager,
    worker,
    'site',
    '--replicas=0',
    '--label=natswarm.http.host=a.example',
    SLEEP,
  );
  expect((await reader.list('proxy')).items).toMatchObject([{ ID: 'a.example', Pending: true }]);
  await expect(admin.proxy().retry('b.example')).rejects.toMatchObject({ code: 'NotFound' });
  await admin.proxy().disable();
});

test('a secret is a variable in the container only, and its updates and rollbacks roll out', async () => {
  const untilValue = (value: string): Promise<void> =>
    until(
      async () => {
        const id = await containerOf(worker, 'db').catch(() => 'none');
        return (
          (await worker.engine.docker('exec', id, 'sh', '-c', 'printf %s "$PASSWORD"')).stdout ===
          value
        );
      },
      30_000,
      value,
    );
  writeFileSync(`${hosts.dir}/password`, 'hush {{.Task.ID}} ü=1\n');
  await manager.mustDocker('secret', 'create', 'password', `${hosts.dir}/password`);
  await createOn(
    manager,
    worker,
    'db',
    '--secret=password',
    '--container-label=natswarm.secrets.env=PASSWORD=password',
    SLEEP,
  );
  await untilValue('hush {{.Task.ID}} ü=1');
  await withInput('hush 2', 'secret', 'update', 'password', '-');
  await untilValue('hush 2');
  await withInput('hush\0', 'secret', 'update', 'password', '-');
  await until(
    async () => (await stateOf(manager, 'db')).includes('must be UTF-8 text'),
    30_000,
    'the error',
  );
  expect(await everythingShown()).not.toContain('hush');
  await manager.mustDocker('service', 'rollback', '--detach', 'db');
  await untilValue('hush 2');
});
