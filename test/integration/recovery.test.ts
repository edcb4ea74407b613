// Recovery on one manager, with the real restic. The tests build on each other.

import { readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { readState } from '../../workflows/recovery/read-backups.ts';
import type { RecoveryStatus } from '../../domain/model/api-recovery.ts';
import { parseRecoveryFile } from '../../domain/volumes/recovery/file.ts';
import { launch } from '../../storage/volumes/programs.ts';
import { fullTest } from '../support/full-test.ts';
import { BackupNode } from '../support/backup-node.ts';
import { type CommandResult, run, SLEEP } from '../support/engine.ts';
import { cheapenKeys } from '../support/restic-keys.ts';
import { said } from '../support/swarm-hosts.ts';

let node: BackupNode;
let file: string;
beforeAll(async () => {
  node = await BackupNode.start();
  file = join(node.engine.dir, 'recovery.json');
  await node.serve('db', 'echo rows >table');
});
afterAll(() => node?.stop());

const natswarm = (...args: string[]): Promise<CommandResult> =>
  node.daemon.natswarm({ timeoutMs: 180_000 }, ...args);

const unconfined: typeof launch = (command, { scope, env = {} }) => launch(command, { scope, env });

test('enable refuses to begin without a place for the file, and keeps a foreign file', async () => {
  expect(said(await natswarm('recovery', 'enable', '--secret=restic'))).toContain('--output');
  const other = join(node.engine.dir, 'other.json');
  writeFileSync(other, 'of another swarm');
  const refusal = await natswarm('recovery', 'enable', '--secret=restic', `--output=${other}`);
  expect(said(refusal)).toContain('already exists');
  expect(readFileSync(other, 'utf8')).toBe('of another swarm');
  expect(await natswarm('recovery', 'status')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('not enabled'),
  });
});

test('enable backs up the state, the images and the volumes, and restarts nothing', async () => {
  const container = await node.container('db');
  const result = await natswarm('recovery', 'enable', '--secret=restic', `--output=${file}`);
  expect(result).toMatchObject({ code: 0, stdout: expect.stringMatching(/volume db +pause +ok/) });
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const status = JSON.parse(
    (await natswarm('recovery', 'status', '--format=json')).stdout,
  ) as RecoveryStatus;
  expect(status.Backups).toMatchObject([
    { Kind: 'state', Status: 'ok', LastTest: { Level: 'restore' } },
    { Kind: 'images', Status: 'ok', Images: [SLEEP] },
    { Kind: 'volume', Status: 'ok', Name: 'db' },
  ]);
  expect(await node.restic('db', 'restic dump --tag complete latest /table')).toBe('rows');
  expect(await node.container('db')).toBe(container);
});

test('the password that workers receive does not open the state', async () => {
  const { repositoryId, stateKey } = parseRecoveryFile(readFileSync(file, 'utf8'));
  const state = `_state-${repositoryId}`;
  await expect(node.restic(state, 'restic snapshots')).rejects.toThrow('wrong password');
  expect(await node.restic(state, 'restic snapshots', stateKey)).toContain('complete');
  expect(node.daemon.log()).not.toContain(stateKey);
});

fullTest('verify runs the check on a copy, and removes that', async () => {
  cheapenKeys(node.repositories, 'x', file);
  await node.shell('db', 'echo newer >table');
  expect(await node.volume('verify', 'db', '--check=grep -q rows /data/table')).toContain(
    'check command passed',
  );
  expect(await node.engine.mustDocker('volume', 'ls', '--quiet')).toBe('db');
  expect((await natswarm('recovery', 'status')).stdout).toContain('check passed');
});

fullTest('deploy refuses an invalid volume label before it changes anything', async () => {
  const compose = join(node.engine.dir, 'compose.yml');
  const services = { a: { image: SLEEP }, b: { image: SLEEP, volumes: ['data:/data'] } };
  const volumes = { data: { labels: { 'natswarm.backup': 'false' } } };
  writeFileSync(compose, JSON.stringify({ services, volumes }));
  for (const flag of ['--dry-run', '--detach'])
    expect(said(await natswarm('deploy', 'bad', '-c', compose, flag))).toContain(
      'volume data: invalid',
    );
  expect(await node.daemon.mustDocker('network', 'ls')).not.toContain('bad_');
});

fullTest('a read-only repository stays read-only, and fails the backup at once', async () => {
  const { repositories } = node;
  const onNode = (...argv: string[]) => run([...node.engine.enter, ...argv]);
  await onNode('mount', '--bind', '-o', 'ro', repositories, repositories);
  try {
    expect(said(await natswarm('volume', 'backup', 'db'))).toContain('read-only file system');
  } finally {
    await onNode('umount', '--lazy', repositories);
  }
  await node.volume('backup', 'db');
});

fullTest('a repository that has vanished fails the backup, and is not created again', async () => {
  renameSync(node.repositories, `${node.repositories}.away`);
  expect(await natswarm('recovery', 'backup')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/swarm state +failed[^]*volume db +pause +failed/),
  });
  expect(readdirSync(node.repositories).filter((name) => !name.startsWith('_images'))).toEqual([]);
  expect((await natswarm('recovery', 'status')).code).toBe(1);
});

fullTest('new storage settings outdate the file until it is written again', async () => {
  const settings = join(node.engine.dir, 'restic.env');
  writeFileSync(settings, `RESTIC_REPOSITORY=${node.repositories}.away\nRESTIC_PASSWORD=x\n`);
  expect((await natswarm('secret', 'update', 'restic', settings)).stderr).toContain(
    'the recovery file is outdated',
  );
  expect((await natswarm('recovery', 'enable', `--output=${file}`, '--detach')).code).toBe(0);
  expect(readFileSync(file, 'utf8')).toContain('.away');
  expect(await natswarm('recovery', 'backup')).toMatchObject({
    code: 0,
    stdout: expect.not.stringContaining('outdated'),
  });
});

fullTest('an earlier state is read with the latest password of the volumes', async () => {
  const read = (before: number) =>
    readState(
      parseRecoveryFile(readFileSync(file, 'utf8')),
      { path: 'restic', launch: unconfined },
      before,
    );
  const { at } = (await read(Date.now())).backup;
  const settings = join(node.engine.dir, 'restic.env');
  writeFileSync(settings, `RESTIC_REPOSITORY=${node.repositories}.away\nRESTIC_PASSWORD=rotated\n`);
  await natswarm('secret', 'update', 'restic', settings);
  await natswarm('recovery', 'backup');
  expect(await read(at)).toMatchObject({
    backup: { at },
    settings: expect.stringMatching(/PASSWORD=rotated\n$/),
  });
});
