// 6a5cef79 could store zeros in place of a file. Later backups reuse the contents of earlier snapshots, but never those.

import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BackupNode, steps } from '../support/backup-node.ts';
import { builtEntry } from '../support/daemon.ts';
import { releasedProgram } from '../support/released-program.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-zeros-'));
let node: BackupNode;

/** Only files that are two seconds old are sure to get placeholders. */
const linkedFiles = `mkdir downloads library; for n in $(seq 200); do
  mkdir library/$n; head -c 50000 /dev/urandom >downloads/$n; ln downloads/$n library/$n/file; done; sleep 2.5`;
const contents = 'find . -type f -exec cksum {} + | sort';

async function backUpAmidRenames(name: string): Promise<string> {
  const frozen = node.hold(steps.frozen);
  const result = node.volume('backup', name, '--secret=restic');
  await frozen();
  await node.shell(name, 'for d in library/1*; do mv $d $d-renamed; done');
  node.release();
  return result;
}

beforeAll(async () => {
  const entry = join(dir, 'natswarm.mjs');
  symlinkSync(releasedProgram('6a5cef79', dir), entry);
  node = await BackupNode.start(entry);
  for (const name of ['kept', 'forgotten']) {
    node.cheapRepositories(name);
    await node.serve(name, linkedFiles);
    await backUpAmidRenames(name);
  }
  await node.restic(
    'forgotten',
    'restic --no-cache forget --tag first-pass --unsafe-allow-remove-all',
  );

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

test.each(['kept', 'forgotten'])(
  'the next backup has every byte if the first pass of the damaged one was %s',
  async (name) => {
    expect(await node.stored(name, String.raw`tr -d '\0' <downloads/1 | wc -c`)).toBe('0');
    await node.volume('backup', name);
    expect(await node.stored(name, contents)).toBe(await node.shell(name, contents));
  },
);

test('the same renames no longer damage a backup', async () => {
  node.cheapRepositories('today');
  await node.serve('today', linkedFiles);
  expect(await backUpAmidRenames('today')).not.toContain('Warning');
  const expected = await node.shell('today', contents);
  expect(await node.restored('today', contents)).toBe(expected);
  expect(await node.shell('today', 'find . -type f ! -links 2')).toBe('');
});
