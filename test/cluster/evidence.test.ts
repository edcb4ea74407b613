// The failed task that a service keeps beyond its history, and the containers of replaced tasks on other nodes, with the docker CLI.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, said, untilManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let first: Host;
let second: Host;
let worker: Host;

beforeAll(async () => {
  hosts = await startHosts(3);
  [first, second, worker] = [hosts.host(1), hosts.host(2), hosts.host(3)];
  await hosts.loadImage();
  await hosts.startDaemons();
  await first.mustDocker('swarm', 'init', '--advertise-addr', first.ip, '--task-history-limit=3');
  await join(second, first, 'manager');
  await join(worker, first, 'worker');
  await untilManagers([first, second]);
});

afterAll(() => hosts?.down());

/** Creates a service on a host. Its script gets the number of its start as `$N`, which a volume of the service's name counts. */
function create(name: string, host: Host, script: string, ...flags: string[]): Promise<string> {
  const counted = `trap 'exit 0' TERM; echo >> /data/starts; N=$(wc -l < /data/starts); ${script}`;
  const common = ['--detach', '--no-resolve-image', '--restart-delay=100ms', `--name=${name}`];
  const place = [`--constraint=node.hostname==${host.name}`, `--mount=source=${name},target=/data`];
  const command = ['natswarm-sleep:1', 'sh', '-c', counted];
  return first.mustDocker('service', 'create', ...common, ...place, ...flags, ...command);
}

async function natswarm(...args: string[]): Promise<void> {
  expect(await first.daemon.natswarm({}, ...args)).toMatchObject({ code: 0 });
}

const crashLoop = `
  [ $N = 1 ] && { echo root cause; exit 7; }
  [ $N -le 6 ] && { echo stale lock $N; exit 1; }
  echo recovered; sleep 1000 & wait`;

const logsOf = async (name: string): Promise<string> =>
  said(await second.docker('service', 'logs', '--raw', name));

const untilLogged = (name: string, text: string): Promise<unknown> =>
  until(async () => (await logsOf(name)).includes(text), 60_000, `"${text}" in the log of ${name}`);

/** The full names of a service's tasks, with their errors. */
async function tasksOf(name: string): Promise<readonly string[]> {
  const format = '--format={{.Name}}.{{.ID}} {{.Error}}';
  const listed = await second.mustDocker('service', 'ps', '--no-trunc', format, name);
  return listed.split('\n').filter(Boolean);
}

const nameOfExit = async (name: string, code: number): Promise<string> =>
  (await tasksOf(name)).find((line) => line.includes(`exit (${code})`))?.split(' ')[0] ?? 'none';

/** Creates a service that crashes six times and recovers. Resolves with the name of its first container. */
async function afterLoop(name: string, host: Host, ...flags: string[]): Promise<string> {
  await create(name, host, crashLoop, ...flags);
  await untilLogged(name, 'recovered');
  return nameOfExit(name, 7);
}

const containersOf = async ({ engine }: Host, name: string): Promise<readonly string[]> =>
  (await engine.docker('ps', '--all', `--filter=name=^${name}\\.`, '--format={{.Names}}')).stdout
    .split('\n')
    .filter(Boolean);

const untilOnly = (host: Host, name: string, containers: readonly string[]): Promise<unknown> =>
  until(
    async () => (await containersOf(host, name)).join() === containers.join(),
    30_000,
    `the removal of the containers of ${name}`,
  );

test("a restart loop's first crash stays readable on any manager, also after restarts of the daemons", async () => {
  const container = await afterLoop('worker', worker);
  const id = container.split('.')[2] ?? '';
  const expectKept = async (): Promise<void> => {
    expect(await tasksOf('worker')).toHaveLength(4);
    expect((await logsOf('worker')).split('\n').toSorted()).toEqual([
      'recovered',
      'root cause',
      'stale lock 5',
      'stale lock 6',
    ]);
    for (const host of [first, second, worker]) {
      expect(await host.mustDocker('container', 'logs', container)).toBe('root cause');
      const format = '--format={{.Name}} {{.State.ExitCode}}';
      expect(await host.mustDocker('container', 'inspect', format, container)).toBe(
        `/${container} 7`,
      );
    }
    expect(await logsOf(id)).toBe('root cause');
  };
  await expectKept();
  const merged = await second.daemon.natswarm({}, 'logs', 'worker');
  expect(merged.stdout).toMatch(/^[^\n]*root cause\n/);
  expect(merged.stderr).toContain('were deleted (3 of worker)');
  const shown = ['inspect', '--type=task', '--format={{.DesiredState}} {{.Status.State}}'];
  expect(await second.mustDocker(...shown, container)).toBe('shutdown failed');

  for (const host of [first, worker]) {
    await host.stopDaemon();
    await host.startDaemon();
    await untilManagers([first, second]);
  }
  // A new task shows that the worker has applied the new leader's full set of assignments.
  await create('later', worker, 'echo here; sleep 1000 & wait');
  await untilLogged('later', 'here');
  await expectKept();
  const replicas = ['service', 'ls', '--filter=name=worker', '--format={{.Replicas}}'];
  expect(await second.mustDocker(...replicas)).toBe('1/1');
});

test('only the exact name of a task reaches its container, and a local container comes first', async () => {
  const container = await nameOfExit('worker', 1);
  const id = container.split('.')[2] ?? '';
  expect(await second.mustDocker('container', 'logs', container)).toMatch(/^stale lock/);
  expect(await second.mustDocker('logs', 'worker.1')).toBe('recovered');
  const unknown = 'a'.repeat(25);
  for (const name of [`worker.2.${id}`, `later.1.${id}`, `worker.${id}`, `worker.1.${unknown}`])
    expect(said(await second.docker('container', 'inspect', name))).toMatch(/No such container/);

  await second.mustDocker('run', `--name=${container}`, 'natswarm-sleep:1', 'echo', 'local');
  expect(await second.mustDocker('container', 'logs', container)).toBe('local');
  await second.mustDocker('rm', container);
  expect(await containersOf(worker, 'worker')).toContain(container);
});

test("a cron job's failed task stays after its retry has succeeded, and after the next runs", async () => {
  const script = '[ $N = 1 ] && { echo no database; exit 9; }; echo run $N';
  const schedule = '--label=natswarm.schedule=*/5 * * * * *';
  await create('nightly', worker, script, '--mode=replicated-job', schedule);
  await untilLogged('nightly', 'run 6');
  const logs = await logsOf('nightly');
  expect(logs).toContain('no database');
  expect(logs).not.toContain('run 2');
  const container = await nameOfExit('nightly', 9);
  expect(await second.mustDocker('container', 'logs', container)).toBe('no database');

  await first.mustDocker('service', 'rm', 'nightly');
  await untilOnly(worker, 'nightly', []);
});

test('it outlasts a scale to zero, and blocks the removal of no network, secret or volume', async () => {
  await first.mustDocker('network', 'create', '--driver=overlay', 'back');
  await first.mustDocker('secret', 'create', 'key', '/etc/hostname');
  await first.mustDocker('network', 'create', '--driver=bridge', '--scope=swarm', 'side');
  const networks = ['--network=back', '--network=side'];
  const container = await afterLoop('db', worker, ...networks, '--secret=key');
  const sources = await second.mustDocker('inspect', '--format={{json .Mounts}}', container);
  const { Source } = JSON.parse(sources).find(
    ({ Destination }: { Destination: string }) => Destination === '/run/secrets/key',
  );
  const hasSecret = async () => said(await worker.exec(['ls', Source])) === Source;
  await until(async () => !(await hasSecret()), 10_000, 'the deletion of its secret file');
  expect(said(await worker.docker('volume', 'rm', 'db'))).toMatch(/volume is in use/);
  await first.mustDocker('service', 'scale', 'db=0');
  await untilOnly(worker, 'db', [container]);

  // the second update also removes them from the spec of a rollback
  const update = ['service', 'update', '--detach', '--no-resolve-image'];
  await first.mustDocker(
    ...update,
    '--network-rm=back',
    '--network-rm=side',
    '--secret-rm=key',
    'db',
  );
  await first.mustDocker(...update, '--force', 'db');
  await first.mustDocker('network', 'rm', 'back', 'side');
  const isLeft = async () => /back|side/.test(said(await worker.engine.docker('network', 'ls')));
  await until(async () => !(await isLeft()), 60_000, 'the removal of its networks from its node');
  await first.mustDocker('secret', 'rm', 'key');
  expect(await logsOf('db')).toBe('root cause');
  await worker.mustDocker('volume', 'rm', 'db');
  expect(await containersOf(worker, 'db')).toEqual([]);
  expect(await logsOf('db')).toBe('');
  await first.mustDocker('service', 'rm', 'db');
});

test('it blocks neither a volume move nor the removal of the old copy', async () => {
  const container = await afterLoop('moved', worker, '--label=natswarm.volumes=pinned');
  const unpin = ['--no-resolve-image', `--constraint-rm=node.hostname==${worker.name}`];
  await first.mustDocker('service', 'update', '--detach', ...unpin, 'moved');
  await natswarm('volume', 'move', 'moved', '--to', second.name);
  const where = ['service', 'ps', '--filter=desired-state=running', '--format={{.Node}}', 'moved'];
  await until(async () => (await second.mustDocker(...where)) === second.name, 30_000, 'the move');
  expect(await second.mustDocker('container', 'logs', container)).toBe('root cause');
  await natswarm('volume', 'prune', '--force');
  expect(said(await worker.engine.docker('volume', 'ls', '--quiet'))).not.toContain('moved');
  await first.mustDocker('service', 'rm', 'moved');
});

test('a history limit of 1 removes it with its container', async () => {
  await first.mustDocker('swarm', 'update', '--task-history-limit=1');
  await until(async () => !(await logsOf('worker')).includes('root'), 10_000, 'its removal');
  const container = async () => (await containersOf(worker, 'worker')).length;
  await until(async () => (await container()) <= 3, 10_000, 'the removal of its container');
  await first.mustDocker('swarm', 'update', '--task-history-limit=3');
});

test('without a leader, a manager finds its own containers, and those that it last knew', async () => {
  const containers = [await afterLoop('near', second), await afterLoop('far', worker)];
  await first.stopDaemon();
  await until(
    async () =>
      /not have a leader/.test(said(await second.docker('service', 'scale', '--detach', 'near=1'))),
    60_000,
    'the loss of the leader',
  );
  for (const container of containers)
    expect(await second.mustDocker('container', 'logs', container)).toBe('root cause');
  const unknown = `near.1.${'a'.repeat(25)}`;
  expect(said(await second.docker('container', 'logs', unknown))).toMatch(/No such container/);
  expect(await second.daemon.natswarm({ timeoutMs: 20_000 }, 'logs', 'near')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/not have a leader/),
  });
  await first.startDaemon();
  await untilManagers([first, second]);
});

test('"docker inspect" shows the task while its node is down, and the node can be removed', async () => {
  const container = await nameOfExit('far', 7);
  await worker.powerOff();
  const state = ['node', 'inspect', '--format={{.Status.State}}', worker.name];
  await until(async () => (await second.mustDocker(...state)) === 'down', 30_000, 'the outage');
  expect(said(await second.docker('container', 'logs', container))).toMatch(/node h3 is down/);
  expect(await second.mustDocker('inspect', '--format={{.Status.State}}', container)).toBe(
    'failed',
  );
  await first.mustDocker('node', 'rm', worker.name);
  await until(async () => (await nameOfExit('far', 7)) === 'none', 10_000, 'its removal');
});
