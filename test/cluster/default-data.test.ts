// PostgreSQL without any label keeps its rows: on a named volume, and on a path that every server has.

import { existsSync } from 'node:fs';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { Daemon } from '../support/daemon.ts';
import { buildDatabase, postgres } from '../support/databases.ts';
import { type CommandResult, run, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { postgresServices } from '../support/postgres-services.ts';
import { daemonOf, releasedProgram } from '../support/released-program.ts';
import { containerOf, join as joinSwarm, said } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

let hosts: Hosts;
/** It is drained, so the databases run on the two workers. */
let manager: Host;
let workers: readonly Host[];
/** Each host has its own directory at this path. */
let srv: string;

const { dataDir } = postgres();
/** Longer than the grace period of 15 s. */
const cutMs = 25_000;

async function mustExec(host: Host, ...argv: string[]): Promise<void> {
  expect(await host.exec(argv)).toMatchObject({ code: 0, stderr: '' });
}

const { hostsOf, untilOn, fill, rowsOf } = postgresServices(() => workers);

const other = (host: Host): Host => workers.find((one) => one !== host) as Host;

const setAvailability = (host: Host, value: string): Promise<string> =>
  manager.mustDocker('node', 'update', `--availability=${value}`, host.name);

const untilWaiting = (service: string, reason: RegExp): Promise<void> =>
  until(
    async () => reason.test(await manager.mustDocker('service', 'ps', '--no-trunc', service)),
    30_000,
    `${service} to wait`,
  );

/** Makes the host the scheduler's last choice. */
const crowd = (host: Host): Promise<string> =>
  manager.mustDocker(
    'service',
    'update',
    '--detach=false',
    '--quiet',
    '--update-parallelism=0',
    '--update-monitor=1s',
    `--constraint-rm=node.hostname==${other(host).name}`,
    `--constraint-add=node.hostname==${host.name}`,
    'filler',
  );

interface Version {
  readonly release?: number;
  readonly deploy?: object;
}

async function stackFile(
  stack: string,
  source: string,
  { release = 1, deploy }: Version,
): Promise<string> {
  const file = join(manager.dir, `${stack}.yaml`);
  const db = {
    image: 'database:1',
    environment: { RELEASE: `${release}` },
    volumes: [`${source}:${dataDir}`],
    deploy: { update_config: { order: 'start-first', monitor: '1s' }, ...deploy },
  };
  await writeFile(file, JSON.stringify({ services: { db }, volumes: { data: {} } }));
  return file;
}

const interfaces = {
  async docker(stack: string, file: string): Promise<CommandResult> {
    return manager.docker(
      'stack',
      'deploy',
      '--detach=false',
      '--quiet',
      '--resolve-image=never',
      `--compose-file=${file}`,
      stack,
    );
  },
  natswarm: (stack: string, file: string): Promise<CommandResult> =>
    manager.daemon.natswarm(
      { timeoutMs: 180_000 },
      'deploy',
      stack,
      '--resolve-image=never',
      '--file',
      file,
    ),
};

const released = new Map<Host, Daemon>();

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, ...workers] = hosts.all as [Host, Host, Host];
  srv = join(hosts.dir, 'srv');
  await Promise.all([hosts.loadImage(), mkdir(srv)]);
  await buildDatabase(manager.engine, postgres(), 'database:1');
  const archive = join(hosts.dir, 'database.tar');
  await manager.engine.mustDocker('save', '--output', archive, 'database:1');
  await Promise.all(workers.map((host) => host.loadImage(archive)));
  const entry = releasedProgram('5ab45661', hosts.dir);
  for (const host of hosts.all) {
    for (const name of ['old', 'docker', 'natswarm', 'memory'])
      await mkdir(join(host.dir, 'srv', name), { recursive: true });
    await symlink('memory', join(host.dir, 'srv/link'));
    await mustExec(host, 'mount', '--bind', join(host.dir, 'srv'), srv);
    await mustExec(host, 'mount', '-t', 'tmpfs', 'tmpfs', join(srv, 'memory'));
    released.set(host, daemonOf(host, entry));
  }
  await Promise.all([...released.values()].map((daemon) => daemon.start(60_000)));
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  for (const host of workers) await joinSwarm(host, manager, 'worker');
  await setAvailability(manager, 'drain');
  await manager.mustDocker(
    'service',
    'create',
    '--detach',
    '--no-resolve-image',
    '--name=filler',
    '--replicas=4',
    '--stop-grace-period=0s',
    SLEEP,
  );
}, 300_000);
afterAll(() => hosts?.down());

test('an upgrade from 0.6.0 replaces no container, and protects the services that exist', async () => {
  const sources = { named: 'data', bound: `${srv}/old` };
  const services = ['named_db', 'bound_db'];
  for (const [stack, source] of Object.entries(sources)) {
    expect(await interfaces.docker(stack, await stackFile(stack, source, {}))).toMatchObject({
      code: 0,
    });
    await fill(`${stack}_db`);
  }
  const containers = () =>
    Promise.all(workers.map(({ engine }) => engine.mustDocker('ps', '--quiet')));
  const before = await containers();
  for (const [host, daemon] of released) {
    const server = daemon.serverPid();
    await daemon.signal('SIGTERM');
    await until(() => server <= 0 || !existsSync(`/proc/${server}`), 30_000, 'nats-server to exit');
    await host.daemon.start(60_000);
  }
  const home = await untilOn('bound_db');
  await until(
    async () =>
      JSON.stringify(
        (await manager.daemon.api('GET', `/natswarm/nodes/${home.name}/dependents`)).body,
      ).includes('PinnedPaths'),
    30_000,
    'the record of the path',
  );
  expect(await containers()).toEqual(before);
  for (const service of services) {
    const host = await untilOn(service);
    await setAvailability(host, 'drain');
    await untilWaiting(service, new RegExp(`node ${host.name}, which is drained`));
    await setAvailability(host, 'active');
    expect([await rowsOf(service), await hostsOf(service)]).toEqual(['100', [host]]);
  }
  await manager.mustDocker('stack', 'rm', '--detach=false', ...Object.keys(sources));
});

describe.each([
  ['docker', 'volume'],
  ['docker', 'path'],
  ['natswarm', 'volume'],
  ['natswarm', 'path'],
] as const)('deployed with %s, on a %s', (via, kind) => {
  const stack = `${via}-${kind}`;
  const service = `${stack}_db`;
  let home: Host;
  const deploy = async (version: Version): Promise<CommandResult> =>
    interfaces[via](
      stack,
      await stackFile(stack, kind === 'volume' ? 'data' : `${srv}/${via}`, version),
    );
  const expectRowsOn = async (host: Host): Promise<void> =>
    expect([await rowsOf(service), await hostsOf(service)]).toEqual(['100', [host]]);

  beforeAll(async () => {
    expect(await deploy({})).toMatchObject({ code: 0 });
    await fill(service);
    home = await untilOn(service);
    await crowd(home);
  }, 300_000);
  afterAll(() => manager.mustDocker('stack', 'rm', '--detach=false', stack));

  test('two updates with the order start-first stop first, say so, and keep the rows', async () => {
    const since = `${Date.now() / 1_000}`;
    for (const release of [2, 3]) {
      const result = await deploy({ release });
      expect([result.code, said(result)]).toEqual([
        0,
        expect.stringContaining('stops its old task first'),
      ]);
      await expectRowsOn(home);
    }
    const filters = ['event=start', 'event=die', `label=com.docker.swarm.service.name=${service}`];
    const events = await home.engine.mustDocker(
      'events',
      `--since=${since}`,
      `--until=${Date.now() / 1_000}`,
      '--format={{.Action}}',
      ...filters.map((one) => `--filter=${one}`),
    );
    expect(events.split('\n')).toEqual(['die', 'start', 'die', 'start']);
  });

  test('a stack that is removed and deployed again returns to its rows', async () => {
    await manager.mustDocker('stack', 'rm', '--detach=false', stack);
    expect(await deploy({ release: 3 })).toMatchObject({ code: 0 });
    await expectRowsOn(home);
  });

  test('it waits for its drained node', async () => {
    await setAvailability(home, 'drain');
    await untilWaiting(service, new RegExp(`node ${home.name}, which is drained`));
    await setAvailability(home, 'active');
    await expectRowsOn(home);
  });

  test('its container outlasts a network cut beyond the grace period', async () => {
    const container = await containerOf(home, service);
    const cutAt = Date.now();
    await hosts.cut(home);
    await untilWaiting(service, new RegExp(`node ${home.name}, which is down`));
    await sleep(cutMs - (Date.now() - cutAt));
    await hosts.heal();
    await until(
      async () => !(await manager.mustDocker('node', 'ls')).includes('Down'),
      30_000,
      'the node',
    );
    await expectRowsOn(home);
    expect(await containerOf(home, service)).toBe(container);
  });

  test('a constraint that excludes its node is refused, and the remedy moves the rows', async () => {
    const target = other(home);
    const placement = { constraints: [`node.hostname==${target.name}`] };
    const container = await containerOf(home, service);
    const refused = await deploy({ release: 3, deploy: { placement } });
    expect([refused.code, said(refused)]).toEqual([
      1,
      expect.stringContaining(`docker service scale ${service}=0`),
    ]);
    expect(await containerOf(home, service)).toBe(container);

    await manager.mustDocker('service', 'scale', `${service}=0`);
    await until(async () => (await hostsOf(service)).length === 0, 30_000, 'the database to stop');
    await manager.mustDocker(
      'service',
      'update',
      '--detach',
      `--constraint-add=${placement.constraints[0]}`,
      service,
    );
    if (kind === 'volume')
      await mustRun(manager, 'volume', 'move', `${stack}_data`, '--to', target.name);
    else {
      const [from, to] = [home, target].map(({ dir }) => join(dir, 'srv', via));
      expect(await run(['cp', '-a', `${from}/.`, `${to}`])).toMatchObject({ code: 0 });
      await mustRun(manager, 'volume', 'adopt', `${srv}/${via}`, '--node', target.name);
    }
    await manager.mustDocker('service', 'scale', '--detach', `${service}=1`);
    await expectRowsOn(target);
  });
});

test.each([
  ['a named volume', () => 'src=cache', 'natswarm.volumes=prefer'],
  ['a path', () => `type=bind,src=${srv}/old`, 'natswarm.directories=SRV/old=none'],
])('a replica that waits for %s leaves once it has the advised label', async (_, source, label) => {
  await manager.mustDocker(
    'service',
    'create',
    '--quiet',
    '--no-resolve-image',
    '--name=app',
    '--stop-grace-period=0s',
    `--mount=${source()},dst=/data`,
    SLEEP,
  );
  const home = await untilOn('app');
  await setAvailability(home, 'drain');
  await untilWaiting('app', new RegExp(label.replace('SRV', srv)));
  await manager.mustDocker(
    'service',
    'update',
    '--detach',
    `--label-add=${label.replace('SRV', srv)}`,
    'app',
  );
  await untilOn('app', other(home));
  await setAvailability(home, 'active');
  await manager.mustDocker('service', 'rm', 'app');
  await until(async () => (await hostsOf('app')).length === 0, 30_000, 'the removal');
});

test('a file system that is no local disk pins nothing, even through a symbolic link', async () => {
  const mounts = ['memory', 'link'].map(
    (name) => `--mount=type=bind,src=${srv}/${name},dst=/${name}`,
  );
  await manager.mustDocker(
    'service',
    'create',
    '--quiet',
    '--no-resolve-image',
    '--name=shared',
    '--stop-grace-period=0s',
    ...mounts,
    SLEEP,
  );
  const home = await untilOn('shared');
  await setAvailability(home, 'drain');
  expect(await untilOn('shared', other(home))).toBe(other(home));
});
