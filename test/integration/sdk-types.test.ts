// The built package's types, as a program's compiler sees them.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { documents } from '../support/documents.ts';
import { run } from '../support/engine.ts';
import { fullTest } from '../support/full-test.ts';
import { programs } from '../support/page-examples.ts';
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
  for (const name of ['@types', 'valibot', 'xstate'])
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
  expect((await unexportedTypes('swarm')).stdout).toMatch(/^ServiceView /m);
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

/** What the fragments among the JavaScript examples take from the program around them. */
const surroundings = `
  declare const swarm: import('natswarm/sdk').Swarm;
  declare const order: { id: number; file: string };
  declare const id: string, certificate: string, key: string;`;

test('all examples of the SDK in the manual compile', async () => {
  const examples = documents
    .filter((page) => !/^(?:test|docs\/internals)\//.test(page))
    .flatMap((page) =>
      [...programs(page, 'ts'), ...programs(page, 'js')]
        .filter((code) => /natswarm\/sdk|\bswarm\./.test(code))
        .map((code, n) => ({ code, file: `${page.replaceAll('/', '-')}-${n}.mts` })),
    );
  expect(examples.length).toBeGreaterThanOrEqual(10);
  const sources = [...examples, { code: surroundings, file: 'surroundings.d.ts' }];
  await Promise.all(sources.map(({ file, code }) => writeFile(join(project, file), code)));
  // parameters in JavaScript have no types
  const checks = { strict: true, noImplicitAny: false, skipLibCheck: true, noEmit: true };
  const compilerOptions = { ...checks, module: 'node16', target: 'es2023', types: ['node'] };
  const files = sources.map(({ file }) => file);
  const config = join(project, 'tsconfig.manual.json');
  await writeFile(config, JSON.stringify({ compilerOptions, files }));
  expect(await run([join(projectRoot, 'node_modules/.bin/tsc'), '-p', config])).toEqual(silent);
});
