// What a failed deploy and `natswarm doctor` report about an outage. Tasks run on the worker, unless a test says otherwise. The tests build on each other.

import { writeFile } from 'node:fs/promises';
import { join as path } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { type CommandResult, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { join, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = hosts.all as [Host, Host];
  await Promise.all([hosts.loadImage(), hosts.startDaemons()]);
  await swarmOfManagers([manager]);
  await join(worker, manager, 'worker');
});
afterAll(() => hosts?.down());

const natswarm = (...args: string[]): Promise<CommandResult> =>
  manager.daemon.natswarm({ timeoutMs: 120_000 }, ...args);

async function deploy(services: object, ...args: string[]): Promise<CommandResult> {
  const file = path(manager.dir, 'compose.yaml');
  await writeFile(file, JSON.stringify({ services }));
  return natswarm('deploy', '--resolve-image=never', '--file', file, ...args);
}

const service = (check: string, update: object = {}, startPeriod = '1s'): object => ({
  image: SLEEP,
  stop_grace_period: '0s',
  healthcheck: { test: check, interval: '1s', retries: 2, start_period: startPeriod },
  deploy: { placement: { constraints: ['node.role == worker'] }, update_config: update },
});
/** Its output is not a part of the spec. */
const failing = 'echo password $$((6 * 7)) refused; exit 1';

const failedChecks = async (host: Host): Promise<readonly string[]> =>
  (await host.doctor()).stdout.match(/^BAD.*\n.*/gm) ?? [];

test('a first release that never becomes healthy shows the check’s output, and offers no rollback', async () => {
  const { stderr } = await deploy({ web: service(failing, {}, '5m') }, '--timeout=15s', 'first');
  await manager.mustDocker('stack', 'rm', 'first');
  expect(stderr).toContain('first_web failed with exit code 1:\n  password 42 refused\n');
  expect(stderr).toMatch(/Down: first_web \(0\/1 running\)\nThere is no good release/);
});

test('a failed update ends with what is down, what is unchanged, and a command that restores it', async () => {
  const stack = (check: string): object => ({
    web: service(check),
    api: service(check, { order: 'start-first' }),
    admin: service(check, { order: 'start-first', failure_action: 'rollback' }),
    db: { ...service('true'), ports: ['8080:80'] },
  });
  expect(await deploy(stack('true'), 'shop')).toMatchObject({ code: 0 });
  const { stderr } = await deploy(stack(failing), 'shop');
  expect(stderr).toContain('shop_api failed with exit code 1:\n  password 42 refused\n');
  expect(stderr.trimEnd().split('\n').slice(-4)).toEqual([
    '  Down: shop_web (0/1 running)',
    expect.stringMatching(/previous version: shop_a\w+ \(1\/1 running\) and shop_a/),
    '  Running: shop_db (1/1 running)',
    expect.stringContaining('"natswarm release rollback shop"'),
  ]);
  for (const route of ['/tasks', '/services', '/natswarm/releases', '/natswarm/events'])
    expect(JSON.stringify((await manager.daemon.api('GET', route)).body)).not.toContain(
      'password 42',
    );
  expect(await natswarm('release', 'rollback', 'shop')).toMatchObject({ code: 0 });
}, 240_000);

test('a task’s ID selects no container outside the named slot', async () => {
  const id = await manager.mustDocker('service', 'ps', '--quiet', '--no-trunc', 'shop_db');
  const inspect = (slot: string, task: string) =>
    manager.daemon.api('GET', `/containers/${slot}/json?natswarm-task=${task}`);
  expect(await inspect('shop_db.1', id)).toMatchObject({ status: 200 });
  for (const task of [id, '', '../x'])
    expect(await inspect('shop_web.1', task)).toMatchObject({ status: 404 });
});

test('a fix stays if the deploy fails only for a service that was down before', async () => {
  const onManager = { deploy: { placement: { constraints: ['node.role == manager'] } } };
  const web = (check: string): object => ({ ...service(check), ...onManager });
  const api = service('true');
  expect(await deploy({ web: web('true'), old: web('true'), api }, 'blog')).toMatchObject({
    code: 0,
  });
  await manager.mustDocker('node', 'update', '--availability=drain', worker.name);
  const listed = (): Promise<string> =>
    manager.mustDocker('stack', 'services', '--format={{.Name}} {{.Replicas}}', 'blog');
  await until(async () => (await listed()).includes('blog_api 0/1'), 60_000, 'the drain');

  const flags = ['--rollback-on-failure', '--prune', '--timeout=30s'];
  const { code, stderr } = await deploy({ web: web('echo fixed'), api }, ...flags, 'blog');
  expect([code, ...stderr.trimEnd().split('\n').slice(-4)]).toEqual([
    1,
    expect.stringMatching(/changes were kept: .* blog_api/),
    'Current state of blog:',
    '  Down: blog_api (0/1 running)',
    '  Running: blog_web (1/1 running)',
  ]);
  expect(await listed()).not.toContain('blog_old');
  expect(await manager.mustDocker('service', 'inspect', 'blog_web')).toContain('echo fixed');
  expect((await natswarm('release', 'ls', 'blog')).stdout).toMatch(/2 \*.* failed +changes kept/);
  await manager.mustDocker('stack', 'rm', 'blog');
  await manager.mustDocker('node', 'update', '--availability=active', worker.name);
}, 240_000);

test('doctor advises only a removed node to leave', async () => {
  expect(await failedChecks(worker)).toEqual([]);
  expect(manager.daemon.log()).not.toContain('join_refused');
  await manager.mustDocker('node', 'rm', '--force', worker.name);
  expect(await failedChecks(worker)).toEqual([
    expect.stringContaining(
      `DOCKER_HOST=unix://${worker.daemon.socket} docker swarm leave --force`,
    ),
  ]);
  await worker.mustDocker('swarm', 'leave', '--force');
  await join(worker, manager, 'worker');
});

test('doctor reports a server that is switched off once', async () => {
  await manager.powerOff();
  expect(await failedChecks(worker)).toEqual([
    expect.stringMatching(`node ${manager.ip} +does not respond`),
  ]);
});
