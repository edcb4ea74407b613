// The SDK where others run it: packed and installed, in other runtimes, and in browsers, which have neither files nor certificates of their own.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { build } from 'esbuild';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BrowserIdentity } from '../../sdk/browser.ts';
import { letIn } from '../support/bus-clients.ts';
import { builtEntry, type Daemon, startDaemon } from '../support/daemon.ts';
import { type CommandResult, type Engine, run, startEngine, until } from '../support/engine.ts';
import { freePort } from '../support/free-port.ts';
import { installSdk } from '../support/install-sdk.ts';
import { projectRoot } from '../support/project-files.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;
let port: number;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-browser-'));
  const made = await run([
    process.execPath,
    builtEntry,
    'api-certificates',
    join(dir, 'tls'),
    '--address',
    '127.0.0.1',
  ]);
  expect(made.code).toBe(0);
  engine = await startEngine({ name: 'browser' });
  port = await freePort();
  daemon = await startDaemon(engine, {
    netns: '',
    args: ['--ws-port', String(port), '--tls-dir', join(dir, 'tls/server')],
  });
  await daemon.mustDocker('swarm', 'init');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  await rm(dir, { recursive: true, force: true });
});

/** `deploy/test` brings them where it can. */
const runtimes = '/usr/local/lib/natswarm/runtimes/node_modules';
const deno = `${runtimes}/@deno/linux-x64-glibc/deno`;

describe('the SDK, packed and installed into a project of its own', () => {
  beforeAll(async () => {
    const project = join(dir, 'project');
    await installSdk(project);
    // the records of the founding may be older than the manager's events, which then begin with a gap
    await daemon.mustDocker('network', 'create', '--driver', 'overlay', 'heard');
    const program = `
      import { Swarm } from 'natswarm/sdk';
      const swarm = await Swarm.connect('${await letIn(daemon.socket, dir, 'admin', 'admin')}');
      const { items } = await swarm.list('node');
      console.log(items.map(({ Status }) => Status.State).join());
      for await (const { type, data } of swarm.events({ after: 0 })) {
        if (data.name !== 'heard') continue;
        console.log(type);
        break;
      }
      await swarm.close();
      await import('natswarm/sdk/browser');`;
    await writeFile(join(project, 'program.js'), program);
  });

  const commands: readonly (readonly [string, readonly string[]])[] = [
    ['Node', [process.execPath]],
    ['Deno', [deno, 'run', '--allow-all', '--no-lock']],
    ['Bun', [`${runtimes}/@oven/bun-linux-x64/bin/bun`, 'run']],
  ];
  for (const [name, command] of commands)
    (existsSync(command[0] ?? '') ? test : test.skip)(`in ${name}`, async () => {
      expect(await run([...command, join(dir, 'project', 'program.js')])).toEqual({
        code: 0,
        stdout: 'ready\nnatswarm.network.created\n',
        stderr: '',
      });
    });

  test.each([
    ['nodenext', 'nodenext'],
    ['esnext', 'bundler'],
  ])('TypeScript knows it in a project with module %s and resolution %s', async (module, way) => {
    const project = join(dir, 'project');
    const program = `
      import { serviceActor, Swarm, SwarmError } from 'natswarm/sdk';
      import { Swarm as InPage } from 'natswarm/sdk/browser';
      import { createActor } from 'xstate';
      const swarm: Swarm = await Swarm.connect();
      createActor(serviceActor, { input: { swarm, name: 'web' } }).send({ type: 'scale', replicas: 3 });
      // @ts-expect-error: so the types are there
      await swarm.service('web').scale('5');
      export const both = [SwarmError, InPage.connect];`;
    await writeFile(join(project, 'program.ts'), program);
    // neither Node's types nor a look past the packages' own
    const options = [
      '--strict',
      '--noEmit',
      '--target',
      'es2022',
      '--lib',
      'es2023,dom',
      '--types',
      '',
    ];
    const kind = ['--ignoreConfig', '--module', module, '--moduleResolution', way];
    const tsc = join(projectRoot, 'node_modules/.bin/tsc');
    expect(await run([tsc, ...options, ...kind, join(project, 'program.ts')])).toEqual({
      code: 0,
      stdout: '',
      stderr: '',
    });
  });
});

/** As the page's own server would hand it out. */
async function identityOf(name: string, ...rights: readonly string[]): Promise<BrowserIdentity> {
  const folder = await letIn(daemon.socket, dir, name, ...rights);
  const file = (which: string): Promise<string> => readFile(join(folder, which), 'utf8');
  const { id } = JSON.parse(await file('client.json')) as { readonly id: string };
  const servers = [`wss://127.0.0.1:${port}`];
  return { id, certificate: await file('cert.pem'), key: await file('key.pem'), servers };
}

/** The program as one file, as a bundler makes it for a page. It may say something by `told(…)`. */
async function bundled(name: string, program: string): Promise<string> {
  const outfile = join(dir, `${name}.js`);
  const contents = `import { Swarm } from './sdk/browser.ts';\n${program}`;
  const stdin = { contents, resolveDir: projectRoot };
  await build({
    stdin,
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'browser',
    logLevel: 'error',
  });
  return outfile;
}

const program = (identity: BrowserIdentity): string => `
  const swarm = await Swarm.connect(${JSON.stringify(identity)});
  const { items, index } = await swarm.list('node');
  const spec = { Name: 'page', TaskTemplate: { ContainerSpec: { Image: 'none' } }, Mode: { Replicated: { Replicas: 0 } } };
  await swarm.request('service.create', { spec });
  for await (const { type, data } of swarm.events({ after: index }))
    if (data.name === 'page') {
      told(items.length + ' node, ' + type);
      break;
    }
  await swarm.request('service.remove', { id: 'page' });
  await swarm.close();`;

const withDeno = existsSync(deno) ? test : test.skip;

const inDeno = async (name: string, source: string): Promise<CommandResult> => {
  const file = await bundled(name, `const told = console.log;${source}`);
  const command = [deno, 'run', '--allow-net', '--cert', join(dir, 'tls/client/ca.pem'), file];
  return run(command);
};

withDeno('a program with WebSocket alone', async () => {
  expect(await inDeno('page', program(await identityOf('page', 'services')))).toEqual({
    code: 0,
    stdout: '1 node, natswarm.service.created\n',
    stderr: '',
  });
});

withDeno('a client that was removed is cut off at once', async () => {
  const identity = await identityOf('removed', 'services');
  const spec = { Name: 'in', TaskTemplate: { ContainerSpec: { Image: 'none' } } };
  const ended = inDeno(
    'removed',
    `const swarm = await Swarm.connect(${JSON.stringify(identity)});
    await swarm.request('service.create', { spec: ${JSON.stringify(spec)} });
    // a request would be refused even before the connection is closed, which proves less
    for await (const { status } of swarm.connection.follow()) if (status === 'refused') break;
    await swarm.request('client.self', {}).catch((error) => told(error.reason));
    Deno.exit(0);`,
  );
  const isIn = async (): Promise<boolean> =>
    (await daemon.docker('service', 'inspect', 'in')).code === 0;
  await until(isIn, 30_000, 'the program to be in');
  expect(await daemon.natswarm({}, 'client', 'rm', 'removed')).toMatchObject({ code: 0 });
  expect(await ended).toEqual({
    code: 0,
    stdout: 'client-removed\n',
    stderr: expect.stringMatching(/^natswarm: .*natswarm client create\n$/),
  });
});

withDeno('neither a certificate with another key gets in, nor that of a node', async () => {
  const [own, other] = [await identityOf('own', 'read'), await identityOf('other', 'read')];
  const file = (name: string): Promise<string> =>
    readFile(join(daemon.stateDir, 'certificates', name), 'utf8');
  const node = { certificate: await file('swarm-node.crt'), key: await file('swarm-node.key') };
  const identities = [own, { ...own, key: other.key }, { ...own, ...node }];
  const tried = await inDeno(
    'strangers',
    `for (const identity of ${JSON.stringify(identities)})
      await Swarm.connect(identity).then(() => told('in'), (error) => told(error.name));
    Deno.exit(0);`,
  );
  expect(tried).toMatchObject({
    stdout: 'in\nSwarmError\nSwarmError\n',
    stderr: '',
  });
  expect(daemon.log()).toContain('no valid signature for the certificate');
});
