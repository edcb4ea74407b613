// Paths between nodes that carry no traffic, and networks that a node cannot set up. No port is published. The tests build on each other.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { until, WEB_1 } from '../support/engine.ts';
import { type Host, type Hosts, startHosts } from '../support/hosts.ts';
import { createOn, untilState } from '../support/images.ts';
import { inside, on } from '../support/network-hosts.ts';
import { page } from '../support/page.ts';
import { shortened, shortWaits } from '../support/short-waits.ts';
import { join, said, swarmOfManagers } from '../support/swarm-hosts.ts';
import { mustRun } from '../support/volumes.ts';

interface Message {
  readonly status: string;
  readonly alerts: readonly Readonly<Record<'kind' | 'title' | 'text', string>>[];
}

const subnet = '10.77.127';
const stopped = new AbortController();
let hosts: Hosts;
let [one, two, three] = [] as unknown as [Host, Host, Host];
/** The alerts about networks that have arrived since the last look. */
const received: string[] = [];

async function startReceiver(): Promise<string> {
  const host = `${subnet}.253`;
  const server = createServer((req, res) => {
    void json(req).then((body) => {
      const { status, alerts } = body as Message;
      for (const { kind, title, text } of alerts)
        if (['data-path-blocked', 'network-failing'].includes(kind))
          received.push(`${status}: ${title}. ${text}`);
      res.end();
    });
  });
  await once(server.listen({ host, port: 0, signal: stopped.signal }), 'listening');
  return `http://${host}:${(server.address() as AddressInfo).port}/`;
}

async function expectAlert(text: RegExp): Promise<void> {
  await until(() => received.length > 0, shortened(180_000), `an alert like ${text}`);
  expect(received.splice(0)).toEqual([expect.stringMatching(text)]);
}

const reaches = (from: Host, to: Host): Promise<boolean> =>
  inside(from, `on-${from.name}`, ...page(`http://on-${to.name}/`, 2)).then(
    () => true,
    () => false,
  );

const containers = (): Promise<readonly string[]> =>
  Promise.all(hosts.all.map(({ engine }) => engine.mustDocker('ps', '--quiet')));

beforeAll(async () => {
  hosts = await startHosts(3, { subnet, ...shortWaits });
  [one, two, three] = hosts.all as [Host, Host, Host];
  await Promise.all([
    hosts.loadImage(),
    hosts.startDaemons(),
    hosts.connectMachine(`nsp${process.pid}`),
  ]);
  await swarmOfManagers([one]);
  await one.daemon.stopEncrypting();
  for (const host of [two, three]) await join(host, one, 'worker');
  const input = `URL=${await startReceiver()}\nSIGNING_KEY=0123456789abcdef`;
  await one.daemon.dockerWith({ input }, 'secret', 'create', 'hook', '-');
  await mustRun(one, 'alert', 'add', 'hook', '--secret=hook');
  await one.mustDocker('network', 'create', '--driver=overlay', 'back');
  for (const host of hosts.all)
    await createOn(one, host, `on-${host.name}`, '--network=back', WEB_1);
  for (const { name } of hosts.all) await untilState(one, `on-${name}`, /^Running/);
});
afterAll(async () => {
  stopped.abort();
  await hosts?.down();
});

test('a VXLAN port that is closed in one direction raises one alert, which evicts nothing and resolves', async () => {
  const before = await containers();
  const rule = `INPUT -s ${two.ip} -p udp --dport 4789 -j DROP`;
  // ICMP is closed between the healthy nodes, as some providers have it
  await on(one, 'iptables -I INPUT -p icmp -j DROP');
  await on(three, `iptables -I ${rule}`);
  await expectAlert(
    /^firing: h2 and h3 cannot exchange overlay traffic on port 4789\/udp\. .*Allow UDP port 4789/,
  );
  expect(said(await one.doctor())).toMatch(/h2 and h3 +cannot exchange overlay traffic/);
  await on(three, `iptables -D ${rule}`);
  await on(one, 'iptables -D INPUT -p icmp -j DROP');
  await expectAlert(/^resolved: h2 and h3/);
  expect(await containers()).toEqual(before);
});

test('an OUTPUT rule against 169.254.0.0/16 blocks the tunnel only before natswarm’s rules, and is then named with its remedy', async () => {
  const rule = 'OUTPUT -d 169.254.0.0/16 -p udp -j REJECT';
  await on(two, `iptables -A ${rule}`);
  const isOpened = async (): Promise<boolean> =>
    (await on(two, 'iptables -S OUTPUT')).match(/-o nsw0/g)?.length === 4;
  await until(isOpened, 5_000, 'natswarm’s rules');
  await on(two, `iptables -I ${rule}`);
  const refusal = said(await one.daemon.natswarm({}, 'swarm', 'encrypt'));
  expect(refusal).toContain('h2 has a firewall that blocks outgoing packets');
  expect(refusal).not.toContain('7946');
  await on(two, /Run "(.+?)" on that node/.exec(refusal)?.[1] ?? 'false');
  await mustRun(one, 'swarm', 'encrypt');
  // the remedy and the rule below it
  await on(two, 'iptables -D OUTPUT 2; iptables -D OUTPUT 1');
  await until(() => reaches(two, three), 10_000, 'traffic in the tunnel');
  expect(await on(two, 'iptables -S OUTPUT')).toContain(rule);
});

test('traffic returns within 30 s after a floating address has moved', async () => {
  const floating = `${subnet}.200`;
  const device = `"$(ip -o address show to ${subnet}.0/24 | head -1 | cut -d ' ' -f 2)"`;
  await on(
    two,
    `ip address add ${floating}/32 dev ${device}; ip route replace ${three.ip} dev ${device} src ${floating}`,
  );
  // WireGuard keeps its source until its endpoint is set again
  await on(
    two,
    `wg set nsw0 peer "$(wg show nsw0 endpoints | grep -F ${three.ip}: | cut -f 1)" endpoint ${three.ip}:7946`,
  );
  const hasRoamed = async (): Promise<boolean> =>
    (await reaches(two, three)) && (await on(three, 'wg show nsw0 endpoints')).includes(floating);
  await until(hasRoamed, 15_000, 'h3 to follow the floating address');
  await on(two, `ip address del ${floating}/32 dev ${device}`);
  await on(one, `ip address add ${floating}/32 dev ${device}`);
  const movedAt = performance.now();
  await until(() => reaches(three, two), 30_000, 'traffic to return');
  expect(performance.now() - movedAt).toBeLessThan(30_000);
  await on(one, `ip address del ${floating}/32 dev ${device}`);
});

test('a blocked tunnel raises one alert that names the nodes and the port', async () => {
  const rule = 'INPUT -p udp --dport 7946 -j DROP';
  for (const host of [one, two]) await on(host, 'iptables -I INPUT -p icmp -j DROP');
  await on(three, `iptables -I ${rule}`);
  await expectAlert(
    /^firing: h1, h2 and h3 cannot exchange overlay traffic on port 7946\/udp\. Affected: h1–h3 and h2–h3/,
  );
  await on(three, `iptables -D ${rule}`);
  await expectAlert(/^resolved/);
  for (const host of [one, two]) await on(host, 'iptables -D INPUT -p icmp -j DROP');
});

test('a switch of the encryption, a stopped daemon and a reboot raise no such alert', async () => {
  await mustRun(one, 'swarm', 'encrypt', '--off');
  await Promise.all([two.stopDaemon(), three.powerOff()]);
  // longer than a blocked path needs to be reported
  await sleep(shortened(80_000));
  await three.boot();
  await Promise.all([two.startDaemon(), three.startDaemon()]);
  await until(() => reaches(two, three), 60_000, 'the tasks to reach each other');
  expect(said(await one.doctor())).not.toContain('cannot exchange');
  expect(received).toEqual([]);
});

test('a network whose peers cannot be updated becomes a problem, and does not hold up the others', async () => {
  await one.mustDocker('network', 'create', '--driver=overlay', '--ipv6', 'six');
  await createOn(one, two, 'six-h2', '--network=six', WEB_1);
  await untilState(one, 'six-h2', /^Running/);
  const id = await one.mustDocker('network', 'inspect', '--format={{.Id}}', 'six');
  const setting = `/proc/sys/net/ipv6/conf/nsx${id.slice(0, 12)}/disable_ipv6`;
  await on(two, `echo 1 >${setting}`);
  await createOn(one, three, 'six-h3', '--network=six', WEB_1);
  await createOn(one, three, 'later', '--network=back', '--publish=8080:80', WEB_1);
  const isReached = (): Promise<boolean> =>
    hosts.outside(['curl', '-fsm2', `${two.ip}:8080`]).then(({ code }) => code === 0);
  await until(isReached, 20_000, 'the port of an unrelated service');
  expect(await inside(two, 'on-h2', ...page('http://later/'))).toContain('natswarm-web');
  await expectAlert(/^firing: h2 cannot set up its overlay networks\. network six: /);
  expect(await two.doctor()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('network six'),
  });
  await on(two, `echo 0 >${setting}`);
  await expectAlert(/^resolved: h2/);
});

test('a node behind 1:1 NAT works with and without encryption, and raises no alert', async () => {
  // h3 keeps its advertised address only in the translation, as on a cloud server
  const device = await on(three, `ip -o address show to ${three.ip} | cut -d ' ' -f 2`);
  const inner = '192.168.7.3';
  await three.stopDaemon();
  await on(
    three,
    `ip address add ${inner}/32 dev ${device}
    ip address del ${three.ip}/24 dev ${device}
    ip route replace ${subnet}.0/24 dev ${device} src ${inner}
    nft -f - <<RULES
    table ip provider {
      chain in { type filter hook prerouting priority -450; ip daddr ${three.ip} ip daddr set ${inner}; }
      chain out { type filter hook postrouting priority 450; oifname "${device}" ip saddr ${inner} ip saddr set ${three.ip}; }
    }
RULES`,
  );
  const mac = await on(three, `cat /sys/class/net/${device}/address`);
  for (const host of [one, two]) {
    const own = await on(host, `ip -o address show to ${host.ip} | cut -d ' ' -f 2`);
    await on(
      host,
      `ip neighbor replace ${three.ip} lladdr ${mac} dev ${own}; ip route add ${inner} dev ${own}`,
    );
  }
  await three.startDaemon();
  for (const flags of [[], ['--off']]) {
    const isSet = async (): Promise<boolean> =>
      (await one.daemon.natswarm({}, 'swarm', 'encrypt', ...flags)).code === 0;
    await until(isSet, 30_000, 'the switch');
    // longer than a blocked path needs to be reported
    await sleep(shortened(80_000));
    expect([await reaches(two, three), await reaches(three, two)]).toEqual([true, true]);
    expect(said(await one.doctor())).not.toContain('cannot exchange');
  }
  expect(received).toEqual([]);
});
