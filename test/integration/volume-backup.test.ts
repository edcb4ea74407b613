// One volume through the loss of its swarm, with the real restic. The tests build on each other.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BackupNode } from '../support/backup-node.ts';
import { until } from '../support/engine.ts';
import { confinementOf, richFiles, richListing } from '../support/volume-copies.ts';

let node: BackupNode;
beforeAll(async () => {
  node = await BackupNode.start();
});
afterAll(() => node?.stop());

const backUp = (...args: string[]): Promise<string> =>
  node.volume('backup', 'db', '--secret=restic', '--stop', '--keep=last=1', ...args);

test('a backup stores the files, and the service resumes', async () => {
  node.cheapRepositories('db');
  await node.serve(
    'db',
    'echo rows >table; truncate -s 64M sparse; chown 999:70 . table; chmod 700 .',
  );
  expect(await backUp()).not.toContain('Warning');
  await node.untilRunning('db');
  expect(await node.snapshots('db')).toMatchObject([{ Method: 'stop', Current: true }]);
});

test('on a new swarm, the backup of the empty volume stops and offers a restore', async () => {
  await node.daemon.mustDocker('swarm', 'leave', '--force');
  const isRemoved = async (): Promise<boolean> =>
    (await node.engine.docker('volume', 'rm', 'db')).code === 0;
  await until(isRemoved, 20_000, 'the loss of the volume');
  await node.initSwarm();
  expect(await node.snapshots('db', '--secret=restic')).toMatchObject([{ Current: false }]);
  await node.serve('db', 'echo none >table');
  await expect(backUp()).rejects.toThrow(
    /other data.*UTC \([\d.]+ \w+\).*volume restore db --overwrite.*--new-history.*KiB, last modified/,
  );
  await expect(node.volume('restore', 'db')).rejects.toThrow(
    /Snapshot \w+ of db: [\d.]+ \w+, taken .* UTC\n.*all writes until now.*restore NEW --source db.*--overwrite/,
  );
});

test('the restore brings the files back, and keeps those that it replaces', async () => {
  await node.volume('restore', 'db', '--overwrite');
  expect(await node.shell('db', 'cat table; stat -c "%u:%g %a" .; du -m sparse | tr 1 0')).toBe(
    'rows\n999:70 700\n0\tsparse',
  );
  const { Volume = '' } =
    (await node.get('db')).Copies.find(({ State }) => State === 'replaced') ?? {};
  expect(await node.shell(Volume, 'cat table')).toBe('none');
  expect(await node.snapshots('db')).toMatchObject([{ Current: true }]);
  await node.volume('prune', 'db', '--force');
  expect(await node.engine.mustDocker('volume', 'ls', '--quiet')).toBe('db');
});

test('restic runs with few capabilities, sees only the volume and its repository, and keeps all metadata', async () => {
  await node.serve('rich', richFiles(false));
  const before = await node.shell('rich', richListing);
  const confined = async (command: RegExp, work: Promise<unknown>): Promise<unknown> => {
    const { mounts, ...rest } = await confinementOf(command, work, node.daemon.pid);
    const own = mounts.filter((line) => !/^\/etc\/.* ro$|\/restic ro$/.test(line));
    return {
      ...rest,
      mounts: own.map((line) => line.replace(/.*natswarm-scratch\S*/, 'its cache')),
    };
  };
  const seen = { mayGainPrivileges: false, hasNetwork: true };
  const backup = node.volume('backup', 'rich', '--secret=restic', '--stop');
  expect(await confined(/^\S*restic \S+ backup/, backup)).toEqual({
    ...seen,
    capabilities: 'dac_override fowner',
    mounts: ['/natswarm-volume ro', `${node.repositories}/rich rw`, 'its cache rw'],
  });
  const restore = node.restored('rich', ':');
  expect(await confined(/^\S*restic .* restore .*--no-lock/, restore)).toEqual({
    ...seen,
    capabilities: 'chown dac_override fowner fsetid mknod setfcap',
    mounts: ['/natswarm-volume rw', `${node.repositories}/rich ro`, 'its cache rw'],
  });
  expect(await node.shell('rich', richListing)).toBe(before);
});
