// `natswarm stack rm` on a manager and a worker, with real volumes, backups and builds. The tests build on each other.

import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type CommandResult, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { tools } from '../support/real-apps.ts';
import { containerOf, join, said, serviceNames, swarmOfManagers } from '../support/swarm-hosts.ts';
import { dataDirOf, mustRun, volumeOn } from '../support/volumes.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;
let env: Readonly<Record<string, string>>;

const on = (role: string): object => ({
  placement: { constraints: [`node.role==${role}`] },
  update_config: { monitor: '1s' },
});
const common = { restart: 'always', stop_grace_period: '1s' };

/** A built service on the worker, with a named volume and its image's anonymous one. */
function application(stack: string): object {
  const context = `${manager.dir}/${stack}`;
  mkdirSync(context, { recursive: true });
  const dockerfile = `FROM ${SLEEP}\nRUN echo ${stack} >/stack\nVOLUME /var/lib/mysql\n`;
  writeFileSync(`${context}/Dockerfile`, dockerfile);
  return { ...common, build: { context }, volumes: ['data:/data'], deploy: on('worker') };
}

async function deploy(stack: string, services: object, more: object = {}): Promise<void> {
  const file = `${manager.dir}/${stack}.yaml`;
  writeFileSync(file, JSON.stringify({ services, volumes: { data: {} }, ...more }));
  const result = await manager.daemon.natswarm({ env }, 'deploy', stack, `--file=${file}`);
  expect(result).toEqual({ ...result, code: 0 });
}

const natswarm = (...args: string[]): Promise<CommandResult> =>
  manager.daemon.natswarm({ timeoutMs: 180_000 }, ...args);
const remove = (stack: string): Promise<string> =>
  mustRun(manager, 'stack', 'rm', stack, '--volumes', '--force');
const sortedLines = (text: string): readonly string[] => text.split('\n').filter(Boolean).sort();
const volumesOn = async ({ engine }: Host): Promise<readonly string[]> =>
  sortedLines(await engine.mustDocker('volume', 'ls', '--quiet'));
const imagesOn = async ({ engine }: Host): Promise<readonly string[]> =>
  sortedLines(await engine.mustDocker('images', '--format={{.Repository}}:{{.Tag}}'));
const fileIn = (host: Host, volume: string): string => `${dataDirOf(host, volume)}/rows`;

/** Returns everything that could show a trace of a stack. */
async function traces(): Promise<object> {
  const namesIn = async (path: string): Promise<readonly string[]> =>
    ((await manager.daemon.api('GET', path)).body as { ID: string }[]).map(({ ID }) => ID).sort();
  return {
    volumes: await Promise.all(hosts.all.map(volumesOn)),
    images: await Promise.all(hosts.all.map(imagesOn)),
    services: await serviceNames(manager),
    networks: sortedLines(await manager.mustDocker('network', 'ls', '--filter=scope=swarm', '-q')),
    records: await namesIn('/natswarm/volumes'),
    releases: await namesIn('/natswarm/releases'),
  };
}

/** Waits until the swarm has measured the volume, which also records the identity of its data. */
const untilMeasured = (volume: string): Promise<unknown> =>
  until(
    async () => (await volumeOn(manager, volume)).Copies?.[0]?.Size !== undefined,
    40_000,
    `the size of ${volume}`,
  );

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = hosts.all as [Host, Host];
  const plugins = `${manager.dir}/config/cli-plugins`;
  mkdirSync(plugins, { recursive: true });
  for (const name of ['docker-buildx', 'docker-compose'])
    symlinkSync(`${tools}/bin/${name}`, `${plugins}/${name}`);
  env = { DOCKER_CONFIG: `${manager.dir}/config` };
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers([manager]);
  await join(worker, manager, 'worker');

  const input = `RESTIC_REPOSITORY=${hosts.dir}/backups\nRESTIC_PASSWORD=x\n`;
  mkdirSync(`${hosts.dir}/backups`);
  await manager.daemon.dockerWith({ input }, 'secret', 'create', 'restic', '-');
  await deploy('shop', { db: application('shop') });
  writeFileSync(fileIn(worker, 'shop_data'), 'orders');
  await mustRun(manager, 'volume', 'backup', 'shop_data', '--secret=restic');
});
afterAll(() => hosts?.down());

test('previews leave no trace: seeded, backed up, moved, rebuilt, global, or already removed with docker', async () => {
  const before = await traces();
  const seed = ['--source=shop_data', `--to=${worker.name}`];
  await mustRun(manager, 'volume', 'restore', 'shop_pr1_data', ...seed);
  await deploy('shop_pr1', { db: application('shop_pr1') });
  expect(readFileSync(fileIn(worker, 'shop_pr1_data'), 'utf8')).toBe('orders');
  await mustRun(manager, 'volume', 'backup', 'shop_pr1_data', '--secret=restic');
  await deploy('shop_pr1', { db: application('shop_pr1-rebuilt') });

  const plain = { ...common, image: SLEEP };
  const services = {
    db: { ...plain, volumes: ['data:/data'], deploy: { update_config: { monitor: '1s' } } },
    agent: { ...plain, volumes: ['cache:/cache'], deploy: { mode: 'global' } },
  };
  await deploy('shop-pr2', services, { volumes: { data: {}, cache: {} } });
  const source = (await volumeOn(manager, 'shop-pr2_data')).Copies[0]?.Hostname;
  const target = source === manager.name ? worker : manager;
  await mustRun(manager, 'volume', 'move', 'shop-pr2_data', `--to=${target.name}`);

  await deploy('shop-pr3', { db: application('shop-pr3') });
  await manager.mustDocker('stack', 'rm', 'shop-pr3');

  const unconfirmed = await natswarm('stack', 'rm', 'shop_pr1', '--volumes');
  expect([unconfirmed.code, unconfirmed.stdout]).toEqual([1, '']);
  expect(unconfirmed.stderr).toMatch(/^volume +shop_pr1_data +h2 /m);
  expect(unconfirmed.stderr).toMatch(/^image +shop_pr1-db:latest +h1$/m);
  expect(unconfirmed.stderr).toContain('add --force');
  expect(await serviceNames(manager)).toContain('shop_pr1_db');

  const output = await remove('shop_pr1');
  expect(output).toContain('Volume shop_pr1_data on h2: deleted');
  expect(output).toContain(`The backups of shop_pr1_data remain in ${hosts.dir}/backups`);
  for (const stack of ['shop-pr2', 'shop-pr3'])
    expect(await remove(stack)).toContain(`Stack ${stack} was removed with its data.`);
  expect(await traces()).toEqual(before);
  expect(readdirSync(`${hosts.dir}/backups/shop_pr1_data/snapshots`)).toHaveLength(1);
  expect(said(await natswarm('doctor'))).not.toMatch(/pr\d/);
  expect(await natswarm('stack', 'rm', 'shop_pr1', '--volumes')).toMatchObject({
    code: 0,
    stdout: 'Nothing found in stack shop_pr1.\n',
  });
});

test('directories, and external, adopted and shared volumes stay, as do images that others use or have tagged', async () => {
  await worker.engine.mustDocker('volume', 'create', 'old');
  await worker.engine.mustDocker('volume', 'create', 'outside');
  const directory = `${hosts.dir}/uploads`;
  const device = `${hosts.dir}/device`;
  for (const path of [directory, device]) mkdirSync(path);
  const names = ['data', 'old', 'outside', 'shared', 'device'];
  const volumes = [...names.map((name) => `${name}:/${name}`), `${directory}:/uploads`];
  const labels = { 'natswarm.directories': directory };
  const db = { ...application('staging'), volumes, deploy: { ...on('worker'), labels } };
  const web = { ...application('staging-web'), volumes: [] };
  const driver_opts = { type: 'none', o: 'bind', device };
  await deploy(
    'staging',
    { db, web },
    {
      volumes: {
        data: {},
        shared: {},
        old: { name: 'old' },
        outside: { external: true },
        device: { driver_opts },
      },
    },
  );
  const format = '--format={{.Spec.TaskTemplate.ContainerSpec.Image}}';
  const image = await manager.mustDocker('service', 'inspect', format, 'staging_db');
  const volume = { shared: { name: 'staging_shared', external: true } };
  const reader = { ...common, image, volumes: ['shared:/shared:ro'], deploy: on('worker') };
  await deploy('reports', { reader }, { volumes: volume });
  // Only the releases of the other stack, and the volume's record, still show that it needs them.
  await mustRun(manager, 'stack', 'rm', 'reports');
  await manager.engine.mustDocker('tag', 'staging-web', 'mine:1');
  writeFileSync(`${directory}/rows`, 'pictures');

  const output = await remove('staging');
  expect(output.match(/(?<=^Keeping volume ).*/gm)).toEqual([
    `${directory}: it is a directory on a node`,
    expect.stringMatching(/^old: the stack did not create it/),
    'outside: it is external',
    'staging_device: it has a volume driver or driver options',
    expect.stringMatching(/^staging_shared: .*outside the stack/),
  ]);
  const kept = ['old', 'outside', 'staging_device', 'staging_shared'];
  expect((await volumesOn(worker)).filter((name) => !/^(shop|reports)_/.test(name))).toEqual(kept);
  expect(readFileSync(`${directory}/rows`, 'utf8')).toBe('pictures');
  for (const host of hosts.all) {
    expect(await imagesOn(host)).toContain(image);
    expect((await imagesOn(host)).filter((name) => name.startsWith('staging-web'))).toEqual([]);
  }
  expect(await imagesOn(manager)).toContain('mine:1');
  await remove('staging');
  expect(await volumesOn(worker)).toEqual(expect.arrayContaining(kept));
});

test('a protected stack is refused, and keeps everything', async () => {
  await manager.mustDocker(
    'service',
    'update',
    '-d',
    '--label-add=natswarm.protect=true',
    'shop_db',
  );
  for (const flags of [[], ['--volumes', '--force']])
    expect(await natswarm('stack', 'rm', 'shop', ...flags)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('stack shop is protected'),
    });
  expect(await containerOf(worker, 'shop_db')).toBeTruthy();
  expect(readFileSync(fileIn(worker, 'shop_data'), 'utf8')).toBe('orders');
});

test('a user’s container delays the deletion, which the command reports', async () => {
  await deploy('held', { db: application('held') });
  await worker.engine.mustDocker('create', '--name=mine', '--volume=held_data:/data', SLEEP);
  const result = await natswarm('stack', 'rm', 'held', '--volumes', '--force', '--timeout=20s');
  expect(result).toMatchObject({ code: 1, stdout: expect.stringContaining('container mine') });
  expect(result.stdout).toContain('Volume held_data on h2: not deleted yet');
  await worker.engine.mustDocker('rm', 'mine');
  await until(async () => !(await volumesOn(worker)).includes('held_data'), 30_000, 'the deletion');
});

test('a node that is down cleans up when it returns, except a volume that is mounted again', async () => {
  await deploy('gone', { db: application('gone') });
  const db = { ...common, image: SLEEP, volumes: ['data:/data'], deploy: on('worker') };
  await deploy('back', { db });
  writeFileSync(fileIn(worker, 'back_data'), 'wanted');
  for (const volume of ['gone_data', 'back_data']) await untilMeasured(volume);
  await worker.powerOff();
  const states = (): Promise<string> => manager.mustDocker('node', 'ls', '--format={{.Status}}');
  await until(async () => (await states()).includes('Down'), 60_000, 'the worker to be down');

  for (const stack of ['gone', 'back']) {
    const output = await remove(stack);
    expect(output).toContain(`Volume ${stack}_data on h2: not deleted yet`);
    expect(output).toContain('Node h2 is down, and cleans up when it returns');
  }
  const flags = [
    '--detach',
    '--no-resolve-image',
    '--replicas=0',
    '--mount=src=back_data,dst=/data',
  ];
  await manager.mustDocker('service', 'create', '--name=again', ...flags, SLEEP);
  await worker.boot();
  await worker.startDaemon();
  const leftovers = async (): Promise<readonly string[]> =>
    [...(await volumesOn(worker)), ...(await imagesOn(worker))].filter((one) =>
      one.startsWith('gone'),
    );
  await until(async () => (await leftovers()).length === 0, 60_000, 'the cleanup');
  const pending = (): Promise<{ body: unknown }> =>
    manager.daemon.api('POST', '/natswarm/stacks/back/cleanup', {});
  const isDone = async (): Promise<boolean> =>
    ((await pending()).body as { Pending: unknown[] }).Pending.length === 0;
  await until(isDone, 30_000, 'the end of the other cleanup');
  expect(readFileSync(fileIn(worker, 'back_data'), 'utf8')).toBe('wanted');
});
