// Bus credentials of tasks on a manager and a worker, behind the hosts' firewalls.

import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { run, SLEEP, until } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { inside } from '../support/network-hosts.ts';
import { projectRoot } from '../support/project-files.ts';
import { enterNetworkOf, join as joinSwarm, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;

const stack = `
services:
  tickets:
    image: ${SLEEP}
    user: "1000"
    stop_grace_period: 1s
    deploy:
      mode: global
      labels: {natswarm.client.allow: read}
`;

/** A plain NATS client that prints its identity. With "stay", it then waits until it is disconnected. */
const program = `
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
const { connect } = createRequire(${JSON.stringify(pathToFileURL(join(projectRoot, 'package.json')))})('nats');
const [dir, stay] = process.argv.slice(1);
const read = (name) => readFileSync(dir + '/' + name, 'utf8');
const { id, servers } = JSON.parse(read('client.json'));
const tls = { ca: read('ca.pem'), cert: read('cert.pem'), key: read('key.pem'), servername: 'swarm-manager' };
const bus = await connect({ servers, tls, inboxPrefix: '_INBOX_' + id, reconnect: false, timeout: 3000 });
const { result } = (await bus.request('natswarm.v1.client.' + id + '.client.self', '{}', { timeout: 3000 })).json();
console.log(result.Name, result.Allow.join());
if (stay) writeFileSync(dir + '/connected', '');
await (stay ? bus.closed() : bus.close());
`;
const node = [process.execPath, '--input-type=module', '-e', program];

beforeAll(async () => {
  hosts = await startHosts(2);
  [manager, worker] = hosts.all as [Host, Host];
  await hosts.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers([manager]);
  await joinSwarm(worker, manager, 'worker');
});
afterAll(async () => {
  await hosts?.down();
});

/** Reads the credentials as the container's user. Returns a directory with their copies. */
async function copyCredentials(host: Host, service: string): Promise<string> {
  const dir = join(hosts.dir, `${service}-${host.name}`);
  await mkdir(dir, { recursive: true });
  for (const name of ['ca.pem', 'cert.pem', 'key.pem', 'client.json']) {
    const text = await inside(host, service, 'sh', '-c', `cat $NATSWARM_CLIENT/${name}`);
    await writeFile(join(dir, name), `${text}\n`);
  }
  return dir;
}

/** Waits until the task's credentials work from the task's network namespace. */
async function untilAccepted(host: Host, service: string, allow: string): Promise<void> {
  const label = `label=com.docker.swarm.service.name=${service}`;
  const isRunning = async () =>
    (await host.engine.mustDocker('ps', '-q', '--filter', label)) !== '';
  await until(isRunning, 30_000, `${service} to run on ${host.name}`);
  const isAccepted = async (): Promise<boolean> => {
    const dir = await copyCredentials(host, service);
    const { stdout } = await run([...(await enterNetworkOf(host, service)), ...node, dir]);
    return stdout === `${service} ${allow}\n`;
  };
  await until(isAccepted, 30_000, `${service} on ${host.name} to reach the bus`);
}

test('tasks reach the bus as a non-root user, with and without an overlay network', async () => {
  await manager.daemon.dockerWith({ input: stack }, 'stack', 'deploy', '-c', '-', 'shop');
  const create =
    'service create --quiet --update-monitor 1s --no-resolve-image --mode global --name bare --user 7';
  await manager.mustDocker(...create.split(' '), '--label=natswarm.client.allow=logs', SLEEP);
  for (const host of hosts.all) {
    await untilAccepted(host, 'shop_tickets', 'read');
    await untilAccepted(host, 'bare', 'logs');
  }
  expect(await inside(worker, 'bare', 'id', '-u')).toBe('7');
  const mounts = await inside(worker, 'bare', 'cat', '/proc/mounts');
  expect(mounts).toMatch(/ \/run\/natswarm-client tmpfs ro,/);
});

test('running tasks keep access through a daemon restart and a CA rotation', async () => {
  const tasks = () => manager.mustDocker('service', 'ps', '--quiet', 'shop_tickets');
  const roots = (host: Host) => inside(host, 'shop_tickets', 'cat', '/run/natswarm-client/ca.pem');
  const [before, oldRoot] = [await tasks(), await roots(worker)];
  await worker.stopDaemon();
  await worker.startDaemon();
  await manager.mustDocker('swarm', 'ca', '--rotate', '--detach');
  const isRotated = async (host: Host) => !(await roots(host)).includes(oldRoot);
  for (const host of hosts.all) {
    await until(() => isRotated(host), 120_000, `the old root to leave ${host.name}`);
    await untilAccepted(host, 'shop_tickets', 'read');
  }
  expect(await tasks()).toBe(before);
}, 240_000);

test('access ends with the task, and its replacement has the new permissions', async () => {
  const dir = await copyCredentials(worker, 'shop_tickets');
  const connection = worker.net([...node, dir, 'stay']);
  await until(async () => existsSync(join(dir, 'connected')), 15_000, 'the connection');
  const input = stack.replace('allow: read', 'allow: services');
  const deploy = 'deploy --file - --resolve-image never shop';
  const { code, stdout, stderr } = await manager.daemon.natswarm({ input }, ...deploy.split(' '));
  expect([code, `${stdout}${stderr}`]).toEqual([0, expect.stringContaining('can run on a worker')]);
  expect(await connection).toMatchObject({ code: 0, stdout: 'shop_tickets read\n' });
  expect((await worker.net([...node, dir])).stderr).toContain('Authorization Violation');
  await untilAccepted(worker, 'shop_tickets', 'services');
});
