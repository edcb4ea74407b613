// What earlier versions left on a disk (test/fixtures/state) opens: a manager's state directory, and a backup of its swarm.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';
import { newestLevel } from '../../domain/store/format/levels.ts';
import { letIn } from '../support/bus-clients.ts';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, run, SLEEP, startEngine, until } from '../support/engine.ts';
import { releasesOfTier } from '../support/extended.ts';
import { freePort } from '../support/free-port.ts';
import { latestRelease, releases } from '../support/releases.ts';
import { stateShown } from '../support/state-shown.ts';
import { logOf, nodeIdOf } from '../support/swarm-hosts.ts';
import { isFull } from '../support/tier.ts';

const fixtures = resolve(import.meta.dirname, '../fixtures/state');
/** Oldest first. The first one was not released, and its formats had no version. */
const versions = ['30a6623', ...releases];
const cli = resolve(import.meta.dirname, '../../dist/cmd/cli.js');
const mustRun = async (...argv: string[]): Promise<string> => {
  const { code, stdout, stderr } = await run(argv);
  if (code !== 0) throw new Error(stderr);
  return stdout;
};

interface Shown {
  readonly nodes: readonly {
    readonly ID: string;
    readonly Spec: object;
    readonly hostname?: string;
  }[];
}
let engine: Engine;
let dir = '';
let manager: Daemon | undefined;

beforeAll(async () => {
  dir = mkdtempSync('/dev/shm/natswarm-old-');
  engine = await startEngine({ name: 'old', hostname: 'fixture' });
  await loadImages(engine);
});
afterAll(async () => {
  await manager?.stop();
  await engine?.stop();
  rmSync(dir, { recursive: true, force: true });
});

async function withManager(
  stateDir: string,
  busPort: number,
  check: (manager: Daemon) => Promise<void>,
): Promise<void> {
  manager = await startDaemon(engine, { netns: '', busPort, stateDir, runDir: join(dir, 'run') });
  const isUp = async (): Promise<boolean> => (await manager?.docker('node', 'ls'))?.code === 0;
  await until(isUp, 30_000, 'the swarm');
  await check(manager);
  // the containers of web ignore SIGTERM, so leaving would wait for their grace period
  const web = await engine.mustDocker('ps', '-qf', 'label=com.docker.swarm.service.name=web');
  await manager.mustDocker('service', 'rm', 'web');
  await engine.docker('kill', ...web.split('\n'));
  await manager.docker('swarm', 'leave', '--force');
  await manager.stop();
  manager = undefined;
}

/** Its tasks run, anew, it takes commands, and its cluster uses what this version can. */
async function works(daemon: Daemon): Promise<void> {
  const list = (): Promise<string> =>
    daemon.mustDocker('service', 'ls', '--format', '{{.Name}}={{.Replicas}}');
  const runs = async (): Promise<boolean> => {
    const shown = await list();
    return ['web=2/2', 'everywhere=1/1', 'nowhere=0/1', 'off=0/0'].every((s) => shown.includes(s));
  };
  await until(runs, 60_000, 'the tasks');
  expect((await logOf(daemon)).FeatureLevel).toBe(newestLevel);
  await daemon.mustDocker('service', 'scale', '--detach', 'web=3');
  await daemon.mustDocker('service', 'create', '--quiet', '--detach', '--name', 'new', SLEEP);
  await until(async () => (await list()).includes('web=3/3'), 60_000, 'a third task');
  await until(async () => (await list()).includes('new=1/1'), 60_000, 'a new service');
}

/** What its client has kept of an actor, if it has one. */
async function isKept(daemon: Daemon, client: string): Promise<void> {
  if (!existsSync(client)) return;
  await mustRun(
    process.execPath,
    cli,
    'client',
    'renew',
    client,
    '--host',
    `unix://${daemon.socket}`,
  );
  const asked = [process.execPath, cli, 'send', client, 'actor.kept', 'id=counter'];
  expect(JSON.parse(await mustRun(...asked))).toMatchObject({ count: 3 });
}

/** Its consumer continues behind the event that it has acknowledged. */
async function resumes(client: string): Promise<void> {
  const send = (...words: string[]): Promise<string> =>
    mustRun(process.execPath, cli, 'send', client, ...words, 'id=audit', 'holder=test');
  await send('consumer.hold', 'leaseMs=60000', 'types=["natswarm.service.created"]');
  expect(JSON.parse(await send('consumer.pull'))).toHaveProperty('events.0.data.name', 'unhandled');
}

/** Checks that a finished job keeps its result, and that a waiting one-off job runs once a node matches. */
async function continuesJobs(daemon: Daemon, clientsDir: string): Promise<void> {
  const client = await letIn(daemon.socket, clientsDir, 'waiter', 'services');
  const resultOf = async (name: string): Promise<unknown> => {
    const words = ['send', client, 'service.wait', `id=${name}`, 'waitMs=5000'];
    return (JSON.parse(await mustRun(process.execPath, cli, ...words)) as { Result?: unknown })
      .Result;
  };
  await daemon.mustDocker('node', 'update', '--label-add=jobs=1', await nodeIdOf(daemon));
  expect(await resultOf('job-failed')).toMatchObject({ Outcome: 'failed', ExitCode: 3 });
  await until(async () => (await resultOf('job-waiting')) !== undefined, 30_000, 'the job to end');
  expect(await resultOf('job-waiting')).toMatchObject({ Outcome: 'succeeded' });
}

/** Checks that a stored key still finds its queued job, and that the job runs with its values. A node must have the label `jobs`. */
async function continuesQueue(daemon: Daemon, clientsDir: string): Promise<void> {
  const client = await letIn(daemon.socket, clientsDir, 'caller', 'service.dispatch:template');
  const send = async (...words: string[]): Promise<Record<string, unknown>> =>
    JSON.parse(await mustRun(process.execPath, cli, 'send', client, ...words));
  const stored = await daemon.mustDocker('service', 'ls', '--quiet', '--filter=name=template-');
  const { ID } = await send('service.dispatch', 'id=template', 'key=queued', 'env={"CODE":"4"}');
  expect(stored).toContain(String(ID).slice(0, 12));
  const wait = (): Promise<object> => send('service.wait', `id=${String(ID)}`, 'waitMs=5000');
  await until(async () => 'Result' in (await wait()), 30_000, 'the queued job to end');
  expect(await wait()).toMatchObject({ Result: { Outcome: 'failed', ExitCode: 4 } });
}

/** Checks that the template whose job could not start still has its problem. */
async function reportsFailedStart(daemon: Daemon): Promise<void> {
  const { stdout } = await daemon.natswarm({}, 'doctor');
  expect(stdout).toMatch(/broken +cannot start its jobs/);
  expect(stdout).toContain('/no-such');
}

/** Checks that a release that has failed for an excused service succeeds once that service has a node. */
async function completesRelease(daemon: Daemon): Promise<void> {
  await daemon.mustDocker('node', 'update', '--label-add=office=1', await nodeIdOf(daemon));
  const hasSucceeded = async (): Promise<boolean> =>
    (await daemon.natswarm({}, 'release', 'ls', 'office')).stdout.includes('succeeded');
  await until(hasSucceeded, 30_000, 'the release to succeed');
}

/** Checks that the choice not to encrypt and the record of a volume's project files are still there. */
async function keepsRecords(daemon: Daemon): Promise<void> {
  const encryption = await daemon.api('GET', '/natswarm/encryption');
  expect(encryption.body).toMatchObject({ Encrypted: false, Chosen: true });
  const survey = await daemon.api('POST', '/natswarm/survey', { names: ['notes'] });
  expect(survey.body).toMatchObject([{ Seed: ['0123456789abcdef'] }]);
}

/** Checks that replicas wait for the local path and the volume on the former manager once that is drained. */
async function waitsForData(daemon: Daemon, nodeId: string): Promise<void> {
  await daemon.mustDocker('node', 'update', '--availability=drain', nodeId);
  await daemon.mustDocker('service', 'scale', '--detach', 'ledger=1', 'notes=1');
  for (const name of ['ledger', 'notes']) {
    const tasks = ['service', 'ps', '--no-trunc', '--format={{.CurrentState}} {{.Error}}', name];
    const waits = async (): Promise<boolean> =>
      /^Pending .* node fixture, which is drained/m.test(await daemon.mustDocker(...tasks));
    await until(waits, 30_000, `${name} to wait for its data`);
  }
}

describe.each(isFull ? releasesOfTier(versions) : [latestRelease])('%s', (version) => {
  const file = (name: string): string => join(fixtures, version, name);
  const shown = JSON.parse(readFileSync(file('shown.json'), 'utf8')) as Shown;
  /** Whether its state has what was first recorded with this release. */
  const isFrom = (release: string): boolean =>
    versions.indexOf(version) >= versions.indexOf(release);

  test('its state directory opens', async () => {
    const own = mkdtempSync(join(dir, 'state-'));
    await mustRun('tar', '-xzf', file('state.tar.gz'), '-C', own);
    const stateDir = join(own, 'state');
    // of its listener; others may have the port by now
    const identity = join(stateDir, 'node.json');
    const node = JSON.parse(readFileSync(identity, 'utf8')) as object;
    const listenAddr = `127.0.0.1:${await freePort()}`;
    writeFileSync(identity, JSON.stringify({ ...node, listenAddr }));
    await withManager(stateDir, await freePort(), async (daemon) => {
      for (const job of ['job-expired', 'job-cancelled']) {
        const isRemoved = async (): Promise<boolean> =>
          (await daemon.api('GET', `/services/${job}`)).status === 404;
        await until(isRemoved, 10_000, `the removal of ${job}`);
      }
      expect(await stateShown(daemon)).toEqual(shown);
      expect(daemon.log()).not.toContain('"state_left_out"');
      await isKept(daemon, join(own, 'client'));
      if (isFrom('6a5cef79')) await resumes(join(own, 'client'));
      if (isFrom('9b3a56a3')) await continuesJobs(daemon, own);
      if (isFrom('2ba1786b')) await continuesQueue(daemon, own);
      if (isFrom('4c47de7e')) await reportsFailedStart(daemon);
      if (isFrom('5ab45661')) await completesRelease(daemon);
      if (isFrom('a0ca1ec2')) await keepsRecords(daemon);
      await works(daemon);
    });
  });

  test('its backup is restored', async () => {
    const own = mkdtempSync(join(dir, 'backup-'));
    for (const name of ['backup', 'backup.key']) {
      copyFileSync(file(name), join(own, name));
      chmodSync(join(own, name), 0o600);
    }
    const [stateDir, port, busPort] = [join(own, 'state'), await freePort(), await freePort()];
    const flags = `--key-file ${join(own, 'backup.key')} --state-dir ${stateDir} --listen-addr 127.0.0.1:${port}`;
    const ports = `--advertise-addr 127.0.0.1 --bus-port ${busPort} --route-port ${busPort + 1}`;
    const words = `${cli} restore ${join(own, 'backup')} ${flags} ${ports}`.split(' ');
    const said = await mustRun(process.execPath, ...words);
    const [, restoredAs = ''] = /This host is node (\w+)/.exec(said) ?? [];
    await withManager(stateDir, busPort, async (daemon) => {
      // the manager of before is a worker; one that had only joined may still come
      const nodes = shown.nodes.map((node) =>
        node.hostname === 'fixture' ? { ...node, Spec: { ...node.Spec, Role: 'worker' } } : node,
      );
      expect(await stateShown(daemon, restoredAs)).toEqual({ ...shown, nodes });
      const lost = shown.nodes.find(({ hostname }) => hostname === 'fixture')?.ID ?? '';
      if (isFrom('a0ca1ec2')) await waitsForData(daemon, lost);
      await daemon.mustDocker('node', 'rm', '--force', lost);
      await works(daemon);
    });
  });
});
