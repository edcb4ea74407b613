// `natswarm top` against `docker stats`, with a manager, a worker, and a worker of the last release.

import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { HostVersions } from '../support/host-versions.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { holding } from '../support/memory-holder.ts';
import { latestRelease } from '../support/releases.ts';
import { containerOf, join } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;
let released: Host;

const create = (name: string, ...words: readonly string[]): Promise<string> =>
  manager.mustDocker(
    'service',
    'create',
    '--quiet',
    '--detach',
    '--no-resolve-image',
    `--name=${name}`,
    ...words,
  );

beforeAll(async () => {
  // in debug mode, an engine logs its requests
  hosts = await startHosts(3, { engineArgs: ['--debug'] });
  [manager, worker, released] = hosts.all as [Host, Host, Host];
  await hosts.loadImage();
  const versions = new HostVersions(latestRelease, hosts.dir);
  await Promise.all([
    manager.startDaemon(),
    worker.startDaemon(),
    versions.startReleased(released),
  ]);
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  for (const host of [worker, released]) await join(host, manager, 'worker');
  const on = ({ name }: Host): string => `--constraint=node.hostname==${name}`;
  await create('hog', on(worker), ...holding(48));
  await create('agent', '--mode=global', ...holding(8));
  await create('busy', on(manager), '--limit-cpu=0.1', SLEEP, 'sh', '-c', 'while :; do :; done');
  const runs = async (): Promise<boolean> =>
    (await manager.mustDocker('service', 'ls', '--format={{.Replicas}}')) === '3/3\n1/1\n1/1';
  await until(runs, 30_000, 'all tasks');
});
afterAll(() => hosts?.down());

/** Counts the requests for container statistics that the engines have received. */
async function statsRequests(): Promise<number> {
  const logs = await Promise.all(hosts.all.map(({ engine }) => readFile(engine.logFile, 'utf8')));
  return logs.join('\n').match(/\/containers\/\w+\/stats/g)?.length ?? 0;
}

async function top(): Promise<{
  readonly text: string;
  readonly row: (name: string) => readonly string[];
}> {
  const { code, stdout, stderr } = await manager.daemon.natswarm({}, 'top');
  expect([code, stderr]).toEqual([0, '']);
  const rows = stdout.split('\n').map((line) => line.split(/ {2,}/));
  return { text: stdout, row: (name) => rows.find(([first]) => first === name) ?? [] };
}

test('no engine is asked for statistics before or after someone watches', async () => {
  // longer than any interval between measurements
  const quietMs = 12_000;
  await sleep(quietMs);
  expect(await statsRequests()).toBe(0);
  await top();
  const afterTop = await statsRequests();
  expect(afterTop).toBeGreaterThan(0);
  await sleep(quietMs);
  expect(await statsRequests()).toBe(afterTop);
});

test('one command names the task with the most memory, with the values of docker stats', async () => {
  const { text, row } = await top();
  expect(text).toMatch(/^TASK +NODE +CPU +MEMORY\nhog\.1 /m);
  const [, node, , memory = ''] = row('hog.1');
  const container = await containerOf(worker, 'hog');
  const stats = await worker.engine.mustDocker(
    'stats',
    '--no-stream',
    '--format={{.MemUsage}}',
    container,
  );
  expect([node, memory, stats]).toEqual([
    worker.name,
    expect.stringMatching(/^[\d.]+ MiB$/),
    expect.stringMatching(/^[\d.]+MiB /),
  ]);
  expect(Number.parseFloat(memory)).toBeGreaterThanOrEqual(48);
  expect(Math.abs(Number.parseFloat(memory) - Number.parseFloat(stats))).toBeLessThan(1);
  expect(row('hog')[3]).toBe(memory);
  // its limit is a tenth of a core
  const cpu = Number.parseFloat(row('busy')[2] ?? '');
  expect(cpu).toBeGreaterThan(3);
  expect(cpu).toBeLessThan(15);
});

test('usage is known on a node of the last release, and unknown on a silent one', async () => {
  const before = await top();
  expect(before.text).not.toContain('Usage is unknown');
  expect(before.row(`agent.${released.name}`)[3]).toMatch(/^[\d.]+ MiB$/);

  await worker.pause('daemon');
  try {
    const { text, row } = await top();
    expect(text).toContain(`Usage is unknown on ${worker.name}:`);
    expect(row('agent')[3]).toMatch(/^≥[\d.]+ MiB$/);
    expect(row('hog').slice(2, 4)).toEqual(['-', '-']);
    expect(row(`agent.${manager.name}`)[3]).toMatch(/^[\d.]+ MiB$/);
  } finally {
    worker.resume('daemon');
  }
});

test('the route refuses an unknown node, and a worker does not serve it', async () => {
  const { daemon } = manager;
  expect((await daemon.api('GET', '/natswarm/usage?node=..%2F*')).status).toBe(404);
  expect((await daemon.api('GET', `/natswarm/usage?service=${'x'.repeat(5_000)}`)).body).toEqual({
    services: [],
    tasks: [],
    silentNodes: [],
  });
  expect((await worker.daemon.api('GET', '/natswarm/usage')).status).toBe(503);
});

test('audit says which node has joined or was drained, and by whom', async () => {
  await manager.mustDocker('node', 'update', '--availability=drain', released.name);
  const { stdout } = await manager.daemon.natswarm({}, 'audit', `--node=${released.name}`);
  expect(stdout).toMatch(new RegExp(`node ${released.name} +joined as a worker`));
  expect(stdout).toMatch(
    new RegExp(`node ${manager.name}, .* node ${released.name} +availability drain`),
  );
});
