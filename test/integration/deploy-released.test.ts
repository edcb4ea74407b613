// Stacks that released versions of `natswarm deploy` have deployed, deployed again by this version.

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

const worker = { command: ['sleep', '2'], deploy: { replicas: 1 } };
const once = { command: ['sleep', '2'] };

test('a service that dd4c27b6 deployed keeps restarting, as does a new one with replicas', async () => {
  expect(await deploy('dd4c27b6', 'old', { once }, '--detach')).toMatchObject({ code: 0 });
  const plan = await deploy('current', 'old', { once }, '--dry-run');
  expect(plan.stdout).toContain('old_once');
  expect(plan.stdout).not.toContain('natswarm.restart');
  expect(await deploy('current', 'old', { once, worker }, '--detach')).toMatchObject({ code: 0 });
  await daemon.mustDocker('service', 'update', '--force', '--detach', 'old_once');
  await Promise.all([restarts('old_once'), restarts('old_worker')]);
  await Promise.all([restarts('old_once'), restarts('old_worker')]);
  await daemon.mustDocker('stack', 'rm', 'old');
});

test('a service that 60a07b41 deployed stays stopped, is named, and runs again with restart: always', async () => {
  expect(await deploy('60a07b41', 'app', { worker })).toMatchObject({ code: 0 });
  const { code, stderr } = await deploy('current', 'app', { worker, once });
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

  const always = { worker: { ...worker, restart: 'always' }, once };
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

interface Legacy {
  readonly services: Readonly<Record<string, object>>;
  /** Runs between the two deploys, and returns the check of the second. */
  prepare(stack: string): Promise<(stderr: string) => Promise<void>>;
}

const sharedVolume: Legacy = {
  services: { db: { volumes: ['/data'] }, backup: { volumes_from: ['db'] } },
  async prepare(stack) {
    await inside(`${stack}_db`, 'echo before >/data/file');
    return async () => {
      await inside(`${stack}_backup`, 'echo after >>/data/file');
      expect(await inside(`${stack}_db`, 'cat /data/file')).toBe('before\nafter');
    };
  },
};

const keptTask: Legacy = {
  services: {
    app: { healthcheck: { test: 'true', interval: '1s' }, tmpfs: ['/run:exec'], restart: 'always' },
  },
  async prepare(stack) {
    const tasks = await tasksOf(`${stack}_app`);
    return async (stderr) => {
      expect(stderr).toContain('natswarm.tmpfs: /run:exec');
      expect(await tasksOf(`${stack}_app`)).toEqual(tasks);
    };
  },
};

async function redeploy(
  version: string,
  parts: readonly Legacy[],
  ...flags: string[]
): Promise<void> {
  const stack = `v${version}`;
  const services = Object.fromEntries(parts.flatMap((part) => Object.entries(part.services)));
  expect(await deploy(version, stack, services, ...flags)).toMatchObject({ code: 0 });
  const checks = await Promise.all(parts.map((part) => part.prepare(stack)));
  const result = await deploy('current', stack, services);
  expect(result).toMatchObject({ code: 0 });
  for (const check of checks) await check(result.stderr);
  await daemon.mustDocker('stack', 'rm', stack);
}

test('volumes_from shares the data of an anonymous volume that 60a07b41 deployed', () =>
  redeploy('60a07b41', [sharedVolume], '--allow-unsafe'));

test('a health check and tmpfs options that 4b02f0cd deployed keep their task', () =>
  redeploy('4b02f0cd', [keptTask]));

test('a stack that dd4c27b6 deployed shares such a volume, and keeps such a task', () =>
  redeploy('dd4c27b6', [sharedVolume, keptTask]));
