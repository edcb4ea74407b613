import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, test } from '@jest/globals';
import { projectRoot } from '../support/project-files.ts';

const lintIn = (cwd: string) =>
  spawnSync(process.execPath, [join(projectRoot, 'deploy/lint-layers.js')], {
    cwd,
    encoding: 'utf8',
  });

test('the folders of the domain import in one direction', () => {
  expect(lintIn(projectRoot)).toMatchObject({ status: 0, stderr: '' });
});

test.each([
  ['schedule/a.ts', '../proxy/b.ts'],
  ['orchestrate/a.ts', '../backups/b.ts'],
  ['assign/deep/a.ts', '../../alerts/b.ts'],
  ['a.ts', './model/b.ts'],
  ['unlisted/a.ts', '../model/b.ts'],
])('lint refuses that %s imports %s', (file, imported) => {
  const root = mkdtempSync(join(tmpdir(), 'natswarm-layers-'));
  try {
    const path = join(root, 'domain', file);
    symlinkSync(join(projectRoot, 'docs'), join(root, 'docs'));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `import type { B } from '${imported}';`);
    expect(lintIn(root)).toMatchObject({ status: 1, stderr: expect.stringContaining(file) });
  } finally {
    rmSync(root, { recursive: true });
  }
});
