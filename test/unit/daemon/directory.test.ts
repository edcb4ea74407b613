import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { claimDirectory } from '../../../daemon/directory.ts';

let base = '';
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'natswarm-directory-'));
});
afterEach(() => rmSync(base, { recursive: true }));

test('a directory is made for its owner alone', async () => {
  const dir = join(base, 'a', 'b');
  (await claimDirectory('state-dir', dir))();
  expect(statSync(dir).mode & 0o777).toBe(0o700);
});

test('one daemon has it at a time', async () => {
  const release = await claimDirectory('state-dir', base);
  await expect(claimDirectory('state-dir', base)).rejects.toThrow(
    `--state-dir ${base} is in use by another natswarm daemon`,
  );
  release();
  (await claimDirectory('state-dir', base))();
});

test('one that was just ended may have it for a moment still', async () => {
  const holder = spawn('flock', [base, 'sh', '-c', 'echo held; sleep 0.2']);
  await once(holder.stdout, 'data');
  (await claimDirectory('state-dir', base))();
});

test('what cannot be used is told with its setting', async () => {
  const file = join(base, 'file');
  writeFileSync(file, '');
  await expect(claimDirectory('run-dir', file)).rejects.toThrow(
    new RegExp(`^cannot use --run-dir ${file}: ${file} is not a directory$`),
  );
});

test.each([
  ['/proc/natswarm', 'files cannot be created there'],
  ['/proc/natswarm/below', 'files cannot be created there'],
  ['/proc', 'files cannot be created there'],
  ['/sys/natswarm', 'operation not permitted'],
])('%s cannot hold anything, and that is said at once', async (dir, why) => {
  await expect(claimDirectory('state-dir', dir)).rejects.toThrow(
    new RegExp(`^cannot use --state-dir ${dir}: (${why}|permission denied|read-only file system)$`),
  );
});

test('nothing is left of the look at a directory', async () => {
  (await claimDirectory('state-dir', base))();
  expect(readdirSync(base)).toEqual([]);
});
