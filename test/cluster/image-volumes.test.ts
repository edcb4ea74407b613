// PostgreSQL keeps its rows in its image's `VOLUME`, and is not scaled to a second server.

import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { Daemon } from '../support/daemon.ts';
import { postgres, postgresArchive } from '../support/databases.ts';
import { type CommandResult, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { postgresServices } from '../support/postgres-services.ts';
import { daemonOf, releasedProgram } from '../support/released-program.ts';
import { containerOf, join as joinSwarm, said } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

let hosts: Hosts;
/** It is drained, so the services run on the two workers. */
let manager: Host;
let workers: readonly Host[];
const released = new Map<Host, Daemon>();

const { dataDir } = postgres();
const { hostsOf, untilOn, fill, rowsOf } = postgresServices(() => workers);
const other = (host: Host): Host => workers.find((one) => one !== host) as Host;

const setAvailability = (host: Host, value: string): Promise<string> =>
  manager.mustDocker('node', 'update', `--availability=${value}`, host.name);

const createService = (name: string, ...rest: string[]): Promise<string> =>
  manager.mustDocker(
    'service',
    'create',
    '--detach',
    '--no-resolve-image',
    '--restart-delay=1s',
    '--update-monitor=1s',
    '--update-order=start-first',
    `--name=${name}`,
    ...rest,
  );

/** Waits until the service has another container than before `event`, and has no other. */
async function replacing(service: string, event: (id: string, host: Host) => Promise<unknown>) {
  const host = await untilOn(service);
  const before = await containerOf(host, service);
  await event(before, host);
  const containers = async (): Promise<readonly string[]> =>
    Promise.all(workers.map((one) => containerOf(one, service).catch(() => '')));
  await until(
    async () => (await containers()).filter((id) => id !== before && id !== '').length === 1,
    60_000,
    `a new container of ${service}`,
  );
}

const crash = (service: string): Promise<void> =>
  replacing(service, (id, { engine }) => engine.mustDocker('kill', id));

/** Drains the database's node, and returns the volume that its next task waits for. */
async function drain(service: string, host: Host): Promise<string> {
  await setAvailability(host, 'drain');
  const reason = new RegExp(`volume (\\S+) is on node ${host.name}, which is drained`);
  const awaited = async (): Promise<string | undefined> =>
    reason.exec(await manager.mustDocker('service', 'ps', '--no-trunc', service))?.[1];
  await until(async () => (await awaited()) !== undefined, 30_000, `${service} to wait`);
  await until(async () => (await hostsOf(service)).length === 0, 30_000, `${service} to stop`);
  return (await awaited()) as string;
}

/** Follows the advice of a task that waits for its drained node. */
async function expectToMove(service: string): Promise<void> {
  const host = await untilOn(service);
  const volume = await drain(service, host);
  await mustRun(manager, 'volume', 'move', volume, '--to', other(host).name);
  await setAvailability(host, 'active');
  expect([await rowsOf(service), await hostsOf(service)]).toEqual(['100', [other(host)]]);
}

/** The starts and ends of the service's containers during `event`. */
async function eventsDuring(service: string, event: () => Promise<unknown>): Promise<string[]> {
  const [{ engine }, since] = [await untilOn(service), Date.now() / 1_000];
  await event();
  const filters = ['event=start', 'event=die', `label=com.docker.swarm.service.name=${service}`];
  const events = await engine.mustDocker(
    'events',
    `--since=${since}`,
    `--until=${Date.now() / 1_000}`,
    '--format={{.Action}}',
    ...filters.map((one) => `--filter=${one}`),
  );
  return events.split('\n');
}

async function deploy(via: string, stack: string, db: object): Promise<CommandResult> {
  const file = join(manager.dir, `${stack}.yaml`);
  await writeFile(file, JSON.stringify({ services: { db }, volumes: { data: {} } }));
  const flags = ['--resolve-image=never', stack];
  return via === 'docker'
    ? manager.docker('stack', 'deploy', '--detach=false', '--quiet', '-c', file, ...flags)
    : manager.daemon.natswarm({ timeoutMs: 180_000 }, 'deploy', '--file', file, ...flags);
}

/** Builds an image that has a file in a `VOLUME` at this path. */
async function buildWithVolume(name: string, path: string, text: string): Promise<void> {
  for (const { engine } of workers) {
    const script = `mkdir -p ${path}; echo ${text} >${path}/file`;
    await engine.mustDocker('run', '--name=base', '--network=none', SLEEP, 'sh', '-c', script);
    const changes = [`--change=VOLUME ${path}`, '--change=CMD ["sleep", "3600"]'];
    await engine.mustDocker('commit', ...changes, 'base', name);
    await engine.mustDocker('rm', 'base');
  }
}

async function inContainer(service: string, script: string): Promise<string> {
  const host = await untilOn(service);
  return host.engine.mustDocker('exec', await containerOf(host, service), 'sh', '-c', script);
}

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, ...workers] = hosts.all as [Host, Host, Host];
  const [archive] = await Promise.all([postgresArchive(hosts.dir), hosts.loadImage()]);
  await Promise.all(workers.map((host) => host.loadImage(archive)));
  const entry = releasedProgram('a0ca1ec2', hosts.dir);
  for (const host of hosts.all) released.set(host, daemonOf(host, entry));
  await Promise.all([...released.values()].map((daemon) => daemon.start(60_000)));
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  for (const host of workers) await joinSwarm(host, manager, 'worker');
  await setAvailability(manager, 'drain');
}, 300_000);
afterAll(() => hosts?.down());

describe('databases that 0.7.0 has started', () => {
  const services = ['crashed', 'updated', 'scaled', 'moved'];

  test('are recorded after the upgrade, without a new container', async () => {
    for (const service of services) await createService(service, 'database:1');
    for (const service of services) await fill(service);
    const containers = () =>
      Promise.all(workers.map(({ engine }) => engine.mustDocker('ps', '--quiet')));
    const before = await containers();
    // One worker is upgraded before the manager, which ignores its report.
    for (const host of [workers[0], manager, workers[1]] as Host[]) {
      const daemon = released.get(host) as Daemon;
      const server = daemon.serverPid();
      await daemon.signal('SIGTERM');
      await until(() => server <= 0 || !existsSync(`/proc/${server}`), 30_000, 'nats-server');
      await host.daemon.start(60_000);
    }
    const areRecorded = async (): Promise<boolean> => {
      const listed = await mustRun(manager, 'volume', 'ls');
      return services.every((service) => listed.includes(`${service}.1-var-lib-postgresql-data`));
    };
    await until(areRecorded, 60_000, 'the records');
    expect(await containers()).toEqual(before);
  }, 300_000);

  test('keep their rows through a crash', async () => {
    await crash('crashed');
    expect(await rowsOf('crashed')).toBe('100');
  });

  test('stop first, and keep their rows through an update', async () => {
    const update = () => manager.mustDocker('service', 'update', '--quiet', '--force', 'updated');
    expect(await eventsDuring('updated', update)).toEqual(['die', 'start']);
    expect(await rowsOf('updated')).toBe('100');
  });

  test('keep their rows through a scale to 0', async () => {
    await manager.mustDocker('service', 'scale', 'scaled=0');
    const hasNoTask = async () =>
      (await manager.mustDocker('service', 'ps', '-q', 'scaled')) === '';
    await until(hasNoTask, 30_000, 'the task to be deleted');
    await manager.mustDocker('service', 'scale', '--detach', 'scaled=1');
    expect(await rowsOf('scaled')).toBe('100');
  });

  test('wait for a drained node, and can be moved', async () => {
    await manager.mustDocker('service', 'rm', ...services.slice(0, -1));
    await expectToMove('moved');
    await manager.mustDocker('service', 'rm', 'moved');
  });
});

describe.each([
  ['docker', 'image', []],
  ['docker', 'parent', ['data:/var/lib/postgresql']],
  ['natswarm', 'image', []],
  ['natswarm', 'parent', ['data:/var/lib/postgresql']],
  ['docker', 'named', [`data:${dataDir}`]],
  ['natswarm', 'named', [`data:${dataDir}`]],
] as const)('deployed with %s, on the %s volume', (via, kind, volumes) => {
  const stack = `${via}-${kind}`;
  const service = `${stack}_db`;
  const deployVersion = (release: number, replicas = 1): Promise<CommandResult> =>
    deploy(via, stack, {
      image: 'database:1',
      environment: { RELEASE: `${release}` },
      volumes,
      deploy: {
        replicas,
        update_config: { order: 'start-first', monitor: '1s' },
        restart_policy: { delay: '1s' },
      },
    });

  beforeAll(async () => {
    expect(await deployVersion(1)).toMatchObject({ code: 0 });
    await fill(service);
  }, 300_000);
  afterAll(() => manager.mustDocker('stack', 'rm', '--detach=false', stack));

  test('a second replica is refused', async () => {
    const refusal = `a second replica would start with an empty /var/lib/postgresql`;
    const results = [
      await deployVersion(1, 2),
      await manager.docker('service', 'scale', '--detach', `${service}=2`),
    ];
    expect(results.map((one) => [one.code, said(one)])).toEqual(
      Array(2).fill([1, expect.stringContaining(refusal)]),
    );
    const tasks = await manager.mustDocker('service', 'ps', '--format={{.Name}}', service);
    expect([tasks, await rowsOf(service)]).toEqual([`${service}.1`, '100']);
  });

  // `default-data.test.ts` covers the rest for a named volume.
  if (kind === 'named') return;

  test('a crash and an update with the order start-first keep the rows', async () => {
    await crash(service);
    expect(await rowsOf(service)).toBe('100');
    const update = async () => expect(await deployVersion(2)).toMatchObject({ code: 0 });
    expect(await eventsDuring(service, update)).toEqual(['die', 'start']);
    expect(await rowsOf(service)).toBe('100');
  });

  test('it waits for its drained node, and can be moved', () => expectToMove(service));
});

test('an image with code in its VOLUME gets its new code', async () => {
  await buildWithVolume('site:1', '/var/www/html', 'old');
  await buildWithVolume('site:2', '/var/www/html', 'new');
  await createService('site', '--stop-grace-period=0s', 'site:1');
  expect(await inContainer('site', 'cat /var/www/html/file')).toBe('old');
  const flags = ['--quiet', '--no-resolve-image', '--image=site:2'];
  await manager.mustDocker('service', 'update', ...flags, 'site');
  expect(await inContainer('site', 'cat /var/www/html/file')).toBe('new');
});

test('a cache keeps its data through a crash, and leaves a drained node', async () => {
  await buildWithVolume('cache:1', '/data', 'cold');
  await createService('cache', '--stop-grace-period=0s', 'cache:1');
  await inContainer('cache', 'echo warm >/data/file');
  await crash('cache');
  expect(await inContainer('cache', 'cat /data/file')).toBe('warm');
  await replacing('cache', (_, host) => setAvailability(host, 'drain'));
  expect(await inContainer('cache', 'cat /data/file')).toBe('cold');
});

describe('a database’s image that runs another program', () => {
  beforeAll(() => Promise.all(workers.map((host) => setAvailability(host, 'active'))));

  test('leaves a drained node, unless it has just written to its volume', async () => {
    const flags = ['--stop-grace-period=0s', '--entrypoint=sleep'];
    await createService('client', ...flags, 'database:1', '3600');
    const first = await untilOn('client');
    await replacing('client', () => setAvailability(first, 'drain'));
    await setAvailability(first, 'active');
    await inContainer('client', `echo late >${dataDir}/file`);
    await expect(drain('client', other(first))).resolves.toMatch(/^client\.1-var-lib/);
    await setAvailability(other(first), 'active');
    expect(await inContainer('client', `cat ${dataDir}/file`)).toBe('late');
  });
});
