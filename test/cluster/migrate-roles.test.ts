// A Docker Swarm of one manager and one worker migrates, and its nodes exchange their roles on the way.
// The tests build on each other.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { builtEntry } from '../support/daemon.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { mustMigrate, switchNode } from '../support/migrate.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;
/** The output of the first node's switch. */
let advice = '';

/** A directory that exists on both hosts, with different contents. */
const bound = '/run/uploads';
const sites = [
  { name: 'portainer', on: 'h1', port: 8001, role: '== manager', source: 'portainer' },
  { name: 'uploads', on: 'h1', port: 8002, role: '!= worker', source: bound },
  { name: 'agent', on: 'h1', port: 8003, role: '== manager', source: 'agent', mode: 'global' },
  { name: 'traefik', on: 'h1', port: 8004, role: '== manager' },
  { name: 'db', on: 'h2', port: 8005, role: '== worker', source: 'db' },
  { name: 'store', on: 'h2', port: 8006, role: '!= manager', source: 'store', mode: 'global' },
];
const stack = {
  services: Object.fromEntries(
    sites.map(({ name, port, role, source, mode }) => [
      name,
      {
        image: 'natswarm-web:1',
        ports: [{ target: 80, published: port, mode: 'host' }],
        volumes: source ? [`${source}:/www/data`] : [],
        deploy: { mode, placement: { constraints: [`node.role ${role}`] } },
        stop_grace_period: '1s',
      },
    ]),
  ),
  volumes: { portainer: {}, agent: {}, db: {}, store: {} },
};

const file = (name: string): string => join(hosts.dir, 'files', name);
const deploy = (docker: Pick<Host, 'mustDocker'>): Promise<string> =>
  docker.mustDocker(
    'stack',
    'deploy',
    '-d',
    '--resolve-image=never',
    '-c',
    file('shop.yml'),
    'shop',
  );
const hostNamed = (name: string): Host => (name === manager.name ? manager : worker);

async function containerOf({ engine }: Host, name: string): Promise<string> {
  const find = (): Promise<string> => engine.mustDocker('ps', '--quiet', `--filter=name=${name}`);
  await until(async () => (await find()) !== '', 20_000, `a container of ${name}`);
  return find();
}

/** Checks that an external client gets each site's data at its old address, and that no node has an empty second volume. */
async function expectSitesInPlace(): Promise<void> {
  for (const { name, on, port, source } of sites) {
    const url = `http://${hostNamed(on).ip}:${port}/${source ? 'data/mark' : ''}`;
    const expected = source ? `data of ${name}` : 'version 1';
    const isServed = async (): Promise<boolean> =>
      (await hosts.outside(['curl', '-s', '-m2', '--noproxy', '*', url])).stdout.includes(expected);
    await until(isServed, 15_000, `${name} on ${on}`);
  }
  const volumesOn = ({ engine }: Host): Promise<string> => engine.mustDocker('volume', 'ls', '-q');
  await containerOf(manager, 'report');
  expect(await volumesOn(manager)).toBe('report\nshop_agent\nshop_portainer');
  expect(await volumesOn(worker)).toBe('shop_db\nshop_store');
}

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = [hosts.host(1), hosts.host(2)];
  await Promise.all([hosts.loadImage(), mkdir(file(''))]);
  await writeFile(file('shop.yml'), JSON.stringify(stack));
  for (const host of hosts.all) await host.exec(['mkdir', bound]);
  const { engine } = manager;
  await engine.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  const token = await engine.mustDocker('swarm', 'join-token', '--quiet', 'worker');
  const job = `service create -d --no-resolve-image --name=report --mode=replicated-job --mount=src=report,dst=/data ${SLEEP}`;
  // The job has no constraint, so only its task shows where its data is.
  await engine.mustDocker(...job.split(' '));
  await containerOf(manager, 'report');
  await worker.engine.mustDocker('swarm', 'join', '--token', token, `${manager.ip}:2377`);
  await deploy(engine);
  for (const { name, on } of sites.filter(({ source }) => source)) {
    const host = hostNamed(on);
    const id = await containerOf(host, `shop_${name}`);
    await host.engine.mustDocker('exec', id, 'sh', '-c', `echo data of ${name} >/www/data/mark`);
  }
  await expectSitesInPlace();
});
afterAll(() => hosts?.down());

test('services keep their data and their addresses while the nodes have exchanged roles', async () => {
  const names = ['report', ...sites.map(({ name }) => `shop_${name}`)];
  const tasks = (): Promise<string> => manager.engine.mustDocker('service', 'ps', '-q', ...names);
  const before = await tasks();
  await mustMigrate(manager, '', 'export', file('old'));
  await expectSitesInPlace();
  expect(await tasks()).toBe(before);

  const first = switchNode(worker, '', file('old'));
  const isImported = async (): Promise<boolean> =>
    (await worker.docker('service', 'inspect', ...names)).code === 0;
  await until(isImported, 60_000, 'the import');
  const token = await worker.mustDocker('swarm', 'join-token', '--quiet', 'worker');
  await switchNode(manager, token, '--join', `${worker.ip}:2377`);
  advice = await first;
  await expectSitesInPlace();
});

test('after the printed commands, a redeploy of the unchanged stack file moves nothing', async () => {
  const commands = advice.match(/docker (node|service update) .*/g) ?? [];
  expect(commands.slice(0, 2)).toEqual(['docker node promote h1', 'docker node demote h2']);
  expect(commands).toHaveLength(2 + sites.length);
  await worker.mustDocker('node', 'promote', 'h1');
  const hasManagers = (pattern: RegExp) => async (): Promise<boolean> =>
    pattern.test((await manager.docker('node', 'ls', '--format={{.ManagerStatus}},')).stdout);
  await until(hasManagers(/^\w+,\n\w+,/), 30_000, 'the promotion');
  await manager.mustDocker('node', 'demote', 'h2');
  await until(hasManagers(/^Leader,\n,/), 30_000, 'the demotion');
  const env = { DOCKER_HOST: `unix://${manager.daemon.socket}` };
  for (const command of commands.slice(2))
    expect(await manager.exec(['sh', '-c', `${command} -d`], { env })).toMatchObject({ code: 0 });
  const format = '--format={{.Spec.TaskTemplate.Placement.Constraints}}';
  expect(await manager.mustDocker('service', 'inspect', format, 'shop_traefik')).toBe(
    '[node.role == manager]',
  );
  expect(await mustMigrate(manager, '', 'import', file('old'))).not.toContain('node.role');

  await deploy(manager);
  await Promise.all(
    sites.map(({ name }) =>
      manager.mustDocker('service', 'update', '-q', '--force', `shop_${name}`),
    ),
  );
  await expectSitesInPlace();
});

test('a move onto other data shows both copies, and its command keeps the target’s copy', async () => {
  const fill = ({ engine }: Host, script: string): Promise<string> =>
    engine.mustDocker('run', '--rm', '--volume=shop_db:/d', '--entrypoint=sh', SLEEP, '-c', script);
  await fill(worker, "touch -d '2021-02-03 04:05' /d /d/*");
  await fill(
    manager,
    "echo real >/d/mark; head -c 3145728 /dev/urandom >/d/rows; touch -d '2020-01-02 03:04' /d /d/*",
  );
  await manager.mustDocker(
    'service',
    'update',
    '-q',
    '--constraint-rm=node.role == worker',
    'shop_db',
  );
  const natswarm = (command: string) =>
    manager.exec([
      process.execPath,
      builtEntry,
      ...command.split(' '),
      '-H',
      manager.daemon.socket,
    ]);
  const { code, stderr } = await natswarm('volume move shop_db --to h1');
  expect(code).toBe(1);
  expect(stderr).toMatch(/h1.*3 MiB.*2020-01-02 03:04.*h2.*KiB.*2021-02-03 04:05.*--overwrite/);
  const [, keep = ''] = /"natswarm (volume adopt .*?)"/.exec(stderr) ?? [];
  expect(await natswarm(keep)).toMatchObject({ code: 0 });
  const id = await containerOf(manager, 'shop_db');
  expect(await manager.engine.mustDocker('exec', id, 'cat', '/www/data/mark')).toBe('real');
});
