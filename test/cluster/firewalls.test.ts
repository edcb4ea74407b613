// Engines without iptables, on hosts whose own firewalls drop what nobody has let pass.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { on, untilAnswered, untilPage } from '../support/network-hosts.ts';
import { programs } from '../support/page-examples.ts';
import { swarmOfManagers } from '../support/swarm-hosts.ts';

const create = 'service create --quiet --no-resolve-image --mode global --name web';

let hosts: Hosts;

/** The documented ports are open, as for Docker Swarm. Some providers' images have such an output rule. */
const administrators = `table inet filter {
  chain input {
    type filter hook input priority 0; policy drop;
    iif lo accept
    ct state established,related accept
    tcp dport { 2377, 7946, 7947, 7948 } accept
    udp dport { 4789, 7946 } accept
  }
  chain forward { type filter hook forward priority 0; policy drop; }
  chain output {
    type filter hook output priority 0; policy accept;
    ip daddr 169.254.0.0/16 drop
  }
}`;

/** What an engine with the nftables backend has for a bridge. */
const engines = (bridge: string): string => `table ip docker-bridges {
  chain filter-forward-in__${bridge} {
    ct state established,related counter accept
    iifname "${bridge}" counter accept comment "ICC"
    counter drop comment "UNPUBLISHED PORT DROP"
  }
  chain filter-FORWARD {
    type filter hook forward priority filter; policy accept;
    oifname "${bridge}" jump filter-forward-in__${bridge}
  }
}`;

const nft = async (host: Host, input: string): Promise<void> =>
  expect(await host.exec(['nft', '-f', '-'], { input })).toMatchObject({ code: 0, stderr: '' });

beforeAll(async () => {
  hosts = await startHosts(2, {
    hasFirewall: false,
    engineArgs: ['--iptables=false', '--ip6tables=false'],
  });
  await hosts.loadImage();
  for (const host of hosts.all) await nft(host, administrators);
  await hosts.startDaemons();
  await swarmOfManagers(hosts.all);
});
afterAll(async () => {
  await hosts?.down();
});

test('names are found, and tasks reach each other through the tunnel', async () => {
  const [one] = hosts.all as [Host];
  await one.mustDocker('network', 'create', '--driver', 'overlay', '--opt=encrypted', 'back');
  const where = ['--network', 'back', '--publish', '8080:80'];
  await one.mustDocker(...create.split(' '), ...where, WEB_1);
  for (const host of hosts.all) {
    await untilAnswered(host, 'web', 'http://web/', 2);
    await untilAnswered(host, 'web', `http://${host.ip}:8080/`, 2);
  }
});

test('a forward chain that admits one client keeps the others out, until doctor’s rule is added', async () => {
  const admin = hosts.gateway.replace(/\d+$/, '201');
  await hosts.outside(['ip', 'address', 'add', `${admin}/24`, 'dev', 'fab0']);
  for (const host of hosts.all) {
    const request = ['curl', '-s', '--max-time', '2', `http://${host.ip}:8080/`];
    await nft(host, `add rule inet filter forward ip saddr ${admin} accept`);
    const pages = new Set<string>();
    const isServedByBoth = async (): Promise<boolean> => {
      const { code, stdout } = await hosts.outside([...request, '--interface', admin]);
      return code === 0 && pages.add(stdout).size === 2;
    };
    await until(isServedByBoth, 10_000, 'the tasks of both nodes');
    expect(await hosts.outside(request)).toMatchObject({ code: 28 });
    const { code, stdout } = await host.doctor();
    expect(code).toBe(1);
    expect(stdout).toMatch(/^BAD +published ports +nft inet filter forward/m);
    await on(host, /run: (nft .*?')\./.exec(stdout)?.[1] ?? 'false');
    await untilPage(hosts, host, 8080, /natswarm-web/);
    expect((await host.doctor()).stdout).not.toMatch(/^\w+ +published ports/m);
  }
});

test('host-mode ports answer, and published ports pass an engine’s nftables chains', async () => {
  const [one, two] = hosts.all as [Host, Host];
  // those of a container's own are the engine's proxy's, which runs on the host
  const own = ['--network', 'back', '--publish', 'mode=host,published=8081,target=80'];
  await one.mustDocker(
    ...create.replace('web', 'own').split(' '),
    '--update-monitor=1s',
    ...own,
    WEB_1,
  );
  for (const host of hosts.all) {
    await host.exec(['nft', 'insert', 'rule', 'inet filter input tcp dport 8081 accept']);
    await untilPage(hosts, host, 8081, /natswarm-web/);
  }
  const ingress = await two.mustDocker('network', 'inspect', '--format', '{{.Id}}', 'ingress');
  await nft(two, engines(`ns-${ingress}`.slice(0, 15)));
  await untilPage(hosts, two, 8080, /natswarm-web/);
});

test('a virtual IPv6 address answers, although the firewall has no rule for ICMPv6', async () => {
  const [one] = hosts.all as [Host];
  await one.mustDocker(
    ...'network create --driver=overlay --ipv6 --subnet=fd00:6::/64 six'.split(' '),
  );
  await one.mustDocker(...create.replace('web', 'dual').split(' '), '--network=six', WEB_1);
  for (const host of hosts.all) await untilAnswered(host, 'dual', 'http://[fd00:6::2]/', 2);
});

test('the manual’s nftables chain restricts a published port to one client', async () => {
  const [one] = hosts.all as [Host];
  const [rules = ''] = programs('docs/network.md', 'nft');
  await nft(one, rules);
  const request = ['curl', '--max-time', '2', `http://${one.ip}:8080/`];
  expect(await hosts.outside(request)).toMatchObject({ code: 28 });
  await nft(one, `delete table ip restrictions\n${rules.replace('203.0.113.5', hosts.gateway)}`);
  await untilPage(hosts, one, 8080, /natswarm-web/);
});

test('doctor says what the firewall keeps containers from, and of a named address that is away', async () => {
  const [, two] = hosts.all as [Host, Host];
  const doctor = [process.execPath, builtEntry, 'doctor', '--host', `unix://${two.daemon.socket}`];
  const examined = async (): Promise<string> =>
    (await two.exec([...doctor, '--state-dir', join(two.stateDir, 'natswarm')])).stdout;
  const before = await examined();
  expect(before).toMatch(/warning +other firewalls +nft inet filter forward: drops/);
  expect(before).toMatch(/ok +virtual IPs and ports +nft /);
  expect(before).toMatch(new RegExp(`ok +node address +${two.ip}`));
  await nft(two, 'insert rule inet filter forward iifname "ns-*" accept');
  await two.net(['ip', 'address', 'del', `${two.ip}/24`, 'dev', 'eth0']);
  const after = await examined();
  await two.net(['ip', 'address', 'add', `${two.ip}/24`, 'dev', 'eth0']);
  expect(after).toMatch(/ok +other firewalls/);
  expect(after).toMatch(new RegExp(`BAD +node address +${two.ip}, which`));
});

test('a node that leaves has left the firewall as it was', async () => {
  const [, two] = hosts.all as [Host, Host];
  await two.mustDocker('swarm', 'leave', '--force');
  const { stdout } = await two.exec(['nft', 'list', 'ruleset']);
  expect(stdout).toContain('policy drop');
  expect(stdout).not.toContain('natswarm');
});
