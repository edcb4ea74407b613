// Compose files that `natswarm deploy` must run as Docker Compose does, and dry runs that must agree with the deploy.

import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type Daemon, startDaemon } from '../support/daemon.ts';
import {
  type CommandResult,
  type Engine,
  loadImages,
  run,
  SLEEP,
  startEngine,
  until,
} from '../support/engine.ts';

let dir: string;
let engine: Engine;
let daemon: Daemon;

beforeAll(async () => {
  dir = await mkdtemp('/dev/shm/natswarm-deploy-parity-');
  engine = await startEngine({ name: 'deploy-parity' });
  await loadImages(engine);
  daemon = await startDaemon(engine, { runDir: join(dir, 'run') });
  await daemon.mustDocker('swarm', 'init', '--advertise-addr', '127.0.0.1');
});
afterAll(async () => {
  await daemon?.stop();
  await engine?.stop();
  if (dir !== undefined) await rm(dir, { recursive: true, force: true });
});

interface Project {
  readonly services: Readonly<Record<string, object>>;
  readonly networks?: object;
}

async function deploy(stack: string, project: Project, ...flags: string[]): Promise<CommandResult> {
  const file = join(dir, 'compose.yaml');
  const services = Object.entries(project.services).map(([name, fields]) => [
    name,
    { image: SLEEP, stop_grace_period: '0s', ...fields },
  ]);
  await writeFile(file, JSON.stringify({ ...project, services: Object.fromEntries(services) }));
  const args = ['--resolve-image=never', '--timeout=90s', '--file', file];
  return daemon.natswarm({}, 'deploy', ...args, ...flags, stack);
}

const inside = (service: string, script: string): Promise<string> =>
  daemon.mustDocker('exec', `${service}.1`, 'sh', '-c', script);
const tasksOf = async (stack: string): Promise<readonly string[]> =>
  (await daemon.mustDocker('stack', 'ps', '--quiet', stack)).split('\n');

test('a first start that outlasts the retries of its health check becomes healthy', async () => {
  const healthcheck = { test: 'test -e /ready', interval: '1s', retries: 2 };
  const app = { entrypoint: ['sh', '-c', 'sleep 8; touch /ready; sleep 999'], healthcheck };
  expect(await deploy('slow', { services: { app } })).toMatchObject({ code: 0, stderr: '' });
  expect(await deploy('slow', { services: { app } })).toMatchObject({ code: 0 });
  expect(await tasksOf('slow')).toHaveLength(1);
  await daemon.mustDocker('stack', 'rm', 'slow');

  const hasty = { ...app, healthcheck: { ...healthcheck, start_period: '1ms' }, restart: 'no' };
  expect(await deploy('hasty', { services: { hasty } })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/hasty_hasty .* healthcheck\.start_period/),
  });
});

test('a service with dots in its name resolves by that name, also on such a network', async () => {
  const networks = ['wazuh.net'];
  const services = {
    'wazuh.indexer': {
      entrypoint: ['sh', '-c', 'echo indexed >/index.html; httpd -f -p 9200'],
      hostname: 'wazuh.indexer',
      networks,
    },
    'wazuh.manager': { depends_on: ['wazuh.indexer'], networks },
  };
  const project = { services, networks: { 'wazuh.net': {} } };
  expect(await deploy('siem', project)).toMatchObject({ code: 0, stderr: '' });
  for (const name of ['wazuh.indexer', 'tasks.wazuh.indexer'])
    expect(await inside('siem_wazuh-manager', `wget -qO- http://${name}:9200/`)).toBe('indexed');
  await inside('siem_wazuh-indexer', 'nslookup -type=a wazuh.manager');
  expect(await deploy('siem', project, '--dry-run')).toMatchObject({ code: 0 });
});

test('a program in a tmpfs with exec runs, and the other options apply too', async () => {
  const app = {
    tmpfs: ['/run:exec,uid=7,gid=8,mode=750', '/plain'],
    volumes: [{ type: 'tmpfs', target: '/long', tmpfs: { mode: 0o700 } }],
  };
  expect(await deploy('mem', { services: { app } })).toMatchObject({ code: 0, stderr: '' });
  const runIn = (path: string): Promise<string> =>
    inside('mem_app', `cd ${path}; printf '#!/bin/sh\\necho ran' >p; chmod +x p; ./p || echo no`);
  expect([await runIn('/run'), await runIn('/plain')]).toEqual(['ran', 'no']);
  expect(await inside('mem_app', 'stat -c %u:%g:%a /run /long')).toBe('7:8:750\n0:0:700');
});

test('only --verbose prints notes that need no action, and pre_start is a warning', async () => {
  const app = { container_name: 'front', network_mode: 'bridge', pre_start: [{ command: 'true' }] };
  const linesOf = async (...flags: string[]): Promise<readonly string[]> =>
    (await deploy('told', { services: { app } }, '--dry-run', ...flags)).stderr.trim().split('\n');
  const warning = expect.stringMatching(/^Warning: app: pre_start: ignored, so /);
  expect(await linesOf()).toEqual([warning]);
  expect(await linesOf('--verbose')).toEqual([
    expect.stringMatching(/^Note: app: network_mode bridge: /),
    expect.stringMatching(/^Note: app: container_name: /),
    expect.stringMatching(/^Note: logs are rotated/),
    warning,
  ]);
});

async function expectRefusal(services: Project['services'], text: RegExp): Promise<void> {
  const [dry, real] = [
    await deploy('late', { services }, '--dry-run'),
    await deploy('late', { services }),
  ];
  expect(real).toMatchObject({ code: 1, stderr: expect.stringMatching(text) });
  // new services get random IDs, and the docker CLI sends them in a random order
  const refusalIn = (output: string, prefix: string): string | undefined =>
    output.split(prefix)[1]?.replaceAll(/late_[ab]|\(\w{25}\)/g, '');
  expect(dry.stdout).toMatch(text);
  expect([dry.code, refusalIn(dry.stdout, '! stack late: ')]).toEqual([
    1,
    refusalIn(real.stderr, 'natswarm: '),
  ]);
}

test('a dry run refuses what the deploy refuses, in the same words', async () => {
  const route = { labels: { 'natswarm.http.host': 'shop.example' }, scale: 0 };
  // without a node to run on, the proxy still holds its ports
  const proxy = {
    email: 'a@shop.example',
    directory: 'https://127.0.0.1:1/',
    image: SLEEP,
    constraints: ['node.hostname==none'],
  };
  expect(await daemon.api('POST', '/natswarm/proxy/enable', proxy)).toMatchObject({ status: 200 });
  const holder = { services: { web: { ports: ['8080:80'], ...route } } };
  expect(await deploy('first', holder, '--detach')).toMatchObject({ code: 0 });
  await expectRefusal({ a: { ports: ['80:80'] } }, /'natswarm-proxy'.*natswarm\.http\.host=DOMAIN/);
  await expectRefusal({ a: { ports: ['8080:80'] } }, /'first_web'.* ingress port\n/);
  await expectRefusal({ a: { ports: ['81:80'] }, b: { ports: ['81:80'] } }, /port '81'/);
  await expectRefusal({ a: route }, /route shop.example is already in use/);
  await expectRefusal({ a: { deploy: { labels: { 'natswarm.restart': 'x' } } } }, /unless-done/);

  const renamed = { services: { next: holder.services.web } };
  expect(await deploy('first', renamed, '--dry-run')).toMatchObject({ code: 1 });
  expect(await deploy('first', renamed, '--dry-run', '--prune')).toMatchObject({ code: 2 });
  expect(await daemon.mustDocker('stack', 'services', '--format={{.Name}}', 'first')).toBe(
    'first_web',
  );
  expect(await deploy('first', renamed, '--detach', '--prune')).toMatchObject({ code: 0 });
});

test('a dry run finds a port that a program on the node holds', async () => {
  const [program, ...args] = [...engine.enter, process.execPath, '-e'];
  const server = spawn(program, [
    ...args,
    'net.createServer().listen(2222); process.stdin.on("end", process.exit).resume()',
  ]);
  try {
    const isListening = async (): Promise<boolean> =>
      (await run([...engine.enter, 'ss', '-Hltn'])).stdout.includes(':2222');
    await until(isListening, 5_000, 'the listener');
    await expectRefusal({ a: { ports: ['2222:22'] } }, /2222\/tcp is already in use on node/);
  } finally {
    server.stdin.end();
  }
});

test('a dry run creates no network with a driver', async () => {
  const project = {
    services: { a: { networks: ['lan'] } },
    networks: { lan: { driver: 'macvlan' } },
  };
  expect(await deploy('lan', project, '--dry-run')).toMatchObject({ code: 2 });
  expect(await daemon.mustDocker('network', 'ls')).not.toContain('lan_lan');
});
