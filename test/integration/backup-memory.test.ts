// Backups on a node that runs out of memory. A memory cgroup holds the daemon and the containers.

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { BackupNode, steps } from '../support/backup-node.ts';
import { commandOf, SLEEP, until } from '../support/engine.ts';

const cgroup = existsSync('/sys/fs/cgroup/memory')
  ? { top: '/sys/fs/cgroup/memory', limit: 'memory.limit_in_bytes', none: '-1', used: 'total_rss' }
  : { top: '/sys/fs/cgroup', limit: 'memory.max', none: 'max', used: 'anon' };
/** Makes the application the largest process. dd keeps its buffer, because nothing reads the pipe. */
const application = 'dd if=/dev/zero bs=400M count=1 | sleep 9999';
const outOfMemory = /restic failed because the node ran out of memory/;

let node: BackupNode;
let container: string;

const groupFile = (name: string): string => join(cgroup.top, node.engine.netns, name);
const usedBytes = (): number =>
  Number(readFileSync(groupFile('memory.stat'), 'utf8').match(`\\b${cgroup.used} (\\d+)`)?.[1]);
const limitMemory = (freeBytes = 30e6): void =>
  writeFileSync(groupFile(cgroup.limit), `${usedBytes() + freeBytes}`);
const liftLimit = (): void => writeFileSync(groupFile(cgroup.limit), cgroup.none);
const locksOf = (volume: string): string[] => readdirSync(join(node.repositories, volume, 'locks'));
const backUp = (volume: string, method: string): Promise<string> =>
  node.volume('backup', volume, '--secret=restic', method);

beforeAll(async () => {
  node = await BackupNode.start();
  node.cheapRepositories('files', 'dumped');
  await node.daemon.mustDocker(
    ...'service create --detach --no-resolve-image --name=app --entrypoint=sh'.split(' '),
    '--label=natswarm.volumes=pinned',
    '--mount=src=files,dst=/files',
    SLEEP,
    '-c',
    application,
  );
  await node.untilRunning('app');
  container = await node.container('app');
  await until(() => usedBytes() > 400 * 2 ** 20, 30_000, 'the application to take its memory');
  mkdirSync(groupFile('daemon'));
  writeFileSync(groupFile('daemon/cgroup.procs'), `${node.daemon.pid}`);
  // swap would avoid the kill
  for (const file of ['memory.swappiness', 'memory.swap.max'].map(groupFile).filter(existsSync))
    writeFileSync(file, '0');
});
afterEach(liftLimit);
afterAll(() => node?.stop());

async function expectApplicationToRun(): Promise<void> {
  const format = '--format={{.State.Status}}';
  expect(await node.engine.mustDocker('inspect', format, container)).toBe('running');
  expect(await node.engine.mustDocker('exec', container, 'pidof', 'dd')).not.toBe('');
}

test('the kernel kills a backup during its freeze, the application resumes, and the next backup works', async () => {
  await node.shell('files', 'echo one >small');
  // restic then runs during the freeze
  await node.denyScratch('files');
  const untilFrozen = node.hold(steps.frozen);
  const outcome = backUp('files', '--pause').catch(String);
  await untilFrozen();
  await node.shell('files', 'head -c 100M /dev/urandom >large');
  limitMemory();
  node.release();
  const message = await outcome;
  liftLimit();
  await expectApplicationToRun();
  expect(message).toMatch(outOfMemory);

  await backUp('files', '--pause');
  expect(await node.stored('files', 'cksum *')).toBe(await node.shell('files', 'cksum *'));
  expect(locksOf('files')).toEqual([]);
});

test('a check that runs out of memory does not call the repository damaged', async () => {
  await node.serve('checked');
  node.watchAllPrograms();
  // the first snapshot expires no other, so the repository is checked
  const untilChecking = node.hold('case "$*" in *"check --no-lock"*) ;; *) false ;; esac');
  const outcome = backUp('checked', '--pause').catch(String);
  await untilChecking();
  limitMemory(15e6);
  node.release();
  const message = await outcome;
  liftLimit();
  await expectApplicationToRun();
  expect(message).toMatch(outOfMemory);
  expect(message).not.toContain('repair');
});

test('restic has normal priority in all threads, and a killed dump reports the cause and leaves no lasting lock', async () => {
  await node.serve('dumped');
  const dump = '--dump=until [ -e /data/go ]; do sleep 0.1; done; head -c 100000000 /dev/urandom';
  const outcome = backUp('dumped', dump).catch(String);
  await until(() => locksOf('dumped').length > 0, 10_000, 'restic to lock the repository');
  const pids = readFileSync(groupFile('daemon/cgroup.procs'), 'utf8').trim().split('\n');
  const restic = pids.find((pid) => commandOf(Number(pid)) === 'restic');
  const priorities = readdirSync(`/proc/${restic}/task`).map((id) => getPriority(Number(id)));
  expect(new Set(priorities)).toEqual(new Set([Math.max(0, getPriority(node.daemon.pid))]));
  limitMemory();
  await node.shell('dumped', 'touch go');
  const message = await outcome;
  liftLimit();
  await expectApplicationToRun();
  expect(message).toMatch(outOfMemory);

  await backUp('dumped', dump);
  expect(await node.stored('dumped', 'wc -c <dump')).toContain('100000000');
  expect(locksOf('dumped')).toEqual([]);
});
