// Deploys and rollbacks while a real registry limits the rate, fails, loses a tag or refuses logins. Each test continues with the stack of the one before.

import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import {
  insecureRegistries,
  password,
  setUser,
  startServer,
} from '../support/applications/faulty-registry.ts';
import { type CommandResult, SLEEP } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { build, markOf, mixedStore } from '../support/images.ts';
import { containerOf, join, said, swarmOfManagers } from '../support/swarm-hosts.ts';

const subnet = '10.77.50';
const manifestUnknown = '{"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]}';
const stopped = new AbortController();
let hosts: Hosts;
let manager: Host;
let worker: Host;
let dir: string;
let registry: string;
let isPublic = true;
/** The registry responds with 404 instead of 401 to requests for an image. */
let hidesImages = false;
let fault: number | 'disconnect' | 'silence' | 'token' | undefined;
let tokenRequests = 0;

/** Responds as a registry whose token server is out of order. */
function failTokens(url = '', res: ServerResponse): void {
  const headers = { 'content-type': 'application/json' };
  if (url.startsWith('/token')) {
    tokenRequests += 1;
    const errors = [{ code: 'UNAVAILABLE', message: 'service unavailable' }];
    res.writeHead(503, headers).end(JSON.stringify({ errors }));
  } else {
    const challenge = `Bearer realm="http://${registry}/token",service="test"`;
    res.writeHead(401, { ...headers, 'www-authenticate': challenge }).end('{}');
  }
}

/** Starts a proxy in front of the registry. While the registry is public, the proxy logs in for its clients. */
async function startFront(socketPath: string): Promise<string> {
  const host = `${subnet}.253`;
  const authorization = `Basic ${btoa(`ci:${password}`)}`;
  const server = createServer((req, res) => {
    if (fault === 'disconnect') return void res.destroy();
    if (fault === 'token') return failTokens(req.url, res);
    if (fault && req.url !== '/v2/') {
      if (fault !== 'silence') res.writeHead(fault).end('try again later');
      return;
    }
    const headers = { ...req.headers, ...(isPublic && { authorization }) };
    const upstream = request(
      { socketPath, method: req.method, path: req.url, headers },
      (reply) => {
        if (hidesImages && reply.statusCode === 401 && req.url !== '/v2/') {
          reply.resume();
          res.writeHead(404, { 'content-type': 'application/json' }).end(manifestUnknown);
        } else reply.pipe(res.writeHead(reply.statusCode ?? 502, reply.headers));
      },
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

const serviceOn = (host: Host, name: string): object => ({
  image: `${registry}/${name}`,
  restart: 'always',
  stop_grace_period: '0s',
  deploy: {
    placement: { constraints: [`node.hostname==${host.name}`] },
    update_config: { monitor: '1s' },
  },
});

/** Writes the Compose file. `db` runs with the classic image store, and `web` with the containerd store. */
function writeStack(version: string, name = 'app:main'): void {
  const web = { ...serviceOn(worker, name), environment: { version } };
  const services = { db: serviceOn(manager, name), web };
  writeFileSync(`${dir}/compose.yaml`, JSON.stringify({ services }));
}

/** Deploys another stack than `shop`. Its builds do not use buildx. */
function deployOther(stack: string, services: object, ...flags: string[]): Promise<CommandResult> {
  const file = `${dir}/${stack}.yaml`;
  writeFileSync(file, JSON.stringify({ services }));
  const env = { DOCKER_CONFIG: dir, DOCKER_BUILDKIT: '0' };
  return manager.daemon.natswarm({ env }, 'deploy', `--file=${file}`, stack, ...flags);
}

/** Deploys the stack `blog`, whose `db` and `cache` run one tag with both image stores. */
const deployBlog = (tag: string, ...flags: string[]): Promise<CommandResult> =>
  deployOther(
    'blog',
    {
      db: serviceOn(manager, tag),
      cache: serviceOn(worker, tag),
      web: serviceOn(manager, 'web:main'),
    },
    ...flags,
  );

/** Pushes `web:main` again, and checks that a deploy ships it although the registry no longer has `db:1`. */
async function expectOnlyWebShips(...flags: string[]): Promise<void> {
  const unchanged = (): Promise<readonly string[]> =>
    Promise.all([containerOf(manager, 'blog_db'), containerOf(worker, 'blog_cache')]);
  const [before, mark] = [await unchanged(), await publish('web:main')];
  const warning = 'db:1 is no longer in its registry';
  expect(await exits(2, deployBlog('db:1', '--dry-run', ...flags))).toContain(warning);
  expect(await exits(0, deployBlog('db:1', ...flags))).toContain(warning);
  expect(await unchanged()).toEqual(before);
  expect(await markOf(manager, await containerOf(manager, 'blog_web'))).toBe(mark);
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
    engineArgs: [insecureRegistries, mixedStore(n)],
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
  hidesImages = false;
});

afterAll(async () => {
  stopped.abort();
  await hosts?.down();
});

test.each([429, 503, 'disconnect', 'silence', 'token'] as const)(
  'an unchanged service keeps its container while a public registry fails with %s',
  async (kind) => {
    const [db, web] = await containers();
    writeStack(String(kind));
    fault = kind;
    const planned = await exits(2, deploy('--dry-run'));
    expect(planned).toContain('keeps its current digest');
    expect(planned).not.toContain('service shop_db');
    expect(await exits(1, deploy())).toContain('keeps its current digest');
    expect(await containers()).toEqual([db, expect.not.stringContaining(web)]);
    fault = undefined;
    await exits(0, deploy('--dry-run'));
  },
);

test('a deploy that misses a new build exits with 1, but its release succeeds, and both remedies work', async () => {
  const [[db, web], mark] = [await containers(), await publish()];
  writeStack('missed');
  fault = 429;
  const output = await exits(1, deploy('--rollback-on-failure'));
  expect(output).toContain(`a new build of ${registry}/app:main may not have been deployed`);
  expect(await containers()).toEqual([db, expect.not.stringContaining(web)]);
  const releases = await exits(0, manager.daemon.natswarm({}, 'release', 'ls', 'shop'));
  expect(releases).not.toMatch(/failed|rolled/);
  await exits(1, deploy('--detach'));
  await exits(0, deploy('--resolve-image=changed'));
  fault = undefined;
  await exits(0, deploy());
  await expectMark(mark);
});

test('a service with a version tag is updated while the registry is unavailable', async () => {
  await publish('db:16.4');
  const deployDb = (version: string): Promise<CommandResult> =>
    deployOther('pinned', { db: { ...serviceOn(manager, 'db:16.4'), environment: { version } } });
  await exits(0, deployDb('first'));
  const before = await containerOf(manager, 'pinned_db');
  fault = 429;
  expect(await exits(0, deployDb('second'))).toContain('keeps its current digest');
  expect(await containerOf(manager, 'pinned_db')).not.toBe(before);
});

test('a new tag fails the release before any change while the token server is unavailable', async () => {
  await publish('app:2');
  const before = await containers();
  fault = 'token';
  tokenRequests = 0;
  const services = { db: serviceOn(manager, 'app:main'), web: serviceOn(worker, 'app:2') };
  expect(await exits(1, deployOther('shop', services))).toContain('nothing was changed');
  expect(await containers()).toEqual(before);
  expect(tokenRequests).toBeLessThan(40);
});

test('--resolve-image changed keeps the platforms with the digest, so it adds no release', async () => {
  const releases = async (): Promise<number> =>
    (await exits(0, manager.daemon.natswarm({}, 'release', 'ls', 'shop'))).split('\n').length;
  const before = await releases();
  await exits(0, deploy('--resolve-image=changed', '--dry-run'));
  await exits(0, deploy('--resolve-image=changed'));
  expect(await releases()).toBe(before);
});

test('without a login, services keep the digest of a deleted tag, but a changed tag must exist', async () => {
  await publish('db:1');
  await publish('web:main');
  await exits(0, deployBlog('db:1'));
  rmSync(`${dir}/docker/registry/v2/repositories/db/_manifests/tags/1`, { recursive: true });
  // The docker CLI is not logged in yet, so it sends an empty credential.
  await expectOnlyWebShips('--with-registry-auth');
  expect(await exits(1, deployBlog('db:2'))).toContain('could not get the image');
});

test('a build with pull: true gets its base from the registry, and other builds get the project’s', async () => {
  const [image, pushed] = [`${registry}/base:1`, await publish('base:1')];
  const building = (name: string, dockerfile: string, pull = false): object => {
    mkdirSync(`${dir}/${name}`);
    writeFileSync(`${dir}/${name}/Dockerfile`, dockerfile);
    return { build: { context: name, pull }, deploy: { replicas: 0 } };
  };
  const services = {
    base: { ...building('base', `FROM ${SLEEP}\nLABEL mark=built`), image },
    pulling: building('pulling', `FROM ${image}`, true),
    plain: building('plain', `FROM ${image}`),
  };
  await exits(0, deployOther('built', services));
  const marks = Object.keys(services).map(async (name) => {
    const format = '--format={{.Spec.TaskTemplate.ContainerSpec.Image}}';
    return markOf(manager, await manager.mustDocker('service', 'inspect', format, `built_${name}`));
  });
  expect(await Promise.all(marks)).toEqual(['built', pushed, 'built']);
  await exits(0, deployOther('built', services, '--dry-run'));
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

test('with a login, services keep the digest of a deleted tag only while the registry accepts it', async () => {
  hidesImages = true;
  await expectOnlyWebShips();

  await rotateUser('renewed');
  for (const flags of [['--dry-run'], []]) {
    const output = await exits(1, deployBlog('db:1', ...flags));
    expect(output).toMatch(/web:main: .*expired login/);
    expect(output).toContain(`natswarm registry login ${registry}`);
  }
  // The client's own credential counts too.
  await expectOnlyWebShips('--with-registry-auth');
});

test('a rollback is refused if only a node that cannot run the service has the digest', async () => {
  await rotateUser('job4');
  await worker.engine.mustDocker('system', 'prune', '--all', '--force');
  expect(await exits(1, rollBack())).toContain('refused by its registry');
  hidesImages = true;
  expect(await exits(1, rollBack())).toMatch(/not served .*natswarm registry login/);
});

test('a local build takes the place of the digest, as the dry run predicts', async () => {
  const mark = await build(manager, `${registry}/app:main`);
  fault = 429;
  expect(await exits(2, deploy('--dry-run'))).toContain('shop_db: its tasks are replaced');
  expect(await exits(0, deploy())).not.toContain('keeps its current digest');
  await expectMark(mark);
});
