// Deploys and rollbacks while a real registry limits the rate, fails, loses a tag or refuses logins. Each test continues with the stack of the one before.

import { once } from 'node:events';
import { mkdtempSync, renameSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import {
  insecureRegistries,
  password,
  setUser,
  startServer,
} from '../support/applications/faulty-registry.ts';
import { type CommandResult, run } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { build, containerdStore, markOf } from '../support/images.ts';
import { releasedProgram } from '../support/released-program.ts';
import { containerOf, join, said, swarmOfManagers } from '../support/swarm-hosts.ts';

const subnet = '10.77.50';
const stopped = new AbortController();
let hosts: Hosts;
let manager: Host;
let worker: Host;
let dir: string;
let registry: string;
let isPublic = true;
let fault: number | 'disconnect' | 'silence' | undefined;

/** Starts a proxy in front of the registry. While the registry is public, the proxy logs in for its clients. */
async function startFront(socketPath: string): Promise<string> {
  const host = `${subnet}.253`;
  const authorization = `Basic ${btoa(`ci:${password}`)}`;
  const server = createServer((req, res) => {
    if (fault === 'disconnect') return void res.destroy();
    if (fault && req.url !== '/v2/')
      return void (fault === 'silence' || res.writeHead(fault).end('try again later'));
    const headers = { ...req.headers, ...(isPublic && { authorization }) };
    const upstream = request({ socketPath, method: req.method, path: req.url, headers }, (reply) =>
      reply.pipe(res.writeHead(reply.statusCode ?? 502, reply.headers)),
    );
    req.pipe(upstream).on('error', () => res.destroy());
  });
  await once(server.listen({ host, port: 0, signal: stopped.signal }), 'listening');
  return `${host}:${(server.address() as AddressInfo).port}`;
}

/** Resolves with the mark of a new image that only the registry has. */
async function publish(name = 'app:main'): Promise<string> {
  const image = `${registry}/${name}`;
  const mark = await build(manager, image);
  await manager.engine.mustDocker(`--config=${dir}`, 'push', image);
  await manager.engine.mustDocker('rmi', image);
  return mark;
}

/** Writes the Compose file. `db` runs with the classic image store, and `web` with the containerd store. */
function writeStack(version: string, name = 'app:main'): void {
  const on = (host: Host): object => ({
    image: `${registry}/${name}`,
    restart: 'always',
    stop_grace_period: '0s',
    deploy: {
      placement: { constraints: [`node.hostname==${host.name}`] },
      update_config: { monitor: '1s' },
    },
  });
  const services = { db: on(manager), web: { ...on(worker), environment: { version } } };
  writeFileSync(`${dir}/compose.yaml`, JSON.stringify({ services }));
}

const deployArgs = (): string[] => ['deploy', `--file=${dir}/compose.yaml`, 'shop'];
const deploy = (...flags: string[]): Promise<CommandResult> =>
  manager.daemon.natswarm({ env: { DOCKER_CONFIG: dir } }, ...deployArgs(), ...flags);
const rollBack = (): Promise<CommandResult> =>
  manager.daemon.natswarm({}, 'release', 'rollback', '--force', 'shop');
const containers = (): Promise<[string, string]> =>
  Promise.all([containerOf(manager, 'shop_db'), containerOf(worker, 'shop_web')]);

async function expectMark(mark: string): Promise<void> {
  const [db, web] = await containers();
  expect([await markOf(manager, db), await markOf(worker, web)]).toEqual([mark, mark]);
}

/** Checks a command's exit code, and resolves with its output. */
async function exits(code: number, command: Promise<CommandResult>): Promise<string> {
  const result = await command;
  expect(result).toEqual({ ...result, code });
  return said(result);
}

/** Lets all earlier credentials expire, and logs the docker CLI in with a new one. */
async function rotateUser(user: string): Promise<void> {
  isPublic = false;
  setUser(dir, user);
  await manager.engine.mustDocker(`--config=${dir}`, 'login', '-u', user, '-p', password, registry);
}

function logIn(user: string): Promise<string> {
  const args = ['registry', 'login', registry, '-u', user, '--password-stdin'];
  return exits(0, manager.daemon.natswarm({ input: password }, ...args));
}

beforeAll(async () => {
  hosts = await startHosts(2, { subnet }, (n) => ({
    engineArgs: [insecureRegistries, ...(n === 2 ? [containerdStore] : [])],
  }));
  [manager, worker] = hosts.all as [Host, Host];
  await Promise.all([
    hosts.loadImage(),
    hosts.startDaemons(),
    hosts.connectMachine(`nsw${process.pid}`),
  ]);
  await swarmOfManagers([manager]);
  await join(worker, manager, 'worker');
  dir = mkdtempSync(`${hosts.dir}/registry-`);
  setUser(dir, 'ci');
  registry = await startFront(await startServer(dir, stopped.signal));
  await publish();
  // In the containerd store, this outdated image looks like a local build.
  await worker.engine.mustDocker('pull', `${registry}/app:main`);
  await publish();
  writeStack('first');
  await exits(0, deploy());
});

afterEach(() => {
  fault = undefined;
});

afterAll(async () => {
  stopped.abort();
  await hosts?.down();
});

test.each([429, 503, 'disconnect', 'silence'] as const)(
  'an unchanged service keeps its container while a public registry fails with %s',
  async (kind) => {
    const [db, web] = await containers();
    writeStack(String(kind));
    fault = kind;
    const planned = await exits(2, deploy('--dry-run'));
    expect(planned).toContain('keeps its current digest');
    expect(planned).not.toContain('service shop_db');
    expect(await exits(0, deploy())).toContain('keeps its current digest');
    expect(await containers()).toEqual([db, expect.not.stringContaining(web)]);
    fault = undefined;
    await exits(0, deploy('--dry-run'));
  },
);

test('--resolve-image changed keeps the platforms with the digest, so it adds no release', async () => {
  const releases = async (): Promise<number> =>
    (await exits(0, manager.daemon.natswarm({}, 'release', 'ls', 'shop'))).split('\n').length;
  const before = await releases();
  await exits(0, deploy('--resolve-image=changed', '--dry-run'));
  await exits(0, deploy('--resolve-image=changed'));
  expect(await releases()).toBe(before);
});

test('a deploy fails if the registry has lost the tag', async () => {
  const before = await containers();
  const tags = `${dir}/docker/registry/v2/repositories/app/_manifests/tags`;
  renameSync(`${tags}/main`, `${tags}/other`);
  expect(await exits(1, deploy('--dry-run'))).toContain('no longer has this tag');
  expect(await exits(1, deploy())).toContain('no longer has this tag');
  expect(await containers()).toEqual(before);
});

test('a pull without a login names the remedy', async () => {
  await rotateUser('job1');
  await publish('private:1');
  writeStack('private', 'private:1');
  const output = await exits(1, deploy());
  for (const name of ['shop_db', 'shop_web'])
    expect(output).toMatch(new RegExp(`${name} .*natswarm registry login ${registry}`));
});

test('a deploy uses the services’ credential, and a rollback the nodes’ digests after it has expired', async () => {
  writeStack('job');
  const good = await publish();
  await exits(0, deploy('--with-registry-auth'));
  const bad = await publish();
  await exits(0, deploy());
  await expectMark(bad);

  await rotateUser('job2');
  await exits(0, rollBack());
  await expectMark(good);
});

test('a deploy with an expired login changes nothing, and both remedies work', async () => {
  await logIn('job2');
  await rotateUser('job3');
  const mark = await publish();
  const before = await containers();
  const earlier = [process.execPath, releasedProgram('9b3a56a3', dir), ...deployArgs()];
  await exits(0, run(earlier, { env: { DOCKER_HOST: `unix://${manager.daemon.socket}` } }));

  writeStack('expired');
  for (const flags of [['--dry-run'], ['--detach'], []]) {
    const output = await exits(1, deploy(...flags));
    expect(output).toContain(`natswarm registry login ${registry}`);
    expect(output).toContain('--resolve-image changed');
  }
  await exits(0, rollBack());
  expect(await containers()).toEqual(before);

  await exits(0, deploy('--resolve-image=changed'));
  expect(await containers()).toEqual([before[0], expect.not.stringContaining(before[1])]);
  await logIn('job3');
  await exits(0, deploy());
  await expectMark(mark);
});

test('a rollback is refused if only a node that cannot run the service has the digest', async () => {
  await rotateUser('job4');
  await worker.engine.mustDocker('system', 'prune', '--all', '--force');
  expect(await exits(1, rollBack())).toContain('refused by its registry');
});

test('a local build takes the place of the digest, as the dry run predicts', async () => {
  const mark = await build(manager, `${registry}/app:main`);
  fault = 429;
  expect(await exits(2, deploy('--dry-run'))).toContain('shop_db: its tasks are replaced');
  expect(await exits(0, deploy())).not.toContain('keeps its current digest');
  await expectMark(mark);
});
