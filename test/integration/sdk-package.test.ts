// The packed SDK in existing projects, with their own xstate, module format, compiler, test runner and bundler.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { build } from 'esbuild';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../support/engine.ts';
import { npmInstall, packBuild } from '../support/install-sdk.ts';
import { projectRoot, readProjectFile } from '../support/project-files.ts';
import { compilePrograms } from '../support/sdk-programs.ts';

const imports = `
  import { serviceActor, Swarm, SwarmError } from 'natswarm/sdk';
  import { TestSwarm } from 'natswarm/sdk/testing';`;
/** Both JavaScript and TypeScript. */
const scenario = `${imports}
  import { createActor, waitFor } from 'xstate';
  async function scenario() {
    const cluster = await TestSwarm.start({ nodes: 2 });
    const swarm = await cluster.connect({ name: 'admin', allow: ['admin'] });
    const spec = { Name: 'web', TaskTemplate: { ContainerSpec: { Image: 'web:1' } } };
    await swarm.call('service.create', { spec });
    const web = createActor(serviceActor, { input: { swarm, name: 'web' } }).start();
    await waitFor(web, (snapshot) => snapshot.matches('converged'));
    web.stop();
    await cluster.failTask('web', 3);
    // @ts-expect-error: an image is a string
    const refused = await swarm.service('web').patch({ TaskTemplate: { ContainerSpec: { Image: 5 } } }).catch((error) => error);
    const missing = await cluster.failTask('nosuch').catch((error) => error);
    await cluster.close();
    return [swarm instanceof Swarm, refused instanceof SwarmError, missing.constructor === SwarmError].join();
  }`;
const program = `${scenario}\nscenario().then(console.log);`;
const silent = { code: 0, stdout: '', stderr: '' };
const passed = { ...silent, stdout: 'true,true,true\n' };

let root: string;
let tarball: string;
beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'natswarm-package-'));
  tarball = await packBuild(root);
});
afterAll(() => rm(root, { recursive: true, force: true }));

async function write(project: string, name: string, text: string): Promise<string> {
  await writeFile(join(project, name), text);
  return join(project, name);
}

async function projectWith(dependencies: Readonly<Record<string, string>>): Promise<string> {
  const project = await mkdtemp(join(root, 'project-'));
  await write(project, 'package.json', JSON.stringify({ dependencies }));
  await npmInstall('--prefix', project, tarball);
  return project;
}

test.each(['5.19.2', '5'])(
  'the manual’s actor examples compile, and actors run, with the application’s xstate@%s',
  async (xstate) => {
    const project = await projectWith({ xstate });
    expect(existsSync(join(project, 'node_modules/natswarm/node_modules/xstate'))).toBe(false);
    const examples = [...readProjectFile('sdk/README.md').matchAll(/^```ts\n(.*?)^```/gms)]
      .map(([, code = '']) => code)
      .filter((code) => code.includes("from 'xstate'"));
    expect(examples.length).toBeGreaterThanOrEqual(2);
    const files = await Promise.all(examples.map((code, n) => write(project, `${n}.mts`, code)));
    files.push(await write(project, 'program.cts', program));
    const options = '--ignoreConfig --strict --noEmit --target es2023 --module node16 --types node';
    const tsc = [
      join(projectRoot, 'node_modules/.bin/tsc'),
      '--typeRoots',
      join(projectRoot, 'node_modules/@types'),
    ];
    expect(await run([...tsc, ...options.split(' '), ...files])).toEqual(silent);
    expect(await run([process.execPath, await write(project, 'program.mjs', program)])).toEqual(
      passed,
    );
  },
);

test('it installs and runs beside xstate 4', async () => {
  const project = await projectWith({ xstate: '4.38.3' });
  const text = `${imports}\nawait (await TestSwarm.start()).close();`;
  expect(await run([process.execPath, await write(project, 'program.mjs', text)])).toEqual(silent);
});

test('the daemon bundles the locked xstate', () => {
  const { version } = JSON.parse(readProjectFile('node_modules/xstate/package.json')) as {
    version: string;
  };
  expect(JSON.parse(readProjectFile('package-lock.json'))).toHaveProperty(
    ['packages', 'node_modules/xstate', 'version'],
    version,
  );
  expect(readProjectFile('dist/program.json')).toContain('node_modules/xstate/');
});

describe('a CommonJS project with the tools of NestJS, and no xstate of its own', () => {
  let project: string;
  const tool = (name: string): string => join(project, 'node_modules/.bin', name);
  beforeAll(async () => {
    project = await projectWith({
      '@types/node': '26.6.13',
      jest: '30.5.2',
      'ts-jest': '29.4.16',
      typescript: '5.9.3',
    });
    const compilerOptions = {
      module: 'commonjs',
      target: 'es2021',
      declaration: true,
      skipLibCheck: true,
    };
    await write(project, 'tsconfig.json', JSON.stringify({ compilerOptions, files: ['main.ts'] }));
    await write(project, 'main.ts', program);
  });

  test('compiles and runs, also where Node.js cannot require ES modules', async () => {
    expect(await run([tool('tsc'), '-p', project, '--strict'])).toEqual(silent);
    const flags = ['--no-experimental-require-module'].filter((flag) =>
      process.allowedNodeEnvironmentFlags.has(flag),
    );
    expect(await run([process.execPath, ...flags, join(project, 'main.js')])).toEqual(passed);
  });

  test.each(['commonjs', 'node16'])(
    'compiles the recorded programs with declarations, with --module %s',
    async (module) => {
      expect(await compilePrograms(project, tool('tsc'), module)).toEqual(silent);
    },
  );

  test('passes a test in jest’s default mode', async () => {
    await write(
      project,
      'main.spec.ts',
      `${scenario}
      import { expect, test } from '@jest/globals';
      test('scenario', async () => expect(await scenario()).toBe('true,true,true'), 30_000);`,
    );
    const config = {
      rootDir: project,
      cacheDirectory: join(root, 'cache'),
      transform: { '^.+\\.(t|j)s$': 'ts-jest' },
    };
    // ts-jest takes the compiler of the working directory
    const jest = ['env', '-C', project, tool('jest')];
    expect(await run([...jest, '-i', '--config', JSON.stringify(config)])).toEqual({
      ...silent,
      stderr: expect.stringMatching(/Tests: +1 passed/),
    });
  });

  const requiring = program.replaceAll(
    /import (.*) from ('natswarm.*');/g,
    'const $1 = require($2);',
  );
  test.each([
    ['import', 'esm', program],
    ['require', 'esm', requiring],
    ['import', 'cjs', program],
  ] as const)('esbuild bundles its %s with --format=%s', async (kind, format, contents) => {
    // outside the project, where no package can be found
    const outfile = join(root, `${kind}.${format === 'esm' ? 'mjs' : 'cjs'}`);
    const stdin = { contents, resolveDir: project };
    const { warnings } = await build({ stdin, bundle: true, platform: 'node', format, outfile });
    expect(warnings).toEqual([]);
    expect(await run([process.execPath, outfile])).toEqual(passed);
  });

  test('each build of the SDK recognizes the errors of the others, and no other value', async () => {
    const text = `
      Promise.all([require('natswarm/sdk'), import('natswarm/sdk'), import('natswarm/sdk/browser')]).then((builds) => {
        const errors = builds.map(({ SwarmError }) => new SwarmError('NotFound', 'text'));
        const results = builds.map(({ SwarmError }) => {
          class Own extends SwarmError {}
          return errors.every((error) => error instanceof SwarmError && !(error instanceof Own)) && new Own() instanceof Own &&
            ![null, 'text', new Error(), { ...errors[0] }].some((other) => other instanceof SwarmError);
        });
        console.log(results.join());
      });`;
    expect(await run([process.execPath, await write(project, 'errors.js', text)])).toEqual(passed);
  });
});
