// The tunnel's keys and MTU in an encrypted swarm with autolock, which the last release has created. The tests build on each other.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until, WEB_1 } from '../support/engine.ts';
import { HostVersions } from '../support/host-versions.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { createOn, untilState } from '../support/images.ts';
import { inside, on, setUplinkMtu } from '../support/network-hosts.ts';
import { join, said, swarmOfManagers } from '../support/swarm-hosts.ts';

let hosts: Hosts;
let versions: HostVersions;
let [manager, two, three] = [] as unknown as [Host, Host, Host];
let unlockKey: string;
let firstKeys: readonly string[];

const docker = (line: string): Promise<string> => manager.mustDocker(...line.split(' '));

const publicKeyOf = (host: Host): Promise<string> => on(host, 'wg show nsw0 public-key');
const publicKeys = (): Promise<readonly string[]> => Promise.all(hosts.all.map(publicKeyOf));
const keyFileOf = ({ daemon }: Host): string => `${daemon.stateDir}/wireguard.key`;

async function untilReaches(from: Host, to: Host): Promise<void> {
  const reaches = async (): Promise<boolean> => {
    const address = /inet ([\d.]+)/.exec(said(await to.exec(['ip', 'address', 'show', 'nsw0'])));
    const ping = ['busybox', 'ping', '-c1', '-W1', address?.[1] ?? ''];
    return address !== null && (await from.exec(ping)).code === 0;
  };
  await until(reaches, 30_000, `the tunnel from ${from.name} to ${to.name}`);
}

async function reboot(host: Host): Promise<void> {
  await host.powerOff();
  await host.boot();
  await host.startDaemon();
}

async function unlock(): Promise<void> {
  const result = await manager.daemon.dockerWith({ input: unlockKey }, 'swarm', 'unlock');
  expect(result).toMatchObject({ code: 0 });
}

beforeAll(async () => {
  hosts = await startHosts(3);
  [manager, two, three] = hosts.all as [Host, Host, Host];
  // 0.6.0 kept its keys outside the state directory.
  versions = new HostVersions('5ab45661', hosts.dir);
  await Promise.all([hosts.loadImage(), ...hosts.all.map((host) => versions.startReleased(host))]);
  await swarmOfManagers([manager], '--autolock');
  unlockKey = await docker('swarm unlock-key --quiet');
  for (const host of [two, three]) await join(host, manager, 'worker');
  const encrypts = async (): Promise<boolean> =>
    (await versions.releasedCli(manager, 'swarm', 'encrypt')).code === 0;
  await until(encrypts, 30_000, 'the swarm to be encrypted');
  firstKeys = await publicKeys();
});
afterAll(() => hosts?.down());

test('an upgrade from 0.6.0 adopts the keys, and encrypts that of the manager', async () => {
  for (const host of hosts.all) await versions.upgrade(host);
  await untilReaches(two, manager);
  await unlock();
  const isStored = async (host: Host): Promise<boolean> =>
    (await host.exec(['test', '-e', keyFileOf(host)])).code === 0;
  for (const host of hosts.all) await until(() => isStored(host), 30_000, 'the key file');
  const isConfirmed = async (): Promise<boolean> =>
    (await manager.daemon.natswarm({}, 'swarm', 'encrypt')).code === 0;
  await until(isConfirmed, 30_000, 'the workers to reconnect to the unlocked manager');
  expect(await publicKeys()).toEqual(firstKeys);
  const keyInClear = (host: Host): Promise<string> =>
    on(host, `grep -Po '"used":"\\K[^"]*' ${keyFileOf(host)} | wg pubkey 2>/dev/null || true`);
  expect(await Promise.all(hosts.all.map(keyInClear))).toEqual(['', ...firstKeys.slice(1)]);
});

test('rebooted nodes reach a peer whose daemon is stopped, a locked manager after its unlock', async () => {
  await three.stopDaemon();
  await Promise.all([reboot(manager), reboot(two)]);
  await unlock();
  for (const host of [manager, two]) await untilReaches(host, three);
  expect(await publicKeys()).toEqual(firstKeys);
  await three.startDaemon();
});

test('a node that joins again gets a new key', async () => {
  await two.mustDocker('swarm', 'leave');
  expect(await on(two, `ls ${two.daemon.stateDir}`)).not.toContain('wireguard.key');
  await join(two, manager, 'worker');
  await untilReaches(two, three);
  expect(firstKeys).not.toContain(await publicKeyOf(two));
});

test('doctor does not blame the firewall for the node that it was before', async () => {
  for (const host of [two, three])
    expect(said(await host.doctor())).not.toContain('no response to probes');
});

test('routes that another program has deleted are restored', async () => {
  await on(two, 'ip route flush dev nsw0');
  await untilReaches(two, three);
});

test('an MTU for jumbo frames is honoured less 80 bytes, and other networks keep theirs', async () => {
  const widen =
    'for port in $(ip -o link show type veth | grep -o " [^ ]*@" | tr -d @); do ip link set $port mtu 9000; done';
  expect(await hosts.outside(['sh', '-ec', widen])).toMatchObject({ code: 0 });
  await Promise.all(hosts.all.map((host) => setUplinkMtu(host, 9_000)));
  await docker('network create --driver=overlay --opt=com.docker.network.driver.mtu=8950 jumbo');
  await docker('network create --driver=overlay usual');
  await createOn(manager, manager, 'client', '--network=jumbo', '--network=usual', WEB_1);
  await createOn(manager, three, 'server', '--network=jumbo', WEB_1);
  for (const service of ['client', 'server']) await untilState(manager, service, /^Running/);
  const mtus = await inside(manager, 'client', 'sh', '-c', 'sort /sys/class/net/eth*/mtu');
  expect(mtus).toBe('1370\n8870');
  expect(await on(manager, 'cat /sys/class/net/nsw0/mtu')).toBe('8920');
  await inside(manager, 'client', 'ping', '-4', '-c1', '-W30', '-s8842', 'tasks.server');
  // the column FragCreates
  const fragments = "awk '/^Ip: [0-9]/ { print $20 }' /proc/net/snmp";
  expect([
    await on(manager, fragments),
    await inside(manager, 'client', 'sh', '-c', fragments),
  ]).toEqual(['0', '0']);
});

test('doctor says whether the node uses wireguard-go', async () => {
  const isOfKernel = (await on(two, 'ip link show type wireguard')).includes('nsw0');
  expect(said(await two.doctor())).toContain(
    isOfKernel ? 'uses the kernel’s WireGuard' : 'uses wireguard-go',
  );
});
