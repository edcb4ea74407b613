import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { Conntrack } from '../../../../netplane/connections/conntrack.ts';
import type { RunProgram } from '../../../../netplane/run.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'conntrack-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

const says = (words: string): Promise<string> =>
  Promise.reject(new Error(`conntrack: conntrack v1.4.6 (conntrack-tools): ${words}`));

test('a conntrack that reads no files is given one line after the other', async () => {
  const given: string[] = [];
  const run: RunProgram = ([, ...args]) => {
    if (args[0] === '--load-file') return says("unknown option `--load-file'");
    given.push(args.join(' '));
    if (args.includes('10.0.0.2')) return says('Operation failed: Invalid argument');
    return args.includes('10.0.0.1')
      ? says('0 flow entries have been deleted.')
      : Promise.resolve('');
  };
  const conntrack = new Conntrack(run, dir);
  await conntrack.change(['-D -r 10.0.0.1', '-D -r 10.0.0.3']);
  expect(given).toEqual(['-D -r 10.0.0.1', '-D -r 10.0.0.3']);
  await expect(conntrack.change(['-D -r 10.0.0.2', '-D -r 10.0.0.3'])).rejects.toThrow('Invalid');
  expect(given).toHaveLength(4);
});

test('one that does reads them all at once', async () => {
  const read: string[] = [];
  const run: RunProgram = ([, , file = '']) => {
    read.push(readFileSync(file, 'utf8'));
    return Promise.resolve('');
  };
  await new Conntrack(run, dir).change(['-D -r 10.0.0.1', '-D -r 10.0.0.3']);
  expect(read).toEqual(['-D -r 10.0.0.1\n-D -r 10.0.0.3\n']);
});
