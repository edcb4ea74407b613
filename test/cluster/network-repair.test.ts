// A node starts no programs while nothing changes, and still repairs what other programs remove.

import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { BASH, signal, until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { untilPage } from '../support/network-hosts.ts';
import { join as joinSwarm, swarmOfManagers } from '../support/swarm-hosts.ts';
import { defaultStore } from '../support/tier.ts';

let hosts: Hosts;
let worker: Host;
let legacy: Host;
let calls: string;

/** Far below the minute of the periodic check. The exact intervals are in test/unit/netplane/checks.test.ts. */
const promptMs = 15_000;

async function sh(host: Host, script: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec([...BASH, script]);
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return stdout;
}

/** Makes the daemon record each start of these programs. */
function recordCalls({ dir, daemon }: Host): void {
  const bin = join(dir, 'bin');
  const path = `${process.env['PATH']}:/usr/sbin:/sbin`;
  calls = join(dir, 'calls');
  mkdirSync(bin);
  for (const name of [
    'ip',
    'bridge',
    'nft',
    'iptables',
    'ip6tables',
    'conntrack',
    'ss',
    'wg',
    'ctr',
  ]) {
    const script = `#!/bin/sh\necho ${name} "$@" >>${calls}\nPATH='${path}' exec ${name} "$@"\n`;
    writeFileSync(join(bin, name), script, { mode: 0o755 });
  }
  daemon.env = { PATH: `${bin}:${path}` };
}
const started = (): readonly string[] => readFileSync(calls, 'utf8').split('\n');

async function startedDuring(ms: number): Promise<readonly string[]> {
  const before = started().length - 1;
  await sleep(ms);
  return started().slice(before, -1);
}

/** Waits for 4.5 s without a start. Earlier silence does not count, because a check may have just become due. */
function untilIdle(): Promise<void> {
  const began = Date.now();
  const isIdle = (): boolean => Date.now() - Math.max(began, statSync(calls).mtimeMs) >= 4_500;
  return until(isIdle, 20_000, 'the checks to end');
}

/** Whether a process runs, and is a monitor. */
function isMonitor(pid: number): boolean {
  try {
    return /^(ip|nft)\0.*monitor\0/.test(readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
  } catch {
    return false;
  }
}

/** Breaks something, and returns the time until the command's output is as before. */
async function repairMs(host: Host, damage: string, probe: string): Promise<number> {
  const observe = async (): Promise<string> => (await host.exec([...BASH, probe])).stdout;
  const before = await observe();
  expect(before).not.toBe('');
  await sh(host, damage);
  const began = performance.now();
  await until(async () => (await observe()) === before, promptMs, `the repair of ${damage}`);
  return performance.now() - began;
}

const allRules =
  "{ nft list tables | grep natswarm; iptables -S; iptables -t nat -S; ip6tables -S; ip6tables -t nat -S; } | grep -E 'natswarm|DOCKER|ns-.* 53' | sort";

beforeAll(async () => {
  hosts = await startHosts(2, { hasFirewall: false });
  [legacy, worker] = hosts.all as [Host, Host];
  await legacy.engine.terminate();
  await sh(legacy, 'nft flush ruleset; mount --bind /usr/sbin/xtables-{legacy,nft}-multi');
  await legacy.engine.start();
  await hosts.loadImage();
  recordCalls(worker);
  await hosts.startDaemons();
  await swarmOfManagers([legacy]);
  await joinSwarm(worker, legacy, 'worker');
  await legacy.mustDocker('network', 'create', '--driver', 'overlay', 'back');
  const create = 'service create --quiet --no-resolve-image --mode global --name web';
  await legacy.mustDocker(...create.split(' '), '--network=back', '--publish=8080:80', WEB_1);
});
afterAll(async () => {
  await hosts?.down();
});

test('an idle node with an overlay network starts no programs', async () => {
  // the first measurement of the disks asks containerd for its directory, which is then kept for ten minutes
  if (defaultStore === 'containerd')
    await until(
      () => started().some((line) => line.startsWith('ctr ')),
      30_000,
      'the disks to be measured',
    );
  await untilIdle();
  // grows with every child that ends, whatever its name
  const childFaults = (): string | undefined =>
    readFileSync(`/proc/${worker.pid('daemon')}/stat`, 'utf8')
      .replace(/.*\) /, '')
      .split(' ')[8];
  const before = childFaults();
  // includes a description of the node
  expect(await startedDuring(22_000)).toEqual([]);
  expect(childFaults()).toBe(before);
});

test('a flushed ruleset is repaired within 3 s', async () => {
  await untilIdle();
  expect(await repairMs(worker, 'nft flush ruleset', allRules)).toBeLessThan(3_000);
  await untilPage(hosts, worker, 8080, /natswarm-web/);
});

const bridge = '$(ls /sys/class/net | grep -m1 ^ns-)';
test.each([
  ['a table', 'nft delete table ip natswarm', 'nft list tables | sort'],
  ['another table', 'nft delete table bridge natswarm', 'nft list tables | sort'],
  ['a table’s rules', 'nft flush table ip natswarm', 'nft list chain ip natswarm incoming'],
  [
    'the state “up” of devices',
    `ip link set $(ls /sys/class/net | grep -m1 ^nsx) down; ip link set ${bridge} down`,
    'cat /sys/class/net/ns*/flags; ip -4 route show table all | sort',
  ],
  ['a firewall rule', 'iptables -F DOCKER-USER', allRules],
  ['the engine’s chains', 'iptables -F; iptables -t nat -F', allRules],
  ['a device', 'ip link del $(ls /sys/class/net | grep -m1 ^nsx)', 'ls /sys/class/net'],
  [
    'a route',
    `ip route flush table all dev ${bridge} type unicast`,
    'ip -4 route show table all | sort',
  ],
  [
    'the hairpin mode of containers',
    'for port in /sys/class/net/ns-*/brif/veth*; do echo 0 >$port/hairpin_mode; done',
    'cat /sys/class/net/ns-*/brif/veth*/hairpin_mode',
  ],
  ['a routing rule', 'ip rule del priority 1000', 'ip rule'],
  [
    'a kernel setting',
    `echo 1 >/proc/sys/net/ipv4/conf/${bridge}/rp_filter`,
    'cat /proc/sys/net/ipv4/conf/ns-*/rp_filter',
  ],
])('the loss of %s is repaired, and the checks end again', async (_, damage, probe) => {
  await untilIdle();
  expect(await repairMs(worker, damage, probe)).toBeLessThan(promptMs);
});

test('a container that starts and ends causes no check', async () => {
  // the first one changes the state of the engine's bridge
  await worker.engine.mustDocker('run', '--detach', WEB_1);
  await untilIdle();
  const before = started().length - 1;
  await worker.engine.mustDocker('run', '--rm', WEB_1, 'true');
  await untilIdle();
  expect(started().slice(before, -1)).toEqual([]);
});

test('a firewall that begins to drop packets gets natswarm’s rules', async () => {
  await untilIdle();
  await sh(
    worker,
    'nft add table inet own; nft add chain inet own in "{ type filter hook forward priority 0; }"',
  );
  await untilIdle();
  await sh(worker, 'nft chain inet own in "{ policy drop; }"');
  const began = performance.now();
  const hasRules = async (): Promise<boolean> =>
    (await sh(worker, 'nft list table inet own')).includes('natswarm');
  await until(hasRules, promptMs, 'the rules');
  expect(performance.now() - began).toBeLessThan(promptMs);
  await sh(worker, 'nft delete table inet own');
});

test('the monitors have survived all of that', () => {
  expect(readFileSync(worker.daemon.logFile, 'utf8')).not.toContain('"of":"monitor"');
});

test('changes of iptables-legacy, which has no events, are repaired', async () => {
  expect(await sh(legacy, 'iptables --version')).toContain('legacy');
  expect(await repairMs(legacy, 'iptables -F; iptables -t nat -F', allRules)).toBeLessThan(
    promptMs,
  );
});

test('monitors end with a killed daemon', async () => {
  const monitors = worker.processes().filter(isMonitor);
  expect(monitors).toHaveLength(3);
  await worker.killDaemon();
  await until(() => !monitors.some(isMonitor), 1_000, 'the monitors to end');
  await worker.startDaemon();
});

test('a flushed ruleset is repaired after a monitor has died', async () => {
  await untilIdle();
  const monitors = worker.processes().filter(isMonitor);
  expect(monitors).toHaveLength(3);
  // when one monitor dies, the daemon ends the others, and may do so first
  for (const pid of monitors) signal(pid, 'SIGKILL');
  expect(await repairMs(worker, 'nft flush ruleset', allRules)).toBeLessThan(promptMs);
});
