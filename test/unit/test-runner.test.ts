// deploy/test: its table of suites and its summary.

import { expect, test } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { projectFiles, projectRoot, readProjectFile } from '../support/project-files.ts';

const rows = [
  ...readProjectFile('test/suites.txt').matchAll(
    /^\w+ +(default|full|extended) +\S+ +(\w+) +(.+)$/gm,
  ),
];
const pathsOf = ([, , folder, names = '']: RegExpMatchArray): string[] =>
  names.split(' ').map((name) => `test/${folder}/${name}${name.endsWith('/') ? '' : '.test.ts'}`);
const paths = rows.flatMap(pathsOf);
const options = { cwd: projectRoot, encoding: 'utf8' } as const;

test('every integration and cluster test has exactly one row', () => {
  const needsRow = (path: string): boolean =>
    /^test\/(integration|cluster)\/.*\.test\.ts$/.test(path);
  expect(paths.filter(needsRow).toSorted()).toEqual(projectFiles.filter(needsRow));
});

test('no row claims that a unit test or a simulation is left out of the default tier', () => {
  expect(readProjectFile('test/suites.txt')).not.toMatch(
    /^\w+ +(?:full|extended) +\S+ +(?:unit|sim) /m,
  );
});

test('every row names tests that exist', () => {
  expect(paths.filter((path) => !projectFiles.some((file) => file.startsWith(path)))).toEqual([]);
});

test('an unknown area is refused with the list of areas', () => {
  const { status, stderr } = spawnSync('deploy/test', ['netwrok'], options);
  expect([status, stderr]).toEqual([1, expect.stringMatching(/netwrok.* network /)]);
});

test.each(['', '0/2', '3/2', '1', '1/2 api', '1/2 --record-times'])(
  '--shard %s is refused',
  (rest) => {
    const { status, stderr } = spawnSync('deploy/test', ['--shard', ...rest.split(' ')], options);
    expect([status, stderr]).toEqual([1, expect.stringContaining('shard')]);
  },
);

const listed = (...args: string[]): string[] =>
  spawnSync(process.execPath, ['test/support/test-files.mjs', ...args], options)
    .stdout.trim()
    .split('\n');

test('every test file is in exactly one shard, or in the extended tier', () => {
  const extended = rows.filter(([, tier]) => tier === 'extended').flatMap(pathsOf);
  const files = ['1', '2', '3'].flatMap((index) => listed('shard', index, '3'));
  expect([...files, ...extended].toSorted()).toEqual(
    projectFiles.filter((path) => /^test\/.*\.test\.ts$/.test(path)),
  );
});

test('the tests that read the manual are found, however they reach it', () => {
  const readers = listed('manual');
  for (const name of ['cluster/tutorial', 'integration/requirements', 'unit/layers', 'unit/tidy'])
    expect(readers).toContain(`test/${name}.test.ts`);
  expect(readers).not.toContain('test/cluster/smoke.test.ts');
});

const file = (passed: number, failed: number, skipped = 0): object => ({
  file: 'a.test.ts',
  stage: 'unit',
  seconds: 1,
  passed,
  skipped,
  failures: Array(failed).fill(['title', 'message']),
});

test.each<[string, number, object | undefined, string]>([
  ['skipped tests', 0, file(1, 0, 2), '2 passed, 0 failed, 2 skipped'],
  ['failed tests', 1, file(0, 2), '1 passed, 2 failed, 0 skipped'],
  ['a run that hangs after its tests', 124, file(1, 0), '2 passed, 1 failed, 0 skipped'],
  ['a run that is killed', 137, undefined, '1 passed, 1 failed, 0 skipped'],
])('the last line counts %s', (_, code, result, line) => {
  const dir = mkdtempSync(join(tmpdir(), 'natswarm-summary-'));
  writeFileSync(join(dir, 'stages'), `0 types\n${code} unit\n`);
  if (result) writeFileSync(join(dir, 'a.test.ts.json'), JSON.stringify(result));
  const { status, stdout } = spawnSync(
    process.execPath,
    ['test/support/summary.mjs', dir, '1'],
    options,
  );
  rmSync(dir, { recursive: true });
  expect([status, stdout.trim().split('\n').at(-1)]).toEqual([Math.sign(code), line]);
});

test('a stack trace has the line of the source, although jest-process.ts wraps each module', () => {
  const [, line] = /test-runner\.test\.ts:(\d+)/.exec(new Error('here').stack ?? '') ?? [];
  const lines = readProjectFile('test/unit/test-runner.test.ts').split('\n');
  expect(lines[Number(line) - 1]).toContain('.stack ??');
});
