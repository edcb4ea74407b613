import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { projectRoot } from '../support/project-files.ts';

const rejected = [
  '/^a+b?a*$/',
  '/^(a+)+$/',
  '/ +$/',
  'new RegExp(`${digits}$`)',
  'RegExp("^a+A+$", "i")',
  '(digits) => new RegExp(digits)',
];
const accepted = ['/(?<! ) +$/', 'new RegExp(`^${digits}$`)', 'RegExp("^a+A+$")'];

test('lint rejects regular expressions that take super-linear time or cannot be checked', () => {
  const folder = mkdtempSync(join(tmpdir(), 'natswarm-regex-'));
  try {
    const file = join(folder, 'patterns.js');
    const lines = ['const digits = String.raw`\\d+`', ...rejected, ...accepted];
    writeFileSync(file, lines.join(';\n'));
    const { stdout } = spawnSync(
      'node_modules/.bin/oxlint',
      ['-c', '.oxlintrc.json', '-f', 'unix', file],
      {
        cwd: projectRoot,
        encoding: 'utf8',
      },
    );
    const reports = stdout.matchAll(/patterns\.js:(\d+):.*linear-time/g);
    expect(Array.from(reports, ([, line]) => lines[Number(line) - 1])).toEqual(rejected);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
