// deploy/test with the real jest, in a small project whose tests note that they have run. Each test continues from the previous one.

import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BASH, run } from '../support/engine.ts';
import { projectRoot } from '../support/project-files.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-script-'));
const inside = (script: string) => run([...BASH, `cd ${dir} && ${script}`], { timeoutMs: 300_000 });

function put(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text, { mode: 0o755 });
}

/** The file `NAME.log` holds what else the test does, so that the checked-out files stay the same. */
const noting = (name: string): string => `const fs = require('fs');
fs.appendFileSync('ran.log', '${name} ');
test('${name}', () => { if (fs.existsSync('${name}.log')) eval(fs.readFileSync('${name}.log', 'utf8')); });`;

const names = ['a', 'b', 'c', 'd', 'e', 'f'];
const commit =
  'git add -A && git -c user.name=test -c user.email=test@localhost commit -q --allow-empty -m next';

beforeAll(async () => {
  const copied = ['deploy/test', 'deploy/lib.sh', 'deploy/test-tools.sh', '.gitignore'];
  for (const path of [...copied, 'test/support/summary.mjs', 'test/support/jest-reporter.mjs'])
    cpSync(join(projectRoot, path), join(dir, path));
  const scripts = { check: 'true', build: 'true', lint: 'true' };
  put('package.json', JSON.stringify({ scripts, jest: { transform: {} } }));
  put('package-lock.json', '{"packages":{}}');
  put('deploy/matrix', '#!/bin/sh');
  put('test/suites.txt', 'all default - sim a\nall default calm integration last\n');
  for (const name of names)
    put(`test/${name === 'a' ? 'sim' : 'unit'}/${name}.test.ts`, noting(name));
  put('test/integration/last.test.ts', noting('last'));
  await inside(`ln -s ${projectRoot}/node_modules . && git init -q && ${commit}`);
});
afterAll(() => rmSync(dir, { recursive: true }));

async function full(): Promise<{ ran: string; code: number; stdout: string }> {
  put('ran.log', '');
  const { code, stdout } = await inside('setsid --wait deploy/test --full');
  const ran = readFileSync(join(dir, 'ran.log'), 'utf8').trim().split(' ').toSorted().join(' ');
  return { ran, code, stdout };
}

const all = `${names.join(' ')} last`;
const stages = 5;
const ending = (passed: number, failed: number): unknown =>
  expect.stringMatching(new RegExp(`\n${passed + stages} passed, ${failed} failed, 0 skipped\n$`));

test('a run that is interrupted resumes with the files that have not passed', async () => {
  put('b.log', 'throw new Error("broken")');
  // the run is the only one in its process group
  put('last.log', 'process.kill(0, "SIGKILL")');
  expect(await full()).toMatchObject({ ran: all, stdout: expect.not.stringContaining('finished') });
  put('last.log', '');
  const resumed = await full();
  expect(resumed).toMatchObject({ ran: 'b last', code: 1, stdout: ending(6, 1) });
  expect(resumed.stdout).toContain('Resuming: 5 files');
  expect(resumed.stdout).toMatch(/== slowest files\n(?: +\d+ s {2}test\/\S+\n){5}\n/);
});

test.each([
  ['a commit', commit],
  ['an edit', 'echo >>test/unit/c.test.ts'],
  ['a new file', 'touch new.ts'],
])('after %s, all files run again', async (_, change) => {
  await inside(change);
  expect(await full()).toMatchObject({ ran: all, code: 1, stdout: ending(6, 1) });
});

test('a run that has passed counts the earlier files, and leaves nothing to resume', async () => {
  put('b.log', '');
  expect(await full()).toMatchObject({ ran: 'b', code: 0, stdout: ending(7, 0) });
  expect(await full()).toMatchObject({ ran: all, code: 0 });
});

test('a file that does not load is a failure', async () => {
  put('test/unit/b.test.ts', 'syntax error');
  expect(await full()).toMatchObject({ code: 1, stdout: ending(6, 1) });
});
