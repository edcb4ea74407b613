// Stacks that the last release of `natswarm deploy` has deployed, deployed again by this version.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { Finding } from '../../domain/model/finding.ts';
import { builtEntry, type Daemon, startDaemon } from '../support/daemon.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
  until,
} from '../support/engine.ts';
import { releasedProgram } from '../support/released-program.ts';
import { latestRelease } from '../support/releases.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;

beforeAll(async () => {
  dir = await mkdtemp('/dev/shm/natswarm-deploy-released-');
  engine = await startEngine({ name: 'deploy-released' });
  await loadImages(engine);
  daemon = await startDaemon(engine, { runDir: join(dir, 'run') });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  if (dir !== undefined) await rm(dir, { recursive: true, force: true });
});

async function deploy(
  version: string,
  stack: string,
  services: Readonly<Record<string, object>>,
  ...flags: string[]
): Promise<CommandResult> {
  const file = join(dir, 'compose.yaml');
  const entries = Object.entries(services).map(([name, fields]) => [
    name,
    { image: SLEEP, stop_grace_period: '0s', ...fields },
  ]);
  await writeFile(file, JSON.stringify({ services: Object.fromEntries(entries) }));
  const program = version === 'current' ? builtEntry : releasedProgram(version, dir);
  const args = ['--host', `unix://${daemon.socket}`, '--resolve-image=never', '--timeout=90s'];
  return run([process.execPath, program, 'deploy', ...args, '--file', file, ...flags, stack], {
    timeoutMs: 120_000,
  });
}

const tasksOf = async (service: string): Promise<readonly string[]> =>
  (await daemon.mustDocker('service', 'ps', '--quiet', service)).split('\n');

async function restarts(service: string): Promise<void> {
  const before = await tasksOf(service);
  const hasNewTask = async (): Promise<boolean> =>
    (await tasksOf(service)).some((id) => !before.includes(id));
  await until(hasNewTask, 15_000, `a new task of ${service}`);
}

async function inside(service: string, script: string): Promise<string> {
  const label = `--filter=label=com.docker.swarm.service.name=${service}`;
  const id = await engine.mustDocker('ps', '--quiet', label);
  return engine.mustDocker('exec', id, 'sh', '-c', script);
}

const once = { command: ['sleep', '2'] };

test('a service that the last release deployed stays stopped, is named, and runs again with restart: always', async () => {
  expect(await deploy(latestRelease, 'app', { worker: once })).toMatchObject({ code: 0 });
  const { code, stderr } = await deploy('current', 'app', { worker: once, once });
  expect(code).toBe(0);
  expect(stderr).toContain('app_worker exited and will not restart');
  expect(stderr).toContain('app_once exited and will not restart');
  expect(await tasksOf('app_worker')).toHaveLength(1);

  const findings = JSON.parse((await daemon.natswarm({}, 'doctor', '--json')).stdout) as Finding[];
  const exited = findings.filter(({ id }) => id === 'service-exited');
  expect(exited.map(({ of }) => of).sort()).toEqual(['app_once', 'app_worker']);
  expect(Object.fromEntries(findings.map(({ id, of }) => [id, of]))).toMatchObject({
    daemon: 'daemon',
    engine: 'engine',
    'program-node': 'Node.js',
    'virtual-ips': 'virtual IPs and ports',
    'ipv6-networks': 'IPv6 networks',
    'client-source-ips': 'client source IPs',
    'bridge-filtering': 'bridge filtering',
    'docker-firewall': 'Docker firewall rules',
    'external-dns': 'external DNS',
    'node-address': 'node address',
  });
  for (const { id } of findings) expect(id).toMatch(/^[a-z][a-z\d-]+$/);

  const always = { worker: { ...once, restart: 'always' }, once };
  const broken = { ...always, broken: { command: ['false'], restart: 'no' } };
  const failed = await deploy('current', 'app', broken, '--rollback-on-failure');
  expect(failed.stderr).toContain('app was rolled back');
  const labels = ['service', 'inspect', '--format={{json .Spec.Labels}}', 'app_worker'];
  expect(await daemon.mustDocker(...labels)).toContain('unless-done');

  expect(await deploy('current', 'app', always, '--detach')).toMatchObject({ code: 0 });
  await restarts('app_worker');
  await restarts('app_worker');
  await daemon.mustDocker('stack', 'rm', 'app');
});

test('a stack that the last release deployed keeps its tasks and its shared data', async () => {
  const services = {
    db: { volumes: ['/data'] },
    backup: { volumes_from: ['db'] },
    app: { healthcheck: { test: 'true', interval: '1s' }, tmpfs: ['/run:exec'], restart: 'always' },
  };
  const tasks = () => Promise.all(Object.keys(services).map((name) => tasksOf(`shop_${name}`)));
  expect(await deploy(latestRelease, 'shop', services)).toMatchObject({ code: 0 });
  await inside('shop_db', 'echo before >/data/file');
  const before = await tasks();
  expect(await deploy('current', 'shop', services)).toMatchObject({ code: 0 });
  expect(await tasks()).toEqual(before);
  expect(await inside('shop_backup', 'cat /data/file')).toBe('before');
});
