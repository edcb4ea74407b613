// The method `pause`: what its second pass stores, and that a freeze always ends and never costs a task.

import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { BackupNode, steps } from '../support/backup-node.ts';
import { run, signal, SLEEP, until } from '../support/engine.ts';
import { freeze, hasEnded, processesOf, thaw } from '../support/hosts/processes.ts';

/** Counts in the mapped files that its arguments name, in their order, unless /tmp/rest exists. The pages stay dirty, so the files' times do not change. */
const counter = `
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
int main(int count, char **paths) {
  volatile unsigned *pages[count];
  for (int i = 1; i < count; i++) {
    int file = open(paths[i], O_RDWR | O_CREAT, 0644);
    if (ftruncate(file, 4096)) return 1;
    pages[i] = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  }
  for (;; usleep(2000))
    if (access("/tmp/rest", F_OK)) for (int i = 1; i < count; i++) ++*pages[i];
}`;
const downtimeS = 6;

let node: BackupNode;
let program: string;
beforeAll(async () => {
  node = await BackupNode.start();
  program = join(node.engine.dir, 'counter');
  const built = await run(['musl-gcc', '-static', '-o', program, '-xc', '-'], { input: counter });
  if (built.code !== 0) throw new Error(built.stderr);
});
// a failed job would be retried during the next test
afterEach(async () => {
  node.release();
  const services = await node.daemon.mustDocker('service', 'ls', '--quiet');
  await node.daemon.docker('service', 'rm', ...services.split('\n'));
  await until(async () => (await node.engine.mustDocker('ps', '-q')) === '', 20_000, 'no task');
});
afterAll(() => node?.stop());

const fileOf = (volume: string): string => join(node.engine.dataRoot, 'volumes', volume, '_data/n');
const countIn = (volume: string): number => readFileSync(fileOf(volume)).readUInt32LE();
const inspect = (container: string, field: string): Promise<string> =>
  node.engine.mustDocker('inspect', `--format={{.State.${field}}}`, container);
const isPaused = async (container: string): Promise<boolean> =>
  (await inspect(container, 'Paused')) === 'true';
const exec = (container: string, script: string): Promise<string> =>
  node.engine.mustDocker('exec', container, 'sh', '-c', script);
const tasksOf = (service: string): Promise<string> =>
  node.daemon.mustDocker('service', 'ps', '--format={{.ID}} {{.DesiredState}}', service);
const statesOf = (service: string): Promise<string> =>
  node.daemon.mustDocker('service', 'ps', '--format={{.CurrentState}}', service);

/** Starts a service that counts in each volume, and is named after the first. Resolves with its container. */
async function serve(volumes: readonly [string, ...string[]], ...flags: string[]): Promise<string> {
  const [name] = volumes;
  await node.daemon.mustDocker(
    ...'service create --quiet --no-resolve-image --stop-grace-period=0s --detach'.split(' '),
    `--name=${name}`,
    '--label=natswarm.volumes=pinned',
    `--mount=type=bind,src=${program},dst=/counter,readonly`,
    ...volumes.map((volume) => `--mount=src=${volume},dst=/${volume}`),
    ...flags,
    SLEEP,
    '/counter',
    ...volumes.map((volume) => `/${volume}/n`),
  );
  await until(async () => /^(Running.*\n?)+$/.test(await statesOf(name)), 20_000, `${name} to run`);
  return node.container(name);
}

async function untilCounting(volume: string): Promise<void> {
  const count = countIn(volume);
  await until(() => countIn(volume) > count + 10, 5_000, `writes to ${volume}`);
}

const backUp = (name: string, maxDowntime = '5m'): Promise<string> =>
  node.volume('backup', name, '--secret=restic', '--pause', `--max-downtime=${maxDowntime}`);

/** The counter in the volume's latest backup. */
async function storedCount(volume: string): Promise<number> {
  const { ID } = (await node.snapshots(volume, '--secret=restic')).at(-1) ?? {};
  return Number(await node.restic(volume, `restic --no-cache dump ${ID} /n | od -An -tu4 -N4`));
}

/** The processes of the test's node with this command line. */
const processesLike = (command: RegExp): readonly number[] =>
  processesOf(node.engine.init, node.engine.netns).filter((pid) => {
    try {
      return command.test(readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' '));
    } catch {
      return false;
    }
  });

interface HeldBackup {
  /** What the command prints, or its error. */
  readonly result: Promise<string>;
  readonly release: () => void;
}

/** Starts a backup and holds it in its freeze. */
async function holdBackup(
  name: string,
  container: string,
  maxDowntime?: string,
): Promise<HeldBackup> {
  const held = node.hold(steps.frozen);
  const result = backUp(name, maxDowntime).catch(String);
  await held();
  expect(await isPaused(container)).toBe(true);
  return { result, release: () => node.release() };
}

const untilThawed = (container: string): Promise<void> =>
  until(async () => !(await isPaused(container)), 10_000, 'the thaw');

const frozenSeconds = async (container: string): Promise<number> =>
  (await node.frozenSeconds(container))[0] ?? Number.NaN;

describe('what is stored', () => {
  test('writes through a mapping are in the backup, up to the one freeze that the volumes of a service share', async () => {
    node.cheapRepositories('mapped', 'second');
    const container = await serve(['mapped', 'second']);
    const { result, release } = await holdBackup('mapped', container);
    const frozen = [countIn('mapped'), countIn('second')];
    expect(frozen).not.toContain(0);
    release();
    expect(await result).toContain('Backed up');
    expect(await node.snapshots('mapped')).toMatchObject([{ Method: 'pause' }]);
    expect([await storedCount('mapped'), await storedCount('second')]).toEqual(frozen);
    await untilCounting('mapped');
  });

  test('writes to a page that has been dirty since the last backup are in the next one', async () => {
    const container = await serve(['dirty']);
    await backUp('dirty');
    await untilCounting('dirty');
    await exec(container, 'touch /tmp/rest');
    // a recent change would be read again in any case
    await until(() => Date.now() - statSync(fileOf('dirty')).ctimeMs > 3_000, 5_000, 'an old file');
    await backUp('dirty');
    expect(await storedCount('dirty')).toBe(countIn('dirty'));
  });

  test('the first pass of a cancelled backup is no backup, and the freeze ends', async () => {
    node.cheapRepositories('cancelled');
    const container = await serve(['cancelled']);
    const { result } = await holdBackup('cancelled', container);
    const stored = await node.restic('cancelled', 'restic --no-cache --no-lock list snapshots');
    expect(stored).toMatch(/^\w{64}$/);
    await node.volume('cancel', 'cancelled');
    expect(await result).toContain('was cancelled');
    await untilThawed(container);
    const locks = () => node.restic('cancelled', 'ls $RESTIC_REPOSITORY/locks');
    await until(async () => (await locks()) === '', 10_000, 'the removal of its lock');
    expect(await node.snapshots('cancelled')).toEqual([]);
    await expect(node.volume('restore', 'cancelled', '--overwrite')).rejects.toThrow('no complete');
  });

  test.each(['start-first', 'stop-first'])(
    'a %s update during the freeze never yields a backup of another moment',
    async (name) => {
      node.cheapRepositories(name);
      const container = await serve([name], `--update-order=${name}`);
      const { result, release } = await holdBackup(name, container, '20s');
      const frozen = countIn(name);
      await node.daemon.mustDocker('service', 'update', '--detach', '--force', name);
      await until(() => countIn(name) > frozen + 10, 30_000, 'writes');
      release();
      expect(await result).toContain('failed');
      expect(await node.snapshots(name)).toEqual([]);
      const isReplaced = async (): Promise<boolean> =>
        !(await node.container(name)).includes(container);
      await until(isReplaced, 20_000, 'the update');
      await untilCounting(name);
    },
  );
});

describe('health checks', () => {
  // Docker reports a thawed container as unhealthy until its next probe passes, which /tmp/slow delays
  const health = [
    '--health-cmd=while [ -e /tmp/slow ]; do sleep 0.2; done; [ ! -e /tmp/sick ]',
    '--health-interval=1s',
    '--health-timeout=5m',
    '--health-retries=2',
  ];
  const untilHealthy = (container: string): Promise<void> =>
    until(async () => (await inspect(container, 'Health.Status')) === 'healthy', 10_000, 'health');

  test('a task is not replaced for its freeze', async () => {
    node.cheapRepositories('healthy');
    const container = await serve(['healthy'], ...health);
    const tasks = await tasksOf('healthy');
    const { result, release } = await holdBackup('healthy', container);
    expect(await inspect(container, 'Health.Status')).toBe('unhealthy');
    release();
    expect(await result).toContain('Backed up');
    await untilHealthy(container);
    expect([await tasksOf('healthy'), await node.container('healthy')]).toEqual([tasks, container]);
  });

  test('nor if the daemon restarts before the first probe after the thaw', async () => {
    node.cheapRepositories('restarted');
    const container = await serve(['restarted'], ...health);
    const tasks = await tasksOf('restarted');
    await exec(container, 'touch /tmp/slow');
    await backUp('restarted');
    await node.daemon.kill();
    await node.daemon.start();
    // by then the agent has taken over the older task too
    await serve(['later']);
    expect(await inspect(container, 'Health.Status')).toBe('unhealthy');
    await exec(container, 'rm /tmp/slow');
    await untilHealthy(container);
    expect(await tasksOf('restarted')).toBe(tasks);
  });

  test('a task that never passes a probe after its freeze is replaced', async () => {
    node.cheapRepositories('sick');
    const container = await serve(['sick'], ...health);
    await exec(container, 'touch /tmp/slow');
    await backUp('sick');
    // its status does not change, so the engine sends no event
    await exec(container, 'touch /tmp/sick; rm /tmp/slow');
    const isReplaced = async (): Promise<boolean> =>
      !['', container].includes(await node.container('sick'));
    await until(isReplaced, 20_000, 'the replacement');
    expect(await node.daemon.mustDocker('service', 'ps', '--no-trunc', 'sick')).toContain(
      'unhealthy',
    );
  });
});

describe('the end of a freeze', () => {
  test('a container that the user has paused stays paused', async () => {
    node.cheapRepositories('own');
    const [own = '', other = ''] = (await serve(['own'], '--replicas=2')).split('\n');
    await node.engine.mustDocker('pause', own);
    await backUp('own');
    expect([await isPaused(own), await isPaused(other)]).toEqual([true, false]);
    expect(await frozenSeconds(other)).toBeGreaterThan(0);
    await node.engine.mustDocker('unpause', own);
  });

  test('at the maximum downtime, the backup fails and recommends a dump', async () => {
    node.cheapRepositories('slow');
    const container = await serve(['slow']);
    const { result } = await holdBackup('slow', container, `${downtimeS}s`);
    expect(await result).toMatch(new RegExp(`failed.* ${downtimeS} s.*dump`));
    await untilThawed(container);
    expect(Math.abs((await frozenSeconds(container)) - downtimeS)).toBeLessThan(3);
    expect(await node.snapshots('slow')).toEqual([]);
  });

  test('it ends while the daemon is dead', async () => {
    node.cheapRepositories('killed');
    const container = await serve(['killed']);
    const { result } = await holdBackup('killed', container, `${downtimeS}s`);
    await node.daemon.kill();
    try {
      await untilThawed(container);
    } finally {
      await node.daemon.start();
    }
    expect(await frozenSeconds(container)).toBeLessThan(downtimeS + 3);
    expect(await result).toContain('failed');
    expect(await node.snapshots('killed')).toEqual([]);
  });

  test('it ends while the daemon hangs, and the pass that ends afterwards does not count', async () => {
    node.cheapRepositories('hung');
    const container = await serve(['hung']);
    const { result, release } = await holdBackup('hung', container, `${downtimeS}s`);
    const { pid } = node.daemon;
    await freeze(pid);
    try {
      await untilThawed(container);
      release();
      await until(() => processesLike(/unshare /).length === 0, 10_000, 'the copy to end');
    } finally {
      thaw(pid);
    }
    expect(await frozenSeconds(container)).toBeLessThan(downtimeS + 3);
    expect(await result).toContain('failed');
    expect(await node.snapshots('hung')).toEqual([]);
  });

  test('if the watchdog dies with the daemon, the next daemon ends it', async () => {
    node.cheapRepositories('orphan');
    const container = await serve(['orphan']);
    const { result } = await holdBackup('orphan', container);
    // the next daemon would repeat a backup whose start is not stored yet, and the hold would catch that one too
    const hasStarted = async (): Promise<boolean> =>
      (await statesOf('orphan-backup')).startsWith('Starting');
    await until(hasStarted, 10_000, 'the stored start');
    const [watchdog] = processesLike(/^\S*node -e .*unpause/s);
    if (watchdog === undefined) throw new Error('no watchdog runs');
    // neither may react to the death of the other
    await freeze(watchdog);
    await node.daemon.kill();
    signal(watchdog, 'SIGKILL');
    await until(() => hasEnded(watchdog), 5_000, 'the watchdog to exit');
    expect(await isPaused(container)).toBe(true);
    await node.daemon.start();
    await untilThawed(container);
    expect(await result).toContain('failed');
    expect(await node.container('orphan')).toBe(container);
  });
});
