// Builds with buildx in the containerd store: that they reach the other nodes, and that equal ones restart nothing.

import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { digestOf } from '../../storage/images/manifest.ts';
import { type CommandResult, run, SLEEP, stores, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { createOn, imageOf, stateOf } from '../support/images.ts';
import { tools } from '../support/real-apps.ts';
import { daemonOf, releasedProgram } from '../support/released-program.ts';
import { containerOf, join, said, swarmOfManagers, untilManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;
let program: string;
let env: Readonly<Record<string, string>>;

/** Writes a Dockerfile, and returns a service that builds it and runs on the worker. */
function building(name: string, dockerfile: string, options: object = {}): object {
  const context = `${manager.dir}/${name}`;
  mkdirSync(context, { recursive: true });
  writeFileSync(`${context}/Dockerfile`, dockerfile);
  const placement = { constraints: ['node.role==worker'] };
  return {
    build: { context, ...options },
    restart: 'always',
    deploy: { placement, update_config: { monitor: '1s' } },
  };
}

function deployArgs(stack: string, services: object): readonly string[] {
  const file = `${manager.dir}/${stack}.yaml`;
  writeFileSync(file, JSON.stringify({ name: stack, services }));
  return ['deploy', `--file=${file}`];
}

async function deploy(stack: string, services: object, ...flags: string[]): Promise<void> {
  const result = await manager.daemon.natswarm({ env }, ...deployArgs(stack, services), ...flags);
  expect(result).toEqual({ ...result, code: 0 });
}

const docker = (...args: string[]): Promise<CommandResult> =>
  run(['docker', ...args], { env: { ...env, DOCKER_HOST: `unix://${manager.engine.socket}` } });

/** Deploys with the CLI of 0.5.0. */
async function deployReleased(stack: string, services: object): Promise<void> {
  const host = `--host=unix://${manager.daemon.socket}`;
  const result = await run([process.execPath, program, ...deployArgs(stack, services), host], {
    env,
  });
  expect(result).toEqual({ ...result, code: 0 });
}

/** 0.5.0 creates the swarm and builds a base, before its manager is upgraded. It cannot open a swarm that this version has created. */
async function upgradeWithOldBuilds(): Promise<void> {
  const released = daemonOf(manager, program);
  await Promise.all([manager.loadImage(), released.start(60_000), worker.startDaemon()]);
  await swarmOfManagers([manager]);
  const onManager = { deploy: { placement: { constraints: ['node.role==manager'] } } };
  await deployReleased('old', {
    app: { ...building('old-app', `FROM ${SLEEP}\nRUN echo old >/old`), ...onManager },
    child: { ...building('old-child', 'FROM old-app\nRUN echo child >/child'), ...onManager },
  });
  await released.signal('SIGTERM');
  await manager.startDaemon();
  await untilManagers([manager]);
  await join(worker, manager, 'worker');
}

beforeAll(async () => {
  hosts = await startHosts(2, { engineArgs: [stores.containerd] });
  [manager, worker] = hosts.all as [Host, Host];
  program = releasedProgram('4c47de7e', manager.dir);
  const plugins = `${manager.dir}/config/cli-plugins`;
  mkdirSync(plugins, { recursive: true });
  for (const name of ['docker-buildx', 'docker-compose'])
    symlinkSync(`${tools}/bin/${name}`, `${plugins}/${name}`);
  env = { DOCKER_CONFIG: `${manager.dir}/config` };
  await upgradeWithOldBuilds();
});
afterAll(() => hosts?.down());

test('a base that 0.5.0 has built reaches other nodes after the upgrade, without another deploy', async () => {
  const move = ['--constraint-rm=node.role==manager', '--constraint-add=node.role==worker'];
  await manager.mustDocker('service', 'update', '--quiet', ...move, 'old_app');
  const container = await containerOf(worker, 'old_app');
  expect(await worker.engine.mustDocker('exec', container, 'cat', '/old')).toBe('old');
});

test('builds that other builds use in FROM and COPY --from reach the other nodes', async () => {
  await deploy('shop', {
    app: building('app', `FROM ${SLEEP}\nRUN echo app >/app`),
    assets: building('assets', `FROM ${SLEEP}\nRUN echo assets >/assets`),
    worker: building('worker', 'FROM shop-app\nCOPY --from=shop-assets /assets /assets'),
  });
  for (const name of ['app', 'assets']) {
    const container = await containerOf(worker, `shop_${name}`);
    expect(await worker.engine.mustDocker('exec', container, 'cat', `/${name}`)).toBe(name);
  }
});

test('a task says that the origin of a manually built base is unknown, and its remedy works', async () => {
  building('base', `FROM ${SLEEP}\nRUN echo base >/base`);
  building('derived', 'FROM base\nRUN echo derived >/derived');
  for (const name of ['base', 'derived'])
    expect(await docker('build', `--tag=${name}`, `${manager.dir}/${name}`)).toMatchObject({
      code: 0,
    });
  // the second service is not pinned, because the manager's node knows the image's mark by then
  for (const service of ['manual', 'unpinned']) {
    await createOn(manager, worker, service, '--restart-delay=1s', 'base');
    const errors = async (): Promise<readonly string[]> =>
      (await stateOf(manager, service)).match(/^Rejected .*/gm) ?? [];
    await until(async () => (await errors()).length > 1, 30_000, 'two tasks to be rejected');
    for (const error of await errors())
      expect(error).toMatch(/origin is unknown.*--label rebuilt=1/);
  }

  await docker('build', '--label', 'rebuilt=1', '--tag=base', `${manager.dir}/base`);
  for (const service of ['manual', 'unpinned']) {
    await manager.mustDocker('service', 'update', '--force', '--detach', service);
    await until(async () => /^Running/m.test(await stateOf(manager, service)), 30_000, 'the task');
  }
});

test('a build with provenance restarts nothing, also after 0.5.0 has deployed it, until only its health check changes', async () => {
  const withCheck = (seconds: number): object => {
    const check = `HEALTHCHECK --interval=${seconds}s CMD true`;
    return {
      web: building('web', `FROM ${SLEEP}\nRUN echo web >/web\n${check}`, { provenance: true }),
    };
  };
  await deployReleased('blog', withCheck(1));
  const [container, id] = [
    await containerOf(worker, 'blog_web'),
    said(await docker('images', '-q', 'blog-web:latest')),
  ];
  await deploy('blog', withCheck(1));
  expect(said(await docker('images', '-q', 'blog-web:latest'))).not.toBe(id);
  expect(await containerOf(worker, 'blog_web')).toBe(container);
  await deploy('blog', withCheck(1), '--dry-run');

  await deploy('blog', withCheck(2));
  const format = '--format={{.Config.Healthcheck.Interval}}';
  expect(
    await worker.engine.mustDocker('inspect', format, await containerOf(worker, 'blog_web')),
  ).toBe('2s');
});

/** Loads a copy of an image whose manifest has the other media type, as the other major version of the engine builds it. */
async function loadWithOtherMediaType(image: string, repo: string): Promise<string> {
  const dir = `${manager.dir}/layout`;
  mkdirSync(dir);
  await manager.engine.mustDocker('save', `--output=${dir}.tar`, image);
  await run(['tar', '-xf', `${dir}.tar`, '-C', dir]);
  const read = (path: string): { mediaType: string; manifests: [{ digest: string }] } =>
    JSON.parse(readFileSync(`${dir}/${path.replace(':', '/')}`, 'utf8')) as never;
  const manifest = read(`blobs/${read('index.json').manifests[0].digest}`);
  const mediaType = manifest.mediaType.includes('oci')
    ? 'application/vnd.docker.distribution.manifest.v2+json'
    : 'application/vnd.oci.image.manifest.v1+json';
  const bytes = Buffer.from(JSON.stringify({ ...manifest, mediaType }));
  const digest = digestOf(bytes);
  const name = `${repo}:${digest.slice(7, 19)}`;
  const annotations = { 'io.containerd.image.name': `docker.io/library/${name}` };
  const manifests = [{ mediaType, digest, size: bytes.length, annotations }];
  writeFileSync(`${dir}/blobs/${digest.replace(':', '/')}`, bytes);
  writeFileSync(`${dir}/index.json`, JSON.stringify({ schemaVersion: 2, manifests }));
  await run(['tar', '-cf', `${dir}.tar`, '-C', dir, 'blobs', 'index.json', 'oci-layout']);
  await manager.loadImage(`${dir}.tar`);
  return name;
}

test('a build whose manifest differs only by its media type restarts nothing', async () => {
  const api = building('api', `FROM ${SLEEP}\nRUN echo api >/api`);
  await deploy('wiki', { api });
  const earlier = await loadWithOtherMediaType(await imageOf(manager, 'wiki_api'), 'wiki-api');
  expect(earlier).not.toBe(await imageOf(manager, 'wiki_api'));
  await deploy('wiki', { api: { ...api, build: undefined, image: earlier } });
  const container = await containerOf(worker, 'wiki_api');
  await deploy('wiki', { api });
  expect([await imageOf(manager, 'wiki_api'), await containerOf(worker, 'wiki_api')]).toEqual([
    earlier,
    container,
  ]);
});
