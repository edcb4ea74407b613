// The programs of deploy/examples, as their pages say to run them.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { letIn as letClientIn } from '../support/bus-clients.ts';
import { installSdk } from '../support/install-sdk.ts';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import { type Engine, loadImages, run, SLEEP, startEngine, until } from '../support/engine.ts';
import { projectRoot } from '../support/project-files.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;
const programs = new Set<ChildProcess>();

const examples = join(projectRoot, 'deploy/examples');
const cli = (): string => join(dir, 'bin/natswarm');

const letIn = (name: string, ...rights: readonly string[]): Promise<string> =>
  letClientIn(daemon.socket, dir, name, ...rights);

/** Starts a program that runs until it is stopped, and gathers what it prints. */
function start(command: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const [program = '', ...args] = command;
  const PATH = `${join(dir, 'bin')}:${process.env['PATH']}`;
  const child = spawn(program, args, {
    env: { ...process.env, PATH, DOCKER_CONFIG: join(dir, 'docker'), ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  programs.add(child);
  const told = { text: '' };
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (data: Buffer) => (told.text += data.toString()));
  return { told, stop: () => stop(child) };
}
async function stop(child: ChildProcess): Promise<void> {
  programs.delete(child);
  if (child.exitCode !== null || child.pid === undefined) return;
  // with what a shell has started
  process.kill(-child.pid, 'SIGKILL');
  await once(child, 'exit');
}

/** The SDK as a project has it, with the example in it. */
const inProject = (example: string): Promise<string> =>
  run(['cp', join(examples, example), join(dir, 'project')]).then(() =>
    join(dir, 'project', example.replace(/.*\//, '')),
  );

async function serve(handler: Parameters<typeof createServer>[1]): Promise<[Server, string]> {
  const server = createServer({}, handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return [server, `http://127.0.0.1:${(server.address() as AddressInfo).port}/`];
}

const replicas = (name: string): Promise<string> =>
  daemon.mustDocker('service', 'inspect', '--format', '{{.Spec.Mode.Replicated.Replicas}}', name);
const create = (name: string, ...how: string[]): Promise<string> =>
  daemon.mustDocker('service', 'create', '--detach', '--name', name, ...how);

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-examples-'));
  for (const name of ['bin', 'stacks']) await mkdir(join(dir, name));
  const program = join(projectRoot, 'dist/cmd/cli.js');
  await writeFile(cli(), `#!/bin/sh\nexec ${process.execPath} ${program} "$@"\n`);
  await chmod(cli(), 0o755);
  engine = await startEngine({ name: 'examples' });
  await loadImages(engine);
  daemon = await startDaemon(engine, { netns: '' });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
  await installSdk(join(dir, 'project'));
});
afterAll(async () => {
  await Promise.all([...programs].map(stop));
  await daemon?.stop();
  await engine?.stop();
  await rm(dir, { recursive: true, force: true });
});

test('the autoscaler follows the load within its bounds', async () => {
  let load = '35';
  const [server, url] = await serve((_req, res) => res.end(load));
  await create('scaled', SLEEP);
  const program = await inProject('autoscaler/scale.js');
  const identity = await letIn('scaler', 'service.get:scaled', 'service.scale:scaled');
  const { told, stop: end } = start([process.execPath, program, identity, 'scaled', url], {
    EVERY_MS: '100',
    COOLDOWN_MS: '100',
    MAX: '4',
  });
  await until(async () => (await replicas('scaled')) === '4', 30_000, 'four tasks');
  load = 'none';
  await until(() => told.text.includes('tells no load'), 30_000, 'a complaint');
  load = '1';
  await until(async () => (await replicas('scaled')) === '1', 30_000, 'one task');
  load = '1000';
  await until(async () => (await replicas('scaled')) === '4', 30_000, 'as many as there may be');
  await end();
  server.close();
});

test('the notifier tells of each failure, also of those while it was dead or the hook refused', async () => {
  const heard: string[] = [];
  let isWell = false;
  const [server, url] = await serve((req, res) => {
    void text(req).then((body) => {
      const { data } = JSON.parse(body) as { data: { service: { name: string } } };
      if (isWell) heard.push(data.service.name);
      else heard.push('refused');
      res.writeHead(isWell ? 204 : 500).end();
    });
  });
  const program = await inProject('notifier/notify.js');
  const command = [process.execPath, program, await letIn('notifier', 'read'), url];
  const first = start(command);
  await until(() => first.told.text.includes('holder'), 30_000, 'a start');
  const fail = (name: string): Promise<string> =>
    create(name, '--restart-condition', 'none', SLEEP, 'false');
  await fail('one');
  await until(() => heard.includes('refused'), 30_000, 'a first try');
  await first.stop();
  await fail('two');
  isWell = true;
  const second = start(command);
  await until(() => heard.includes('one') && heard.includes('two'), 30_000, 'both failures');
  await second.stop();
  server.close();
});

test('the deployer brings the swarm to what the files say, and back', async () => {
  const file = (Replicas: number): Promise<void> =>
    writeFile(
      join(dir, 'stacks/shop.yml'),
      JSON.stringify({ services: { web: { image: SLEEP, deploy: { replicas: Replicas } } } }),
    );
  await file(1);
  const { told, stop: end } = start([join(examples, 'deployer/deploy.sh'), join(dir, 'stacks')], {
    DOCKER_HOST: `unix://${daemon.socket}`,
    EVERY: '0.2',
  });
  const has = async (count: string): Promise<boolean> =>
    (await replicas('shop_web').catch(() => '')) === count;
  await until(() => has('1'), 60_000, 'the stack');
  await file(2);
  await until(() => has('2'), 60_000, 'the change');
  await daemon.mustDocker('service', 'scale', '--detach', 'shop_web=0');
  await until(() => told.text.includes('Replicas: 0 → 2'), 60_000, 'the difference');
  await until(() => has('2'), 60_000, 'the change to be taken back');
  await end();
});

test('from Python', async () => {
  await daemon.mustDocker(
    'service',
    'create',
    '--quiet',
    '--update-monitor=1s',
    '--name',
    'snake',
    SLEEP,
  );
  const identity = await letIn('python', 'service.get:snake', 'service.scale:snake', 'events:task');
  const program = join(examples, 'python/swarm.py');
  const done = await run(['python3', program, identity, 'snake', '3']);
  expect(done).toMatchObject({ code: 0, stderr: '' });
  for (const slot of [2, 3]) expect(done.stdout).toContain(`snake.${slot} running\n`);
  const refused = await run(['python3', program, identity, 'scaled', '3']);
  expect(refused.code).toBe(1);
  expect(refused.stderr).toContain('client python may not do this');
});
