// Published ports beside the programs that listen on a host.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { fetchFrom, untilPage } from '../support/network-hosts.ts';
import { join, said } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let manager: Host;
let worker: Host;
let late: Host;

const create = async (name: string, ...more: readonly string[]): Promise<string> => {
  const args = `service create --quiet --no-resolve-image --update-monitor=1s --constraint node.role==manager --name ${name}`;
  const result = await manager.docker(...args.split(' '), ...more, WEB_1);
  return result.code === 0 ? 'created' : said(result);
};

/** Starts a web server on the host. Returns the function that stops it. */
async function listen(host: Host, at: string): Promise<() => Promise<unknown>> {
  const pid = `${host.dir}/httpd-${at}.pid`;
  const start = `echo host > index.html; busybox httpd -f -p ${at} >/dev/null 2>&1 & echo $! > ${pid}`;
  await host.exec(['sh', '-c', `cd ${host.dir}; ${start}`]);
  await host.allow(Number(at.split(':').at(-1)));
  const listens = async (): Promise<boolean> =>
    (await host.exec(['ss', '-Hltn'])).stdout.includes(`:${at.split(':').at(-1)} `);
  await until(listens, 5_000, `a listener at ${at}`);
  return () => host.exec(['sh', '-c', `kill $(cat ${pid})`]);
}

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, worker, late] = hosts.all as [Host, Host, Host];
  await hosts.loadImage();
  await hosts.startDaemons();
  await manager.mustDocker('swarm', 'init', '--advertise-addr', manager.ip);
  await join(worker, manager, 'worker');
});
afterAll(() => hosts?.down());

test('a port on which a host listens is refused with the node and the program', async () => {
  await listen(worker, '22');
  const refusal = `port 22/tcp is already in use on node ${worker.name} (busybox)`;
  expect(await create('git', '--publish=22:80')).toContain(refusal);
  expect(await create('git', '--publish=2222:80', '--publish=22:80/udp')).toBe('created');
  expect(said(await manager.docker('service', 'update', '--publish-add=22:81', 'git'))).toContain(
    refusal,
  );
  expect(await fetchFrom(hosts, worker, 22)).toBe('host\n');
});

test('so is the proxy, and nothing of it is created', async () => {
  const stop = await listen(manager, '443');
  const { code, stderr } = await manager.daemon.natswarm(
    {},
    'proxy',
    'enable',
    '--email',
    'ops@shop.test',
  );
  expect([code, stderr]).toEqual([
    1,
    expect.stringContaining(`443/tcp is already in use on node ${manager.name}`),
  ]);
  expect(await manager.mustDocker('network', 'ls')).not.toContain('natswarm-proxy');
  await stop();
});

test.each(['2377:80', '7946:80', '7947:80', '7948:80', '4789:80/udp', '7946:80/udp'])(
  'the swarm’s own port %s is refused',
  async (port) => {
    const label = '--label=natswarm.publish.take-over=true';
    expect(await create('own', label, `--publish=${port}`)).toContain('is reserved');
  },
);

test('a listener on one address leaves the others free', async () => {
  await listen(worker, '127.0.0.1:5300');
  expect(await create('local', '--publish=5300:80')).toContain('already in use');
  expect(
    await create('local', '--publish=5300:80', `--label=natswarm.publish.bind=${worker.ip}`),
  ).toBe('created');
  await untilPage(hosts, worker, 5300, /natswarm-web/);
  expect((await worker.exec(['curl', '-s', 'http://127.0.0.1:5300/'])).stdout).toBe('host\n');
  const widened = await manager.docker(
    'service',
    'update',
    '--label-rm=natswarm.publish.bind',
    'local',
  );
  expect(said(widened)).toContain('already in use');
});

test('an assigned port is not one on which a host listens', async () => {
  await listen(worker, '30000');
  expect(await create('any', '--publish=80')).toBe('created');
  await untilPage(hosts, worker, 30_001, /natswarm-web/);
});

test('a label takes a port over', async () => {
  await listen(worker, '8000');
  expect(await create('over', '--publish=8000:80', '--label=natswarm.publish.take-over=true')).toBe(
    'created',
  );
  await untilPage(hosts, worker, 8000, /natswarm-web/);
});

test('a service moves its own port from host mode to the mesh', async () => {
  expect(await create('moved', '--publish=mode=host,published=8100,target=80')).toBe('created');
  const change = '--publish-rm=mode=host,published=8100,target=80 --publish-add=8100:80';
  await manager.mustDocker('service', 'update', '--quiet', ...change.split(' '), 'moved');
  for (const host of [manager, worker]) await untilPage(hosts, host, 8100, /natswarm-web/);
});

test('a node that joins later keeps its listener, is reported, and publishes the port when it is free', async () => {
  const stop = await listen(late, '2222');
  await join(late, manager, 'worker');
  await untilPage(hosts, late, 8100, /natswarm-web/);
  expect(await fetchFrom(hosts, late, 2222)).toBe('host\n');
  const isReported = async (): Promise<boolean> =>
    said(await manager.doctor()).includes(`port 2222/tcp of ${late.name}`);
  await until(isReported, 25_000, 'doctor to name the node');
  await stop();
  await untilPage(hosts, late, 2222, /natswarm-web/);
});

test.each([
  ['a reboot', []],
  ['an upgrade from a version without the check', ['ports.json']],
])(
  'a published port stays after %s, although a program has begun to listen',
  async (_, lacking) => {
    await worker.powerOff();
    await worker.boot();
    for (const name of lacking) await worker.exec(['rm', `${worker.daemon.stateDir}/${name}`]);
    await listen(worker, '2222');
    await worker.startDaemon();
    await untilPage(hosts, worker, 2222, /natswarm-web/);
    await manager.mustDocker('service', 'update', '--quiet', '--force', 'git');
    await untilPage(hosts, worker, 2222, /natswarm-web/);
  },
);
