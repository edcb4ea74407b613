import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs';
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
  ['orchestration/scheduler/a.ts', '../../proxy/b.ts'],
  ['orchestration/replicas/a.ts', '../planners/b.ts'],
  ['orchestration/sessions/deep/a.ts', '../../../monitoring/alerts/b.ts'],
  ['store/format/a.ts', '../b.ts'],
  ['common/a.ts', '../model/b.ts'],
  ['a.ts', './common/b.ts'],
  ['orchestration/unlisted/a.ts', '../../model/b.ts'],
])('lint refuses that %s imports %s', (file, imported) => {
  const result = lintFile(`domain/${file}`, `import type { B } from '${imported}';`);
  expect(result).toMatchObject({ status: 1, stderr: expect.stringContaining(`domain/${file}: `) });
});

test('lint refuses a unit test in a folder that the domain does not have', () => {
  const result = lintFile('test/unit/domain/stacks/a.test.ts', '');
  expect(result).toMatchObject({ status: 1, stderr: expect.stringContaining('mirrors no folder') });
});

/** Lints a project with the real code map and this one file. */
function lintFile(file: string, text: string): ReturnType<typeof lintIn> {
  using root = mkdtempDisposableSync(join(tmpdir(), 'natswarm-layers-'));
  symlinkSync(join(projectRoot, 'docs'), join(root.path, 'docs'));
  for (const folder of ['domain', 'test/unit/domain', dirname(file)])
    mkdirSync(join(root.path, folder), { recursive: true });
  writeFileSync(join(root.path, file), text);
  return lintIn(root.path);
}
