// The Debian package and the container image, each on a host of its own that has nothing of this checkout.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { copyDebian, DebianHost, must } from '../support/debian-host.ts';
import { SLEEP, until } from '../support/engine.ts';
import { type Hosts, startHosts } from '../support/hosts.ts';

let dir = '';
let hosts: Hosts;
/** One has the package, in a small Debian; the other runs the image. */
let packaged: DebianHost;
let contained: DebianHost;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'natswarm-package-'));
  // without packing, which would take most of the time
  const quickly = { BUILD: 'no', DPKG_DEB_COMPRESSOR_TYPE: 'none' };
  const build = (VERSION: string) => must(['deploy/deb', dir], { ...quickly, VERSION });
  const [old, newer] = [await build('1.0'), await build('1.1')];
  for (const folder of ['debian', 'image']) await copyDebian(join(dir, folder));
  const image = { DEB: old, ROOT: join(dir, 'image') };
  await must(['deploy/image', '--tar', join(dir, 'image.tar')], image);
  await must(['mv', old, join(dir, 'debian/old.deb')]);
  await must(['mv', newer, join(dir, 'debian/new.deb')]);
  hosts = await startHosts(2);
  packaged = new DebianHost(hosts.host(1), join(dir, 'debian'), '/usr/lib/natswarm/node');
  contained = new DebianHost(hosts.host(2));
  await hosts.loadImage();
  await packaged.mount();
  await contained.mount();
});

afterAll(async () => {
  await hosts?.down();
  if (dir !== '') await rm(dir, { recursive: true, force: true });
});

test('the package starts nothing by itself, and gives a swarm', async () => {
  const said = await packaged.in('dpkg', '--install', '/old.deb');
  expect(said).toContain('nothing was started');
  expect(await packaged.in('dpkg-deb', '--field', '/old.deb', 'Depends')).toContain(
    'wireguard-tools',
  );
  expect(await packaged.in('ls', '/usr/lib/natswarm/page')).toContain('page.js');
  expect(await packaged.in('/usr/lib/natswarm/node', '--version')).toMatch(/^v26\./);
  await packaged.in('systemd-analyze', 'verify', 'natswarm.service', 'natswarm.socket');
  await packaged.start();
  const { stdout } = await packaged.host.exec([
    'chroot',
    join(dir, 'debian'),
    'natswarm',
    'doctor',
  ]);
  expect(stdout).toMatch(/^ok +restic /m);
  await packaged.docker('swarm', 'init', '--advertise-addr', packaged.host.ip);
  const service = ['service', 'create', '--detach=false', '--quiet', '--no-resolve-image'];
  await packaged.docker(
    ...service,
    '--update-monitor=1s',
    '--name',
    'sleep',
    '--replicas',
    '2',
    SLEEP,
  );
});

test("the daemon's programs find the package's restic before the system's", async () => {
  await packaged.in('ln', '-s', 'true', '/usr/bin/restic');
  const path = 'grep -z ^PATH= /proc/$(pidof nats-server)/environ';
  const found = await packaged.in('sh', '-c', `export $(${path}); command -v restic`);
  expect(found).toBe('/usr/lib/natswarm/restic');
});

test('a host that runs the image joins it, and gets tasks', async () => {
  const { engine, stateDir } = contained.host;
  await engine.mustDocker('load', '--quiet', '--input', join(dir, 'image.tar'));
  const flags =
    'run --detach --name natswarm --stop-timeout 20 --privileged --network host --pid host';
  const folders = ['/run:/run:rslave', `${stateDir}/natswarm:/var/lib/natswarm`];
  const volumes = folders.flatMap((folder) => ['--volume', folder]);
  await engine.mustDocker(...flags.split(' '), ...volumes, 'natswarm');
  await contained.untilReachable();
  await engine.mustDocker('exec', 'natswarm', '/usr/lib/natswarm/restic', 'version');
  const token = await packaged.docker('swarm', 'join-token', '--quiet', 'worker');
  await contained.docker('swarm', 'join', '--token', token, `${packaged.host.ip}:2377`);
  await packaged.docker('service', 'scale', '--detach=false', 'sleep=4');
  const tasks = ['service', 'ps', '--format', '{{.Node}} {{.CurrentState}}', 'sleep'];
  expect(await packaged.docker(...tasks)).toContain(`${contained.host.name} Running`);
});

test('an upgrade and a removal of the package leave containers alone', async () => {
  const containers = async () => {
    const ids = await packaged.host.engine.mustDocker('ps', '--quiet');
    const format = '{{.Id}} {{.State.StartedAt}} {{.State.Running}}';
    return packaged.host.engine.mustDocker('inspect', '--format', format, ...ids.split('\n'));
  };
  const before = await containers();
  await packaged.in('dpkg', '--install', '/new.deb');
  await packaged.stop();
  await packaged.start();
  const nodes = () => packaged.docker('node', 'ls', '--format', '{{.Status}}');
  const areReady = async () => (await nodes()) === 'Ready\nReady';
  await until(areReady, 10_000, 'both nodes after the upgrade');
  await packaged.stop();
  expect(await packaged.in('dpkg', '--remove', 'natswarm')).toContain('its\ncontainers run on');
  await packaged.in(
    'test',
    '-e',
    '/var/lib/natswarm/node.json',
    '-a',
    '-e',
    '/etc/default/natswarm',
  );
  await packaged.in('dpkg', '--purge', 'natswarm');
  await packaged.in(
    'test',
    '!',
    '-e',
    '/var/lib/natswarm',
    '-a',
    '!',
    '-e',
    '/etc/default/natswarm',
  );
  expect(await containers()).toBe(before);
});
