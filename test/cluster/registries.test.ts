// Private registries: digests, changing passwords, and the removal of what nodes have pulled.

import { mkdirSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { EngineClient } from '../../engine/engine-client.ts';
import { ImageCleanup } from '../../storage/images/cleanup.ts';
import { inspectImage, keyOf } from '../../engine/engine-images.ts';
import { storedList } from '../../storage/stored-list.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { build, mixedStore, createOn, imageOf, markOf, runningMark } from '../support/images.ts';
import { startRegistry } from '../support/registry.ts';
import { containerOf, join, said, swarmOfManagers } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

const [registry, other] = ['10.77.49.1:5000', '10.77.49.1:5001'];
let hosts: Hosts;
let manager: Host;
let worker: Host;

const asUser = (...args: string[]): Promise<string> =>
  manager.mustDocker(`--config=${manager.dir}/user`, ...args);

/** Both registries accept only this password from now on. The user logs in to the first. */
async function setPassword(password: string): Promise<void> {
  writeFileSync(`${hosts.dir}/password`, `ci:${password}`);
  await asUser('login', '--username=ci', `--password=${password}`, registry);
}

/** Resolves with the mark of a new image that only the registry has. */
async function publish(image: string): Promise<string> {
  const mark = await build(manager, image);
  await asUser('push', image);
  await manager.engine.mustDocker('rmi', image);
  return mark;
}

const has = async ({ engine }: Host, image: string): Promise<boolean> =>
  (await engine.docker('image', 'inspect', image)).code === 0;

const untilMark = (host: Host, service: string, mark: string): Promise<void> =>
  until(
    async () =>
      (await containerOf(host, service)
        .then((id) => markOf(host, id))
        .catch(() => '')) === mark,
    30_000,
    `${service} to run ${mark} on ${host.name}`,
  );

/** Also waits until their containers are gone. */
async function removeServices(...names: string[]): Promise<void> {
  await manager.mustDocker('service', 'rm', ...names);
  for (const { engine } of hosts.all)
    await until(async () => (await engine.mustDocker('ps', '-aq')) === '', 30_000, 'no containers');
  await until(
    async () => (await manager.daemon.api('GET', '/tasks')).text.trim() === '[]',
    30_000,
    'no tasks',
  );
}

beforeAll(async () => {
  hosts = await startHosts(2, { subnet: '10.77.49' }, (n) => ({
    engineArgs: ['--insecure-registry=10.77.49.0/24', mixedStore(n)],
  }));
  [manager, worker] = hosts.all as [Host, Host];
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers([manager]);
  await join(worker, manager, 'worker');
  for (const port of [5_000, 5_001]) {
    await startRegistry(manager.engine, port, manager.ip, `${hosts.dir}/password`);
    await manager.allow(port);
  }
  await setPassword('first');
});

afterAll(async () => {
  await hosts?.down();
});

test('an automatic rollback pulls with the newest password', async () => {
  const [good, bad] = [`${registry}/app:good`, `${registry}/app:bad`];
  const mark = await publish(good);
  await publish(bad);
  const create =
    '--detach --with-registry-auth --name=app --update-failure-action=rollback --constraint=node.labels.app==1';
  await manager.mustDocker('node', 'update', '--label-add=app=1', 'h1');
  await asUser('service', 'create', ...create.split(' '), good);
  await untilMark(manager, 'app', mark);

  await setPassword('second');
  const update = '--detach --with-registry-auth --entrypoint=/missing';
  await asUser('service', 'update', ...update.split(' '), `--image=${bad}`, 'app');
  await until(async () => (await imageOf(manager, 'app')).startsWith(good), 30_000, 'the rollback');
  // h2 has never had the image
  await manager.mustDocker('node', 'update', '--label-add=app=1', 'h2');
  await manager.mustDocker('node', 'update', '--label-rm=app', 'h1');
  await untilMark(worker, 'app', mark);
  await removeServices('app');
});

test('every way to deploy pins the newest digest with the swarm’s login', async () => {
  const image = `${registry}/shop/web:1`;
  const login = ['registry', 'login', registry, '-u', 'ci', '--password-stdin'];
  expect(said(await manager.daemon.natswarm({ input: 'second' }, ...login))).toContain('as ci');
  const file = `${hosts.dir}/shop/compose.yaml`;
  mkdirSync(`${hosts.dir}/shop`);
  const web = {
    image,
    deploy: { placement: { constraints: ['node.hostname==h2'] } },
    restart: 'always',
  };
  writeFileSync(file, JSON.stringify({ services: { web } }));
  for (const _ of ['first push', 'same tag again']) {
    const mark = await publish(image);
    await mustRun(manager, 'deploy', '--file', file, 'shop');
    expect(await markOf(worker, await containerOf(worker, 'shop_web'))).toBe(mark);
  }

  const images = [await imageOf(manager, 'shop_web')];
  await publish(image);
  await manager.mustDocker('stack', 'deploy', '--detach', '--compose-file', file, 'shop');
  images.push(await imageOf(manager, 'shop_web'));
  await publish(image);
  await manager.mustDocker('service', 'create', '--detach', '--replicas=0', '--name=one', image);
  images.push(await imageOf(manager, 'one'));
  await publish(image);
  await manager.mustDocker('service', 'update', '--detach', `--image=${image}`, 'one');
  images.push(await imageOf(manager, 'one'));
  expect(new Set(images.map((one) => /@sha256:\w+$/.exec(one)?.[0] ?? 'none'))).toHaveProperty(
    'size',
    4,
  );
  expect(images.filter((one) => !one.includes('@'))).toEqual([]);

  // the other registry would accept the login; a worker does not have it
  const resolve = (host: Host, name: string) =>
    host.daemon.api('GET', `/distribution/${name}/json`);
  expect((await resolve(manager, `${other}/shop/web:1`)).text).toContain('no basic auth');
  expect((await resolve(worker, image)).text).toContain('no basic auth');
  await removeServices('one', 'shop_web');
});

test('with an expired login, a deploy fails, and the docker CLI warns and keeps the digest', async () => {
  const image = `${registry}/shop/web:1`;
  const deploy = ['deploy', '--file', `${hosts.dir}/shop/compose.yaml`, 'shop'];
  const run = (...flags: string[]) => manager.daemon.natswarm({}, ...deploy, ...flags);
  const template = (): Promise<string> =>
    manager.mustDocker('service', 'inspect', '--format={{json .Spec.TaskTemplate}}', 'shop_web');
  await mustRun(manager, ...deploy);
  const [before, container] = [await template(), await containerOf(worker, 'shop_web')];
  await setPassword('third');
  try {
    expect(await run('--dry-run')).toMatchObject({ code: 1 });
    expect(await run()).toMatchObject({ code: 1 });
    const result = await manager.daemon.docker('stack', 'deploy', '-dc', ...deploy.slice(2));
    expect(result).toMatchObject({ code: 0 });
    expect(said(result)).toContain(`Run "natswarm registry login ${registry}"`);
    expect(said(result)).toContain('keeps its current digest');
    expect(said(result)).not.toContain('not found');
    expect([await template(), await containerOf(worker, 'shop_web')]).toEqual([before, container]);
  } finally {
    await setPassword('second');
  }

  // Without a lookup, the image keeps its digest and its platforms, as the dry run predicts.
  const unresolved = '--resolve-image=changed';
  expect(before).toContain('Platforms');
  const predicted = said(await run(unresolved, '--dry-run'));
  expect(predicted).toContain('its tasks keep running');
  expect(predicted).not.toContain('Platforms');
  await mustRun(manager, ...deploy, unresolved);
  expect(await template()).toBe(before);
  expect(await containerOf(worker, 'shop_web')).toBe(container);
  expect(await run(unresolved, '--dry-run')).toMatchObject({ code: 0 });

  const unpin = ['--detach', '--no-resolve-image', `--image=${image}`, 'shop_web'];
  await manager.mustDocker('service', 'update', ...unpin);
  expect(await imageOf(manager, 'shop_web')).toBe(image);
  await removeServices('shop_web');
});

test.each([1, 2])(
  'prune on h%d removes what natswarm has pulled, and no tag of a user',
  async (n) => {
    const host = hosts.host(n);
    const named = (tag: string): string => `${registry}/old:${tag}-${n}`;
    const services = ['digest', 'tag', 'retagged', 'pulled', 'rollback'];
    for (const name of services) await publish(named(name));
    await host.engine.mustDocker(`--config=${manager.dir}/user`, 'pull', named('pulled'));
    await build(host, 'built:1');
    const ids: Record<string, string> = {};
    for (const name of services) {
      const resolve = name === 'digest' || name === 'retagged' ? ['--no-resolve-image=false'] : [];
      await createOn(manager, host, name, ...resolve, named(name));
      await runningMark(manager, host, name);
      ids[name] = await host.engine.mustDocker(
        'inspect',
        '--format={{.Image}}',
        await containerOf(host, name),
      );
    }
    await host.engine.mustDocker('tag', ids['retagged']!, `${registry}/old:mine`);
    await removeServices(...services);
    await createOn(manager, host, 'idle', '--replicas=0', named('rollback'));
    await manager.mustDocker(
      'service',
      'update',
      '--detach',
      '--no-resolve-image',
      `--image=${SLEEP}`,
      'idle',
    );

    await mustRun(manager, 'image', 'prune', '--force', '--node', host.name);
    const left: string[] = [];
    for (const name of services) if (await has(host, ids[name]!)) left.push(name);
    expect(left).toEqual(['retagged', 'pulled', 'rollback']);
    for (const tag of [`${registry}/old:mine`, named('pulled'), 'built:1'])
      expect(await has(host, tag)).toBe(true);
    await removeServices('idle');
  },
);

test.each([1, 2])(
  'automatic cleanup on h%d follows the same rule, after ten minutes',
  async (n) => {
    const host = hosts.host(n);
    const engine = new EngineClient(host.engine.socket);
    let now = Date.now();
    const events: string[] = [];
    const records = storedList<never>(`${host.dir}/records.json`);
    const cleanup = new ImageCleanup(
      engine,
      records,
      (event) => void events.push(event),
      () => now,
    );
    const bring = async (name: string) => {
      const record = await cleanup.trackPull(name);
      await build(host, name);
      await record();
      return (await inspectImage(engine, name))!;
    };
    const [pinned, replaced, newest] = [
      await bring('app:1'),
      await bring('app:1'),
      await bring('app:1'),
    ];
    await bring('shared:1');
    await host.engine.mustDocker('tag', 'shared:1', 'shared:mine');
    await bring('used:1');
    const keep = { references: ['docker.io/library/used:1', 'missing:1'], keys: [keyOf(pinned)] };
    await bring('twice:1');
    const record = await cleanup.trackPull('twice:2');
    await host.engine.mustDocker('tag', 'twice:1', 'twice:2');
    await record();
    const freeing = (await cleanup.removable(keep)).filter(({ name }) =>
      /^(shared|twice):/.test(name),
    );
    expect(Object.fromEntries(freeing.map(({ name, bytes }) => [name, bytes > 0]))).toEqual({
      'shared:1': false,
      'twice:1': false,
      'twice:2': true,
    });
    expect(await cleanup.removeOne({ cleanup: 0, keep })).toEqual([]);
    now += 600_000;
    expect(await cleanup.removeOne({ cleanup: 100, keep })).toEqual([]);
    await until(
      async () => (await cleanup.removeOne({ cleanup: 0, keep })).length === 0,
      30_000,
      'the cleanup',
    );
    engine.close();
    expect(new Set(events)).toEqual(new Set(['image_removed']));
    for (const image of [pinned.Id, 'shared:mine', 'used:1', 'natswarm-web:2'])
      expect([image, await has(host, image)]).toEqual([image, true]);
    for (const image of [replaced.Id, newest.Id, 'shared:1'])
      expect([image, await has(host, image)]).toEqual([image, false]);
  },
);

test('the cleanup label makes nodes remove images that an earlier version has fetched', async () => {
  await build(manager, 'fetched:1');
  const id = await manager.engine.mustDocker('inspect', '--format={{.Id}}', 'fetched:1');
  writeFileSync(
    `${manager.daemon.stateDir}/fetched-images.json`,
    JSON.stringify([{ name: 'fetched:1', id }]),
  );
  await mustRun(manager, 'swarm', 'label', 'natswarm.images.cleanup=1');
  await until(async () => !(await has(manager, id)), 40_000, 'the removal');
  expect(await has(manager, 'natswarm-web:2')).toBe(true);
});
