// Data that is not in a named volume stays with its service: anonymous volumes from an earlier release, and project directories.

import { writeFile } from 'node:fs/promises';
import { join as pathTo } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { newestLevel } from '../../domain/store/format/levels.ts';
import type { Daemon } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import { HostVersions } from '../support/host-versions.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, logOf, nodeIdOf, said, untilManagers } from '../support/swarm-hosts.ts';
import { shellIn } from '../support/volumes.ts';

let hosts: Hosts;
let one: Host;
let two: Host;
let versions: HostVersions;

beforeAll(async () => {
  hosts = await startHosts(2);
  [one, two] = [hosts.host(1), hosts.host(2)];
  await hosts.loadImage();
  versions = new HostVersions('dd4c27b6', hosts.dir);
  await Promise.all(hosts.all.map((host) => versions.startReleased(host)));
  await one.mustDocker('swarm', 'init', '--advertise-addr', one.ip, '--task-history-limit=1');
  await join(two, one, 'worker');
});
afterAll(() => hosts?.down());

let upgraded: Promise<void> | undefined;
async function upgrade(): Promise<void> {
  for (const host of hosts.all) await versions.upgrade(host);
  const isReady = async (): Promise<boolean> =>
    (await one.docker('node', 'ls', '--format={{.Status}}')).stdout.trim() === 'Ready\nReady' &&
    (await logOf(one.daemon)).FeatureLevel === newestLevel;
  await until(isReady, 30_000, 'the upgraded nodes');
}

async function deploy(daemon: Daemon, dir: string, ...args: string[]): Promise<string> {
  const flags = ['--timeout=120s', '--resolve-image=never', `--file=${dir}/compose.yaml`];
  const result = await daemon.natswarm({ timeoutMs: 180_000 }, 'deploy', ...flags, ...args);
  if (result.code !== 0) throw new Error(said(result));
  return said(result);
}

interface Running {
  readonly host: Host;
  readonly id: string;
  readonly slot: string;
}

async function containersOf(prefix: string): Promise<readonly Running[]> {
  const found: Running[] = [];
  for (const host of hosts.all) {
    const list = ['ps', `--filter=name=${prefix}`, '--format={{.ID}} {{.Names}}'];
    for (const line of (await host.engine.mustDocker(...list)).split('\n').filter(Boolean)) {
      const [id = '', name = ''] = line.split(' ');
      found.push({ host, id, slot: name.replace(/\.\w+$/, '') });
    }
  }
  return found.toSorted((a, b) => a.slot.localeCompare(b.slot));
}

/** For each running container: its slot, its host and the script's output. */
const inside = async (prefix: string, script: string): Promise<readonly string[]> =>
  Promise.all(
    (await containersOf(prefix)).map(
      async ({ host, id, slot }) =>
        `${slot} ${host.name} ${said(await host.engine.docker('exec', id, 'sh', '-c', script))}`,
    ),
  );

test('anonymous volumes of a stack that dd4c27b6 deployed survive restarts and updates', async () => {
  for (const { engine } of hosts.all) {
    const base = await engine.mustDocker('create', SLEEP);
    await engine.mustDocker('commit', '--change=VOLUME /declared', base, 'declaring:1');
  }
  const write = (version: number, early = version): Promise<void> =>
    writeFile(
      pathTo(one.dir, 'compose.yaml'),
      `name: old
x-base: &base { image: "declaring:1", volumes: [/d], stop_grace_period: 1s, environment: { V: "${version}" } }
services:
  replicas: { <<: *base, deploy: { replicas: 3, update_config: { parallelism: 0, monitor: 1s } } }
  overlapping: { <<: *base, deploy: { update_config: { order: start-first, monitor: 1s } } }
  global: { <<: *base, deploy: { mode: global, update_config: { parallelism: 0, monitor: 1s } } }
  crashing: { <<: *base, restart: always }
  early: { <<: *base, environment: { V: "${early}" } }`,
    );
  await write(1);
  const flags = ['--resolve-image=never', `--file=${one.dir}/compose.yaml`];
  expect(await versions.releasedCli(one, 'deploy', ...flags)).toMatchObject({ code: 0 });
  await inside('old_', 'hostname | tee /d/file >/declared/file; chown 70 /d');
  const read = (): Promise<readonly string[]> =>
    inside('old_', 'cat /d/file /declared/file; stat -c %u /d');
  const expected = await read();
  expect(expected).toEqual(Array(8).fill(expect.stringMatching(/ (\w+)\n\1\n70$/)));
  const untilIntact = async (): Promise<void> => {
    const isSettled = async (): Promise<boolean> => (await containersOf('old_')).length === 8;
    await until(isSettled, 30_000, 'one container for each slot');
    expect(await read()).toEqual(expected);
  };

  await (upgraded ??= upgrade());
  const untouched = await containersOf('old_replicas');
  await write(1, 2);
  await deploy(one.daemon, one.dir);
  expect((await containersOf('old_replicas')).map(({ id }) => id)).toEqual(
    untouched.map(({ id }) => id),
  );
  await untilIntact();

  for (const { host, id } of await containersOf('old_crashing'))
    await host.engine.mustDocker('kill', id);
  await untilIntact();

  // the second update runs after the original containers and their volumes were removed
  for (const version of [3, 4]) {
    await write(version);
    await deploy(one.daemon, one.dir);
    await untilIntact();
  }
  await one.mustDocker('stack', 'rm', 'old');
});

test('a service stays with its project directory, wherever it is deployed from', async () => {
  await (upgraded ??= upgrade());
  await one.mustDocker('node', 'promote', await nodeIdOf(two));
  await untilManagers(hosts.all);
  const [first, link, second] = [`${one.dir}/app`, `${one.dir}/link`, `${two.dir}/checkout`];
  const write = (dir: string, fields = ''): Promise<void> =>
    writeFile(
      pathTo(dir, 'compose.yaml'),
      `{ name: app, services: { db: { image: "${SLEEP}", stop_grace_period: 1s, volumes: ["./data:/d"], ${fields} } } }`,
    );
  await shellIn(one.dir, `mkdir -p app/data ${second}; ln -s app link; echo rows >app/data/file`);
  await Promise.all([write(first), write(second)]);
  await deploy(one.daemon, link);
  const state = (): Promise<readonly string[]> => inside('app_', 'cat /d/file; hostname');
  const before = await state();
  expect(before).toEqual([expect.stringMatching(/^app_db.1 h1 rows\n/)]);

  expect(await deploy(two.daemon, second, '--dry-run')).toContain('Nothing would change.');
  expect(await deploy(two.daemon, second)).toMatch(/db stays on node h1/);
  await deploy(one.daemon, first);
  expect(await state()).toEqual(before);

  await one.mustDocker('service', 'scale', '--detach', 'app_db=0');
  await until(async () => (await containersOf('app_')).length === 0, 10_000, 'the task to stop');
  await write(second, 'deploy: { replicas: 1 }');
  await deploy(two.daemon, second);
  expect(await inside('app_', 'cat /d/file')).toEqual(['app_db.1 h1 rows']);

  await write(second, 'deploy: { replicas: 1, placement: { constraints: [node.hostname==h2] } }');
  await expect(deploy(two.daemon, second)).rejects.toThrow('start without their data');
  await shellIn(second, 'mkdir data; echo copied >data/file');
  await deploy(two.daemon, second);
  expect(await inside('app_', 'cat /d/file')).toEqual(['app_db.1 h2 copied']);
});
