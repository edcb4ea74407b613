// The built package's types, as a program's compiler sees them.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../support/engine.ts';
import { fullTest } from '../support/full-test.ts';
import { projectRoot } from '../support/project-files.ts';
import { compilePrograms } from '../support/sdk-programs.ts';

const silent = { code: 0, stdout: '', stderr: '' };
const types = 'dist/package/commonjs';

let project: string;
beforeAll(async () => {
  project = await mkdtemp(join(tmpdir(), 'natswarm-types-'));
  // Through a symbolic link, the compiler could name the package's internal files by their real paths.
  for (const path of ['package.json', types])
    await cp(join(projectRoot, path), join(project, 'node_modules/natswarm', path), {
      recursive: true,
    });
  for (const name of [
    '@types',
    '@jest/globals',
    '@jest/environment',
    'jest-mock',
    'valibot',
    'xstate',
  ])
    await cp(join(projectRoot, 'node_modules', name), join(project, 'node_modules', name), {
      recursive: true,
    });
});
afterAll(() => rm(project, { recursive: true, force: true }));

async function unexportedTypes(...entries: readonly string[]): ReturnType<typeof run> {
  const files = entries.map((entry) => join(projectRoot, types, `sdk/${entry}.d.ts`));
  const config = join(project, 'tsconfig.json');
  await writeFile(config, JSON.stringify({ compilerOptions: { module: 'node16' }, files }));
  return run([
    process.execPath,
    join(projectRoot, 'test/support/unexported-types.mjs'),
    config,
    ...files,
  ]);
}

async function compile(type: string, module: string, entry?: string): ReturnType<typeof run> {
  await writeFile(join(project, 'package.json'), JSON.stringify({ type }));
  return compilePrograms(project, join(projectRoot, 'node_modules/.bin/tsc'), module, entry);
}

test('the SDK and the testing swarm export every type that their signatures use', async () => {
  expect(await unexportedTypes('mod', 'testing')).toEqual(silent);
});

fullTest('the SDK for browsers exports every type that its signatures use', async () => {
  expect(await unexportedTypes('browser')).toEqual(silent);
});

fullTest('the export check reports the types that an internal module does not export', async () => {
  expect((await unexportedTypes('swarm')).stdout).toMatch(/^Castable /m);
});

test('the recorded programs compile with declarations as ES modules', async () => {
  expect(await compile('module', 'node16')).toEqual(silent);
});

fullTest('the recorded programs compile with declarations as CommonJS', async () => {
  expect(await compile('commonjs', 'node16')).toEqual(silent);
});

fullTest('the recorded programs compile with declarations for browsers', async () => {
  expect(await compile('module', 'preserve', 'natswarm/sdk/browser')).toEqual(silent);
});
