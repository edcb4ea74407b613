// What a backup stores can be restored; otherwise it fails and says why.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { BackupNode } from '../support/backup-node.ts';
import { run, until } from '../support/engine.ts';
import { richFiles, richListing } from '../support/volume-copies.ts';

let node: BackupNode;
beforeAll(async () => {
  node = await BackupNode.start();
});
afterAll(() => node?.stop());

const backUp = (name: string, ...args: string[]): Promise<string> =>
  node.volume('backup', name, '--secret=restic', ...args);

describe('dumps', () => {
  const listing = `find . -path ./17 -prune -o -printf '%p %U %m\\n' | sort; cat 18/docker/base/1`;
  let expected: string;
  beforeAll(async () => {
    node.cheapRepositories('pg');
    await node.serve(
      'pg',
      `mkdir -p 18/docker/base; echo rows >18/docker/base/1; echo 18 >18/docker/PG_VERSION
      cp -r 18 17; echo old rows >17/docker/base/1; chown -R 999 . ; chmod 750 18; chmod 700 18/docker`,
    );
    expected = await node.shell('pg', listing);
  });

  test.each([
    'tar c -C /data .',
    'tar cz -C /data .',
    'tar c /data',
    'cd /data/18/docker && tar c *',
    'tar c /data/18/docker',
  ])('--dump-tar "%s" restores the volume', async (command) => {
    await node.untilRunning('pg');
    await backUp('pg', '--dump-tar', command);
    const restored = await node.restored('pg', listing);
    expect(restored).toBe(expected);
  });

  test.each([
    ['--dump', 'false | gzip', 'the dump command failed'],
    ['--dump', '(echo half; exit 3) | gzip', 'exit code 3'],
    ['--dump', 'gzip </dev/null', 'printed nothing'],
    ['--dump', 'seq 20000 >&2; echo the real reason >&2; false', 'the real reason'],
    ['--dump-tar', 'echo no database >&2; false', 'no database'],
    ['--dump-tar', 'seq 5000', 'not a complete tar archive'],
    ['--dump-tar', 'tar c -C /data . | bzip2', 'not a complete tar archive'],
    ['--dump-tar', 'tar c -C /data . | head -c 2560', 'not a complete tar archive'],
    ['--dump-tar', 'tar cz -C /data . | head -c 150', 'not a complete tar archive'],
    ['--dump-tar', 'tar c -C /etc hosts hostname', 'not in the volume'],
  ])('%s "%s" fails, and stores nothing', async (flag, command, why) => {
    await node.untilRunning('pg');
    const snapshots = () => node.daemon.api('GET', '/natswarm/volumes/pg/snapshots');
    const { text } = await snapshots();
    await expect(backUp('pg', flag, command)).rejects.toThrow(why);
    expect(await snapshots()).toMatchObject({ status: 200, text });
  });

  test.each([
    ['cancelled', () => node.volume('cancel', 'pg')],
    ['removed', () => node.daemon.mustDocker('service', 'rm', 'pg-backup')],
  ])('a dump whose job is %s ends in the container too', async (why, end) => {
    const runs = async (): Promise<boolean> =>
      (await node.engine.mustDocker('top', await node.container('pg'))).includes('sleep 1234');
    const result = backUp('pg', '--dump', 'echo a; sleep 1234').catch(String);
    await until(runs, 20_000, 'the dump');
    await end();
    expect(await result).toContain(why);
    await until(async () => !(await runs()), 10_000, 'its end');
  });

  test('a dump that a killed daemon has left is reported, and ended by the next run', async () => {
    const runs = async (): Promise<boolean> =>
      (await node.engine.mustDocker('top', await node.container('pg'))).includes('sleep 4321');
    const result = backUp('pg', '--dump', 'echo a; sleep 4321').catch(String);
    await until(runs, 20_000, 'the dump');
    await node.daemon.kill();
    await node.daemon.start();
    expect(await result).toContain('the daemon restarted');
    await backUp('pg', '--dump', 'echo b');
    expect(await runs()).toBe(false);
  });

  test('a dump is restored as a file of another volume', async () => {
    await backUp('pg', '--dump', 'yes row | head -n 2');
    await expect(node.volume('restore', 'pg', '--overwrite')).rejects.toThrow('--source pg');
    await node.volume('restore', 'sql', '--source=pg', '--to=one');
    expect(await node.shell('sql', 'cat dump')).toBe('row\nrow');
  });

  test('a dump that exceeds every buffer is stored whole, without its error output', async () => {
    await backUp('pg', '--dump', 'seq 100000 >&2 & seq 5000000; wait');
    await node.volume('restore', 'large', '--source=pg', '--to=one');
    expect(await node.shell('large', 'seq 5000000 | cmp - dump && echo same')).toBe('same');
  });
});

test('an empty volume is backed up, and does not expire the backups of its former contents', async () => {
  node.cheapRepositories('emptied');
  await node.serve('emptied', 'echo rows >table');
  await backUp('emptied', '--stop', '--keep=last=1');
  await node.shell('emptied', 'rm table');
  for (const _ of [1, 2]) await backUp('emptied');
  const [full, ...empty] = await node.snapshots('emptied');
  expect([empty.length, await node.restored('emptied', 'ls -A')]).toEqual([1, '']);
  expect(await node.volume('restore', 'emptied', '--overwrite')).toContain(
    `--snapshot ${full?.ID.slice(0, 8)}`,
  );
  await node.volume('restore', 'emptied', '--overwrite', `--snapshot=${full?.ID.slice(0, 8)}`);
  expect(await node.shell('emptied', 'cat table')).toBe('rows');
});

test('a write through a mapping during the first pass is in the backup', async () => {
  await node.serve('mapped', 'head -c 4096 /dev/zero >page');
  // the page stays dirty, so later writes do not change the file's times
  const writer = `
import mmap, os, time
page = mmap.mmap(os.open('page', os.O_RDWR), 0)
open('../writing', 'w')
for n in range(6000):
    page[:8] = b'%08d' % n
    if os.popen('docker -H unix://${node.engine.socket} ps -q -f name=mapped').read() == '': break
    time.sleep(0.01)`;
  const writing = run(['env', '-C', await node.shell('mapped', 'pwd'), 'python3', '-c', writer]);
  await until(
    () => node.shell('mapped', 'ls ../writing').then(Boolean, () => false),
    10_000,
    'the writer',
  );
  await backUp('mapped', '--stop');
  await writing;
  const last = Number(await node.shell('mapped', 'head -c 8 page'));
  // its last write may follow the stop
  expect(last - Number(await node.restored('mapped', 'head -c 8 page'))).toBeLessThanOrEqual(1);
});

test('a failed restore of a deleted volume leaves its task waiting; a good one needs no --overwrite', async () => {
  node.cheapRepositories('lost');
  await node.serve('lost', 'echo rows >table');
  await backUp('lost', '--stop');
  await node.daemon.mustDocker('service', 'scale', '--detach', 'lost=0');
  await until(
    async () => (await node.engine.docker('volume', 'rm', 'lost')).code === 0,
    20_000,
    'the removal',
  );
  // what `docker run --volume` leaves behind
  await node.engine.mustDocker('volume', 'create', 'lost');
  await node.daemon.mustDocker('service', 'scale', '--detach', 'lost=1');
  await until(
    async () => (await node.volume('ls', 'lost')).includes('one (missing)'),
    20_000,
    'the report',
  );
  await node.engine.mustDocker('volume', 'rm', 'lost');
  await expect(node.volume('restore', 'lost', '--snapshot=bad')).rejects.toThrow(
    'no complete backup bad',
  );
  expect((await node.engine.docker('volume', 'inspect', 'lost')).code).toBe(1);
  await node.volume('restore', 'lost');
  await node.untilRunning('lost');
  expect(
    await node.engine.mustDocker('exec', await node.container('lost'), 'cat', '/data/table'),
  ).toBe('rows');
});

test('a new history leaves the old one alone, and the replaced files can be adopted', async () => {
  node.cheapRepositories('reborn');
  await node.serve('reborn', 'echo first >table');
  // The leader can notice that the data was replaced only if it has seen the first data.
  const isMeasured = async () => (await node.get('reborn')).Copies[0]?.Size !== undefined;
  await until(isMeasured, 40_000, 'the first measurement');
  await backUp('reborn', '--stop', '--keep=last=1');
  await node.shell('reborn', 'echo second >table; rm ../natswarm-id');
  await expect(backUp('reborn')).rejects.toThrow('--new-history');
  await until(async () => !(await node.get('reborn')).LastBackupAt, 40_000, 'the next measurement');
  for (const args of [['--new-history'], []]) await backUp('reborn', ...args);
  const snapshots = await node.snapshots('reborn');
  expect(snapshots.map(({ Current }) => Current)).toEqual([false, true]);
  await node.shell('reborn', 'echo third >table');
  await node.volume('restore', 'reborn', '--overwrite', `--snapshot=${snapshots[0]?.ID}`);
  expect(await node.shell('reborn', 'cat table')).toBe('first');
  const [, advice = ''] =
    /"natswarm volume (adopt .*?)"/.exec(await node.volume('ls', 'reborn')) ?? [];
  await node.volume(...advice.split(' '));
  expect(await node.shell('reborn', 'cat table')).toBe('third');
});

test('a backup keeps the attributes that only privileged containers can set', async () => {
  node.cheapRepositories('protected');
  await node.serve('protected', richFiles(true));
  const before = await node.shell('protected', richListing);
  await node.volume('backup', 'protected', '--secret=restic', '--stop');
  expect(await node.restored('protected', richListing)).toBe(before);
});
