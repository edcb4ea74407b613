// A name server such as Pi-hole takes port 53 on all addresses of a node. It is also the host's resolver.

import { afterAll, test as always, beforeAll, describe, expect } from '@jest/globals';
import { hostPrograms, lookups, outageMs, startApp } from '../support/dns-client.ts';
import { SLEEP } from '../support/engine.ts';
import { install, newInstallation, on, untilOn } from '../support/parity/servers.ts';
import { create } from '../support/parity/work.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const pihole = `--name pihole ${hostPrograms} ${SLEEP} /usr/sbin/dnsmasq --keep-in-foreground --pid-file= --user=root --group=root \
  --conf-file=/dev/null --no-resolv --local=/#/ --host-record=pi.hole,192.0.2.1`;
const run = 'docker run --detach --restart always';
const hostPort = '--publish mode=host,published=53,target=53';
const repairLimitMs = 3_000;

let hosts: SshHosts;
let host: SshHost;

async function expectBothServers(): Promise<void> {
  await untilOn(host, lookups('app'));
  await untilOn(host, lookups('pi.hole'));
  const lookup = `dns.setServers(['${host.ip}']); dns.resolve4('pi.hole', console.log)`;
  const outside = await hosts.fabric.exec([process.execPath, '-e', lookup]);
  expect(outside.stdout).toContain('192.0.2.1');
}

beforeAll(async () => {
  hosts = await startSshHosts(1, true);
  host = hosts.host(1);
  await install(hosts, newInstallation);
  await on(host, 'iptables -A INPUT -p udp --dport 53 -j ACCEPT');
  await startApp(host);
});
afterAll(() => hosts?.down());

describe.each([
  ['docker run -p', `${run} -p 53:53 -p 53:53/udp`, 'docker rm --force'],
  [
    'host mode',
    `${create} --network net ${hostPort} ${hostPort},protocol=udp`,
    'docker service rm',
  ],
  ['the host’s network', `${run} --network host`, 'docker rm --force'],
])('by %s', (_, start, remove) => {
  afterAll(async () => {
    await on(host, `${remove} pihole`);
    await untilOn(host, '! docker ps | grep pihole');
  });

  test('it starts after natswarm', async () => {
    await on(host, `${start} ${pihole}`);
    await expectBothServers();
  });

  test('natswarm starts after it', async () => {
    await on(host, 'systemctl restart natswarm');
    await expectBothServers();
  });

  test('both return after a reboot', async () => {
    await host.reboot();
    await expectBothServers();
  });

  test.each(['nft flush ruleset', 'nft flush table ip natswarm', 'nft delete table ip natswarm'])(
    'open sockets resolve service names within 3 s of "%s"',
    async (flush) => {
      expect(await outageMs(host, flush)).toBeLessThan(repairLimitMs);
      await expectBothServers();
    },
  );
});

test('names resolve within 3 s of each flush of an INPUT chain that drops packets', async () => {
  const flush = 'iptables -P INPUT DROP; iptables -F INPUT; iptables -A INPUT -i lo -j ACCEPT';
  for (const _ of [1, 2]) expect(await outageMs(host, flush)).toBeLessThan(repairLimitMs);
  await on(host, 'iptables -P INPUT ACCEPT');
});

test('open sockets also recover on a kernel without conntrack zones', async () => {
  const withoutZones = `#!/bin/sh
    [ "$1" = -f ] || exec /usr/sbin/nft "$@"
    sed 's/ct original zone/unsupported/' | /usr/sbin/nft "$@"`;
  await host.write('/usr/local/sbin/nft', withoutZones, '755');
  await on(host, 'systemctl restart natswarm');
  await untilOn(host, '! nft list table ip natswarm | grep zone');
  const flush = 'nft flush table ip natswarm';
  expect(await outageMs(host, flush)).toBeLessThan(repairLimitMs);
  await on(host, `${run} -p 53:5353 -p 53:5353/udp ${pihole} --port=5353`);
  await expectBothServers();
  expect(await outageMs(host, flush)).toBeLessThan(repairLimitMs);
});
