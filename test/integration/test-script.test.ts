// deploy/test with the real jest, in a small project without a repository, whose tests note that they have run.
// Each test continues from the previous one.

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

beforeAll(async () => {
  const copied = [
    'deploy/test',
    'deploy/lib.sh',
    'deploy/test-tools.sh',
    'deploy/packaged-node.sh',
    '.gitignore',
  ];
  const support = ['summary', 'jest-reporter', 'jest-pacer', 'test-files', 'test-times'];
  for (const path of [...copied, ...support.map((name) => `test/support/${name}.mjs`)])
    cpSync(join(projectRoot, path), join(dir, path));
  const scripts = { check: 'true', build: 'true', lint: 'true' };
  put('package.json', JSON.stringify({ scripts, jest: { transform: {} } }));
  put('package-lock.json', '{"packages":{}}');
  put('deploy/matrix', '#!/bin/sh');
  put('test/suites.txt', 'all default - sim a\nall full alone integration last\n');
  for (const name of names)
    put(`test/${name === 'a' ? 'sim' : 'unit'}/${name}.test.ts`, noting(name));
  put('test/integration/last.test.ts', noting('last'));
  put(
    'test/times.txt',
    '7 - test/sim/a.test.ts\n- 50 test/unit/b.test.ts\n9 9 test/sim/gone.test.ts\n',
  );
  put('docs/page.md', '');
  put('test/support/page.ts', "require('fs').readFileSync('docs/page.md');");
  put('test/unit/d.test.ts', `require('../support/page.ts');\n${noting('d')}`);
  put('test/unit/e.test.ts', `// See docs/page.md.\n${noting('e')}`);
  await inside(`ln -s ${projectRoot}/node_modules .`);
});
afterAll(() => rmSync(dir, { recursive: true }));

const whatRan = (): string =>
  readFileSync(join(dir, 'ran.log'), 'utf8').trim().split(' ').toSorted().join(' ');

async function full(flags = ''): Promise<{ ran: string; code: number; stdout: string }> {
  put('ran.log', '');
  const { code, stdout } = await inside(`setsid --wait deploy/test --full ${flags}`);
  return { ran: whatRan(), code, stdout };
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

test('an edit of the manual repeats only the tests that read it', async () => {
  put('docs/page.md', 'new');
  expect(await full()).toMatchObject({ ran: 'b d', code: 1, stdout: ending(6, 1) });
});

test('shards divide the files by their times, and each resumes on its own', async () => {
  expect(await full('--shard 1/2')).toMatchObject({ ran: 'c d e f last', stdout: ending(5, 0) });
  expect(await full('--shard 2/2')).toMatchObject({ ran: 'a b', code: 1 });
  expect(await full('--shard 2/2')).toMatchObject({ ran: 'b', code: 1 });
});

test('times are recorded for the files that have passed, in the column of the tier', async () => {
  expect(await full('--record-times')).toMatchObject({ ran: 'b' });
  const times = readFileSync(join(dir, 'test/times.txt'), 'utf8');
  expect(times).toMatch(
    /- +\d+ +test\/integration\/last.*\n +7 +\d+ +test\/sim\/a.*\n +- +50 +test\/unit\/b/,
  );
  expect(times).not.toContain('gone');
});

test.each([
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

test('the extended tier has its own rows and the files that import its module, and the full tier only the latter', async () => {
  const suites = readFileSync(join(dir, 'test/suites.txt'), 'utf8');
  put('test/suites.txt', `${suites}all extended - integration own\nall full - integration both\n`);
  put('test/integration/own.test.ts', noting('own'));
  put('test/integration/both.test.ts', `// ../support/extended.ts\n${noting('both')}`);
  put('both.log', "fs.appendFileSync('ran.log', `${process.env.NATSWARM_TEST_TIER} `)");
  put('ran.log', '');
  expect(await inside('deploy/test --extended')).toMatchObject({ code: 0 });
  expect(whatRan()).toBe('both extended own');
  expect(await full()).toMatchObject({ ran: 'a b both c d e f full last', code: 0 });
  put('test/suites.txt', suites);
});

test('a file waits for its start while all cores are busy, and no longer', async () => {
  put(
    'pace.mjs',
    `import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import Pacer from './test/support/jest-pacer.mjs';
for (const spareMs of [() => 0, () => performance.now()]) {
  const pacer = new Pacer(undefined, { spareMs });
  for (let n = 0; n < availableParallelism(); n++) await pacer.onTestFileStart();
  const next = pacer.onTestFileStart().then(() => 'started');
  console.log(await Promise.race([next, sleep(15_000, 'waits', { ref: false })]));
  pacer.onTestFileResult();
  console.log(await Promise.race([next, sleep(0, 'late')]));
}`,
  );
  expect(await inside(`${process.execPath} pace.mjs`)).toMatchObject({
    code: 0,
    stdout: 'waits\nstarted\nstarted\nstarted\n',
  });
});

test('a file that does not load is a failure', async () => {
  put('test/unit/b.test.ts', 'syntax error');
  expect(await full()).toMatchObject({ code: 1, stdout: ending(6, 1) });
});

test('an engine that cannot start is a failure in CI, and skips its tests elsewhere', async () => {
  put('test/suites.txt', 'all default engine integration last\n');
  put('bin/unshare', '#!/bin/sh\necho Operation not permitted; exit 1');
  const command = 'PATH=$PWD/bin:$PATH deploy/test all';
  expect(await inside(`CI=true ${command}`)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('This is a failure because CI is set'),
  });
  expect(await inside(`CI= ${command}`)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/ 0 failed, 1 skipped\n$/),
  });
});

test('the search over seeds ends with its time budget, or with the first batch that fails', async () => {
  for (const file of ['search.mjs', 'differential/launch.mjs'])
    cpSync(join(projectRoot, 'test/sim', file), join(dir, file));
  put(
    'test/sim/combination.test.ts',
    "test.each(process.env.NATSWARM_TEST_SEEDS.split(','))('a, seed %s', (seed) => expect(seed).not.toBe('20'));",
  );
  const search = `${process.execPath} search.mjs combination --from 5`;
  expect(await inside(`${search} --minutes 0`)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/--from 15\n$/),
  });
  expect(await inside(search)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/● a, seed 20.*15 to 24/s),
  });
});

test('the search runs the sweeps of the files that have one, and fails with them', async () => {
  cpSync(join(projectRoot, 'test/sim/sweeps.mjs'), join(dir, 'sweeps.mjs'));
  const sweep = `/*\nimport { sample } from '../support/tier.ts';\n*/\n${noting('sweep')}`;
  put('test/unit/sweep.test.ts', sweep);
  put('sweep.log', 'throw new Error(`in the tier ${process.env.NATSWARM_TEST_TIER}`)');
  put('ran.log', '');
  expect(await inside(`${process.execPath} search.mjs --sweeps`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('in the tier sweeps'),
  });
  expect(whatRan()).toBe('sweep');
});
