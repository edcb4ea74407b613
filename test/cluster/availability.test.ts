// What clients see while daemons stop and hosts lose power.

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { askSteadily } from '../support/clients.ts';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { fetchFrom, inside, untilPage } from '../support/network-hosts.ts';
import { page } from '../support/page.ts';
import { containerOf, join, untilManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;
let others: readonly [Host, Host];

const statusOf = (host: Host, via = manager): Promise<string> =>
  via.mustDocker('node', 'inspect', '--format={{.Status.State}}', host.name);
const untilStatus = (host: Host, status: string, via = manager): Promise<void> =>
  until(async () => (await statusOf(host, via).catch(String)) === status, 15_000, status);

const create = (name: string, host: Host, ...more: readonly string[]): Promise<string> =>
  manager.mustDocker(
    ...`service create --quiet --no-resolve-image --network back --name ${name}`.split(' '),
    `--constraint=node.hostname==${host.name}`,
    ...more,
    WEB_1,
  );

/** The number of tasks that a container on the manager finds. */
async function found(name: string): Promise<number> {
  const lookup = `nslookup -type=a ${name} | grep -c '^Address: 10\\.[0-9.]*$' || true`;
  return Number(await inside(manager, 'client', 'sh', '-c', lookup));
}

/** `web` has a task on each node. All tasks of `db` are on the worker, so they never leave DNS. */
async function untilWebTasks(count: number, usualMs: number): Promise<void> {
  await until(async () => (await found('tasks.web')) === count, usualMs, `${count} tasks in DNS`);
  expect(await found('tasks.db')).toBe(2);
}

async function revive(host: Host): Promise<void> {
  await host.boot();
  await host.startDaemon();
  await untilStatus(host, 'ready');
}

beforeAll(async () => {
  hosts = await startHosts(4);
  [manager, worker, ...others] = hosts.all as [Host, Host, Host, Host];
  await hosts.connectMachine(`nst${randomBytes(4).toString('hex')}`);
  await hosts.loadImage();
  await hosts.startDaemons();
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  await join(worker, manager, 'worker');
  await manager.mustDocker('network', 'create', '--driver', 'overlay', 'back');
  const web = `service create --quiet --no-resolve-image --mode global --network back --name web ${WEB_1}`;
  const both = `service create --quiet --no-resolve-image --mode global -p 8082:80 --name both ${WEB_1}`;
  await Promise.all([
    create('client', manager),
    manager.mustDocker(...web.split(' ')),
    manager.mustDocker(...both.split(' ')),
    create('db', worker, '--publish=8080:80', '--replicas=2', '--hostname=db-{{.Task.Slot}}'),
  ]);
  await untilPage(hosts, manager, 8080, /natswarm-web/);
});
afterAll(() => hosts?.down());

test('the hostname of a task resolves on another node, also after the task is replaced', async () => {
  const hostnames = async (): Promise<readonly (string | undefined)[]> => {
    const pages = ['db-1', 'DB-2.back'].map((to) =>
      inside(manager, 'client', ...page(`http://${to}/`)),
    );
    return (await Promise.all(pages)).map((text) => /db-\d/.exec(text)?.[0]);
  };
  expect(await hostnames()).toEqual(['db-1', 'db-2']);
  await manager.mustDocker('service', 'update', '--quiet', '--force', 'db');
  expect(await hostnames()).toEqual(['db-1', 'db-2']);
  expect([await found('db-2'), await found('db-3')]).toEqual([1, 0]);
});

test('no request fails while a worker’s daemon is stopped for 12 s', async () => {
  const stop = askSteadily(
    [manager, worker].flatMap(({ ip }) => [`http://${ip}:8080/`, `http://${ip}:8082/`]),
    20,
  );
  await worker.stopDaemon();
  await Promise.all([untilStatus(worker, 'down'), sleep(12_000)]);
  expect([await found('tasks.db'), await found('tasks.web')]).toEqual([2, 2]);
  await worker.startDaemon();
  await untilStatus(worker, 'ready');
  const { count, failures } = await stop();
  expect(failures).toEqual([]);
  expect(count).toBeGreaterThan(100);
});

test('a task’s DNS query waits for its daemon to restart', async () => {
  await worker.stopDaemon();
  const query = 'nslookup -type=a -timeout=60 -retry=60 client 2>&1';
  const answer = inside(worker, 'db', 'sh', '-c', query);
  await untilStatus(worker, 'down');
  await worker.startDaemon();
  expect(await answer).toMatch(/Name:\s+client/);
  await untilStatus(worker, 'ready');
});

test('tasks get clients again after a short network outage during the stop grace', async () => {
  await worker.stopDaemon();
  await hosts.cut(worker);
  await untilWebTasks(1, 5_000);
  await hosts.heal();
  await untilWebTasks(2, 30_000);
  await untilPage(hosts, manager, 8080, /natswarm-web/);
  await worker.startDaemon();
  await untilStatus(worker, 'ready');
});

test('a container that ends during the stop grace gets no more clients', async () => {
  const spread = `service create --quiet --no-resolve-image --mode global -p 8081:80 --name all ${WEB_1}`;
  await manager.mustDocker(...spread.split(' '));
  await worker.stopDaemon();
  await untilStatus(worker, 'down');
  await untilPage(hosts, manager, 8080, /natswarm-web/);
  await untilWebTasks(2, 5_000);
  await worker.engine.mustDocker('kill', await containerOf(worker, 'all'));
  await untilWebTasks(1, 8_000);
  const heldTasks = 'service ps db --filter desired-state=running --format {{.Node}}';
  expect(await manager.mustDocker(...heldTasks.split(' '))).toContain(worker.name);
  for (let i = 0; i < 10; i++) expect(await fetchFrom(hosts, manager, 8081)).toContain('web');
  await worker.startDaemon();
  await untilStatus(worker, 'ready');
  await manager.mustDocker('service', 'rm', 'all');
});

test('a host that loses power during the stop grace keeps its tasks, and only the clients that no other replica can serve', async () => {
  await worker.stopDaemon();
  await untilStatus(worker, 'down');
  await untilWebTasks(2, 5_000);
  await worker.powerOff();
  await untilWebTasks(1, 5_000);
  const wanted = 'service ps db --filter desired-state=running --format {{.Node}}';
  expect(await manager.mustDocker(...wanted.split(' '))).toBe(`${worker.name}\n${worker.name}`);
  await revive(worker);
  await untilPage(hosts, manager, 8080, /natswarm-web/);
});

// The exact deadline is in sim/deadlines. Here it is far below the 49 s of an outage of all servers.
test('a worker that loses power after a manager has stopped cleanly is not taken for one that searches', async () => {
  for (const host of others) await join(host, manager, 'manager');
  const managers = [manager, ...others];
  for (const isLeader of [true, false]) {
    const leader = await untilManagers(managers);
    const stopped = managers.findLast((host) => (host === leader) === isLeader) as Host;
    const via = managers.find((host) => host !== stopped) as Host;
    await untilStatus(worker, 'ready');
    await Promise.all([stopped.stopDaemon(), sleep(300).then(() => worker.powerOff())]);
    const began = performance.now();
    await untilStatus(worker, 'down', via);
    expect(performance.now() - began).toBeLessThan(30_000);
    await stopped.startDaemon();
    await revive(worker);
  }
});
