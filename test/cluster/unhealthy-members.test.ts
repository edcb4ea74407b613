// The health checks of all members of a replicated database fail, as they do without a quorum. Each test continues from the previous one.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SLEEP, until } from '../support/engine.ts';
import { type Hosts, startHosts } from '../support/hosts.ts';
import { containerOf, said, swarmOfManagers } from '../support/swarm-hosts.ts';

const members = ['db1', 'db2', 'db3'];
let hosts: Hosts;
let containers: readonly string[];

const must = (...args: string[]): Promise<string> => hosts.host(1).daemon.mustDocker(...args);
const memberContainers = (): Promise<readonly string[]> =>
  Promise.all(members.map((name) => containerOf(hosts.host(1), name)));

async function exec(service: string, script: string): Promise<string> {
  const host = hosts.host(1);
  return said(
    await host.engine.docker('exec', await containerOf(host, service), 'sh', '-c', script),
  );
}
const reaches = async (client: string, name: string): Promise<boolean> =>
  (await exec(client, `busybox timeout 2 wget -qO- ${name}`)) === 'served';
const inMembers = (script: string): Promise<readonly string[]> =>
  Promise.all(members.map((name) => exec(name, script)));

const untilReplicas = (count: string): Promise<void> =>
  until(
    async () =>
      (await must('service', 'ls', '-f', 'name=db', '--format={{.Replicas}}')) ===
      members.map(() => count).join('\n'),
    30_000,
    `${count} replicas of each member`,
  );

beforeAll(async () => {
  hosts = await startHosts(1);
  await hosts.loadImage();
  await hosts.startDaemons();
  await swarmOfManagers(hosts.all);
  await must('network', 'create', '--driver=overlay', 'back');
  const create = 'service create --quiet --no-resolve-image --network=back --stop-grace-period=0s';
  const asMember = [
    '--label=natswarm.quorum=db',
    '--update-monitor=1s',
    '--health-cmd=[ ! -e /tmp/sick ]',
    '--health-interval=1s',
    '--health-retries=2',
  ];
  const server = 'mkdir /w; echo served >/w/index.html; busybox httpd -f -h /w';
  // each command returns after its task's monitor period
  await Promise.all([
    must(...create.split(' '), '--name=app', SLEEP),
    ...members.map((name) =>
      must(...create.split(' '), `--name=${name}`, ...asMember, SLEEP, 'sh', '-c', server),
    ),
  ]);
  containers = await memberContainers();
});
afterAll(() => hosts?.down());

test('they keep running and get no clients, but reach each other by name', async () => {
  expect(await reaches('app', 'db2')).toBe(true);
  await inMembers('touch /tmp/sick');
  await untilReplicas('0/1');
  await until(async () => !(await reaches('app', 'db2')), 10_000, 'the refusal of clients');
  expect([await reaches('db1', 'db2'), await reaches('db1', 'tasks.db3')]).toEqual([true, true]);
  expect(await must('service', 'ps', '--no-trunc', 'db1')).toMatch(/Running.*health check fails/);
  expect(await memberContainers()).toEqual(containers);
});

test('they outlast a restart of the daemon, and serve again when their checks pass', async () => {
  await hosts.host(1).killDaemon();
  await hosts.host(1).startDaemon();
  await until(() => reaches('db1', 'db2'), 30_000, 'DNS');
  expect(await reaches('app', 'db2')).toBe(false);
  await inMembers('rm /tmp/sick');
  await untilReplicas('1/1');
  await until(() => reaches('app', 'db2'), 10_000, 'clients');
  expect(await memberContainers()).toEqual(containers);
});

test('an update replaces one of them while all are unhealthy', async () => {
  await inMembers('touch /tmp/sick');
  await untilReplicas('0/1');
  await must('service', 'update', '--quiet', '--force', 'db1');
  const [first, ...others] = await memberContainers();
  expect([first === containers[0], others]).toEqual([false, containers.slice(1)]);
});
