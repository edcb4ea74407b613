// PostgreSQL does not return to the copy that a move has left, although the swarm's state is restored from before the move. Each test
// continues from the one before.

import { existsSync } from 'node:fs';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { buildDatabase, postgres } from '../support/databases.ts';
import { type CommandResult, until } from '../support/engine.ts';
import { HostVersions } from '../support/host-versions.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { latestRelease } from '../support/releases.ts';
import { containerOf, join as joinSwarm, said } from '../support/swarm-hosts.ts';
import { dataDirOf, mustRun } from '../support/volumes.ts';

let hosts: Hosts;
let versions: HostVersions;
let manager: Host;
let first: Host;
let second: Host;

const volume = (...args: string[]): Promise<string> => mustRun(manager, 'volume', ...args);
const move = (to: Host): Promise<string> => volume('move', 'data', `--to=${to.name}`);
const notesOn = (host: Host): Promise<readonly string[]> =>
  readdir(join(dataDirOf(host, 'data'), '..'));
const isMarked = async (host: Host): Promise<boolean> =>
  (await notesOn(host)).includes('natswarm-moved');
const runsOn = (host: Host): Promise<boolean> => containerOf(host, 'db').then(Boolean, () => false);

/** Runs the statements as soon as the database accepts connections on this host. */
async function sql(host: Host, text: string): Promise<string> {
  const attempt = async (statements: string): Promise<CommandResult> => {
    const id = await containerOf(host, 'db').catch(() => 'gone');
    return host.engine.docker('exec', id, 'sh', '-c', `echo '${statements}' | /sql`);
  };
  await until(
    async () => (await attempt('select 1')).code === 0,
    90_000,
    `PostgreSQL on ${host.name}`,
  );
  return said(await attempt(text));
}

const addRows = (host: Host): Promise<string> =>
  sql(host, 'insert into t select generate_series(1, 100)');
const rowsOn = (host: Host): Promise<string> => sql(host, 'select count(*) from t');

const backupArgs = (): readonly string[] => [
  join(hosts.dir, 'backup'),
  `--key-file=${join(hosts.dir, 'key')}`,
];
const backUp = (): Promise<string> => mustRun(manager, 'backup', ...backupArgs());

/** The manager loses its state, but keeps its engine's volumes. */
async function loseAndRestoreManager(): Promise<void> {
  const { daemon, engine, ip } = manager;
  const server = daemon.serverPid();
  await manager.killDaemon();
  await until(() => !existsSync(`/proc/${server}`), 30_000, 'nats-server to end');
  for (const name of await readdir(daemon.stateDir))
    if (name !== 'engine') await rm(join(daemon.stateDir, name), { recursive: true });
  const settings = [
    `--engine=unix://${engine.socket}`,
    `--state-dir=${daemon.stateDir}`,
    `--advertise-addr=${ip}`,
  ];
  const restore = [process.execPath, builtEntry, 'restore', ...backupArgs(), ...settings];
  expect(await manager.exec(restore)).toMatchObject({ code: 0, stderr: '' });
  await manager.startDaemon();
}

/** Waits until the task waits with advice that can be followed at once. Resolves with the arguments of its two commands. */
async function adviceOfTask(
  pattern = /^Pending .*was moved to node.*"\. Only if.*$/m,
): Promise<readonly (readonly string[])[]> {
  const ps = ['service', 'ps', '--no-trunc', '--format={{.CurrentState}} {{.Error}}', 'db'];
  let line: string | undefined;
  const isWaiting = async (): Promise<boolean> => {
    line = pattern.exec((await manager.docker(...ps)).stdout)?.[0];
    return line !== undefined;
  };
  await until(isWaiting, 120_000, 'the task to wait');
  return [...(line ?? '').matchAll(/"natswarm ([^"\\]+)/g)].map(([, args = '']) => args.split(' '));
}

async function untilReady(host: Host): Promise<void> {
  const responds = async (): Promise<boolean> =>
    said(await manager.docker('node', 'inspect', '--format={{.Status.State}}', host.name)) ===
      'ready' && said(await host.docker('info', '--format={{.Swarm.LocalNodeState}}')) === 'active';
  await until(responds, 60_000, `${host.name} to be ready`);
}

async function removeFormerManagers(): Promise<void> {
  const nodes = await manager.mustDocker(
    'node',
    'ls',
    '--format={{.ID}} {{.Hostname}} {{.ManagerStatus}}',
  );
  for (const [, id = ''] of nodes.matchAll(new RegExp(`^(\\S+) ${manager.name} ?$`, 'gm')))
    await manager.mustDocker('node', 'rm', '--force', id);
  // The restored node has a hostname only after its agent has connected.
  await untilReady(manager);
}

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, first, second] = hosts.all as [Host, Host, Host];
  versions = new HostVersions(latestRelease, hosts.dir);
  await hosts.loadImage();
  await buildDatabase(manager.engine, postgres(), 'database:1');
  const archive = join(hosts.dir, 'database.tar');
  await manager.engine.mustDocker('save', '--output', archive, 'database:1');
  await Promise.all([first, second].map((host) => host.loadImage(archive)));
  await Promise.all([manager.startDaemon(), versions.upgrade(first), second.startDaemon()]);
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  for (const host of [first, second]) await joinSwarm(host, manager, 'worker');
  const secret = join(hosts.dir, 'restic');
  await writeFile(secret, `RESTIC_REPOSITORY=${join(hosts.dir, 'repository')}\nRESTIC_PASSWORD=x`);
  await manager.mustDocker('secret', 'create', 'restic', secret);
  await first.engine.mustDocker('volume', 'create', 'data');
  const flags = `--detach --no-resolve-image --name=db --restart-delay=1s --mount=src=data,dst=${postgres().dataDir}`;
  await manager.mustDocker('service', 'create', ...flags.split(' '), 'database:1');
  await sql(first, 'create table t as select generate_series(1, 100) as n');
}, 300_000);
afterAll(() => hosts?.down());

test('after backup, move, write and restore, the task waits, and its advice leads to the newer rows', async () => {
  await backUp();
  expect(await move(second)).not.toMatch(/warning/i);
  expect(await isMarked(first)).toBe(true);
  await addRows(second);
  await loseAndRestoreManager();

  const [newer = [], older] = await adviceOfTask();
  expect([newer, older]).toEqual(
    [second, first].map(({ name }) => ['volume', 'adopt', 'data', '--node', name]),
  );
  expect(await runsOn(first)).toBe(false);
  expect(said(await manager.daemon.natswarm({}, 'doctor'))).toContain(
    `is outdated on ${first.name}`,
  );
  expect(await volume('ls')).toContain(`Warning: volume data was moved to node ${second.name}`);
  await expect(volume('backup', 'data', '--secret=restic')).rejects.toThrow('was moved to node');
  await until(async () => !(await runsOn(second)), 60_000, 'the unknown task to stop');
  await mustRun(manager, ...newer);
  expect(await rowsOn(second)).toBe('200');
}, 300_000);

test('after another restore of that backup, the second advice returns to the old rows, and clears the mark', async () => {
  await loseAndRestoreManager();
  const [, older = []] = await adviceOfTask();
  expect(await mustRun(manager, ...older)).toContain('this copy is outdated');
  expect(await rowsOn(first)).toBe('100');
  await until(async () => !(await isMarked(first)), 60_000, 'the mark to be removed');
}, 300_000);

test('a source of the last release gives a warning, is marked after its upgrade, and serves again after a downgrade and a move back', async () => {
  await versions.startReleased(first);
  await untilReady(first);
  expect(await volume('move', 'data', `--to=${second.name}`, '--overwrite')).toContain(
    `on node ${first.name} is not marked as moved yet (the node runs an earlier version of natswarm)`,
  );
  await addRows(second);
  await versions.upgrade(first);
  await until(() => isMarked(first), 90_000, 'the mark');
  await versions.startReleased(first);
  await untilReady(first);
  await move(first);
  await addRows(first);
  // The backup knows of no move, so only the disk can show that the remaining note is of earlier files.
  await versions.upgrade(first);
  const before = await containerOf(first, 'db');
  await loseAndRestoreManager();
  const isReplaced = async (): Promise<boolean> =>
    (await containerOf(first, 'db').catch(() => before)) !== before;
  await until(isReplaced, 120_000, 'a new container');
  expect([await isMarked(first), await rowsOn(first)]).toEqual([true, '300']);
}, 400_000);

test("the restored manager's own copy is outdated too, although its node has a new ID", async () => {
  await removeFormerManagers();
  await move(manager);
  expect(await rowsOn(manager)).toBe('300');
  await backUp();
  await move(first);
  await addRows(first);
  await loseAndRestoreManager();

  const [newer = []] = await adviceOfTask();
  expect(await runsOn(manager)).toBe(false);
  await mustRun(manager, ...newer);
  expect(await rowsOn(first)).toBe('400');
}, 400_000);

test('after the source of the move was pruned, the swarm finds the newer rows', async () => {
  await backUp();
  await volume('move', 'data', `--to=${second.name}`, '--overwrite');
  await addRows(second);
  await volume('prune', 'data', '--force');
  await until(() => !existsSync(dataDirOf(first, 'data')), 60_000, 'the source to be deleted');
  await loseAndRestoreManager();

  const [newer = []] = await adviceOfTask(/^Pending .*is missing on its node.*"\. Only if.*$/m);
  expect(newer).toEqual(['volume', 'adopt', 'data', '--node', second.name]);
  expect(await volume('ls')).toContain(`${second.name} (found)`);
  expect(said(await manager.daemon.natswarm({}, 'doctor'))).toContain(newer.join(' '));
  await until(async () => !(await runsOn(second)), 60_000, 'the unknown task to stop');
  await mustRun(manager, ...newer);
  expect(await rowsOn(second)).toBe('500');
}, 400_000);

test('a container that has outlived the state of its host stops before its successor starts', async () => {
  await removeFormerManagers();
  await volume('move', 'data', `--to=${manager.name}`, '--overwrite');
  await addRows(manager);
  // This service has no successor on the host, because its constraint names the earlier node ID.
  const nodeId = said(await manager.docker('info', '--format={{.Swarm.NodeID}}'));
  const flags = `--detach --no-resolve-image --name=bound --constraint=node.id==${nodeId} --label=natswarm.volumes=any`;
  await manager.mustDocker('service', 'create', ...flags.split(' '), 'database:1');
  const isBoundRunning = (): Promise<boolean> =>
    containerOf(manager, 'bound').then(Boolean, () => false);
  await until(isBoundRunning, 60_000, 'the other service');
  await backUp();
  const old = await containerOf(manager, 'db');
  await loseAndRestoreManager();

  const filter = '--filter=label=com.docker.swarm.service.name=db';
  const running = async (): Promise<string> =>
    said(await manager.engine.docker('ps', '-q', filter));
  const isReplaced = async (): Promise<boolean> =>
    (await running()).split('\n').some((id) => id !== '' && !old.startsWith(id));
  await until(isReplaced, 120_000, 'a new container');
  const stateOf = async (id: string): Promise<Record<string, unknown>> =>
    JSON.parse(await manager.engine.mustDocker('inspect', '--format={{json .State}}', id));
  const before = await stateOf(old);
  expect(before).toMatchObject({ Status: 'exited', ExitCode: 0 });
  const after = await stateOf(await running());
  expect(Date.parse(String(before['FinishedAt']))).toBeLessThan(
    Date.parse(String(after['StartedAt'])),
  );
  expect(await rowsOn(manager)).toBe('600');
  await until(async () => !(await isBoundRunning()), 60_000, 'the other container to stop');
}, 400_000);
