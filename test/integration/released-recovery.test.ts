// What 4b02f0cd stores outside of the swarm's state: its recovery file, and the backups that the file leads to.

import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { readState } from '../../workflows/recovery/read-backups.ts';
import { recoveryFileIn } from '../../domain/recovery/file.ts';
import { launch } from '../../storage/volumes/programs.ts';
import { BackupNode } from '../support/backup-node.ts';
import { builtEntry } from '../support/daemon.ts';
import { run } from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-released-'));
const file = join(dir, 'recovery.json');
let node: BackupNode;

beforeAll(async () => {
  const entry = join(dir, 'natswarm.mjs');
  symlinkSync(releasedProgram('4b02f0cd', dir), entry);
  node = await BackupNode.start(entry);
  await node.serve('db', 'echo rows >table');
  const enable = `recovery enable --secret=restic --output=${file} --host=unix://${node.daemon.socket}`;
  expect(
    await run([process.execPath, entry, ...enable.split(' ')], { timeoutMs: 180_000 }),
  ).toMatchObject({ code: 0 });

  await node.daemon.signal('SIGTERM');
  rmSync(entry);
  symlinkSync(builtEntry, entry);
  await node.daemon.start();
  await node.daemon.mustDocker('node', 'ls');
});
afterAll(async () => {
  await node?.stop();
  rmSync(dir, { recursive: true });
});

test('its recovery file opens its backup of the state', async () => {
  const saved = await readState(
    recoveryFileIn(readFileSync(file, 'utf8')),
    { path: 'restic', launch: (command, { scope, env = {} }) => launch(command, { scope, env }) },
    Date.now(),
  );
  expect(saved.store.serviceByName('db')).toBeDefined();
});

test('its snapshot of a volume is restored, and its backups continue', async () => {
  expect(await node.restored('db', 'cat table')).toBe('rows');
  await node.untilRunning('db');
  expect(await node.daemon.natswarm({ timeoutMs: 180_000 }, 'recovery', 'backup')).toMatchObject({
    code: 0,
    stdout: expect.not.stringContaining('outdated'),
  });
});
