// natswarm's rules in the host's own firewalls, and what doctor says about them, with real nftables and iptables in a network namespace.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { firewallFindings } from '../../cmd/doctor/firewalls.ts';
import type { Finding } from '../../domain/model/finding.ts';
import { HostFirewall } from '../../netplane/firewall/host-firewall.ts';
import { Quarantine } from '../../netplane/firewall/quarantine.ts';
import { loadText } from '../../netplane/firewall/ruleset.ts';
import { guardTunnel } from '../../netplane/firewall/tunnel-guard.ts';
import { DeviceNames } from '../../netplane/links/names.ts';
import { type RunProgram, run as runHere } from '../../netplane/run.ts';
import { BASH, until } from '../support/engine.ts';

const netns = `natswarm-fw-${randomBytes(3).toString('hex')}`;
const names = new DeviceNames('ns');
const run: RunProgram = (command, input) =>
  runHere(['ip', 'netns', 'exec', netns, ...command], input);
const sh = (script: string): Promise<string> => run([...BASH, `set -e; ${script}`]);
const nft = async (text: string): Promise<void> => {
  await run(['nft', '-f', '-'], text);
};
const ruleset = (): Promise<string> => sh('nft --stateless --handle list ruleset');
const firewall = new HostFirewall(run);

const chain = (hook: string, policy: string, ...rules: readonly string[]): string =>
  `chain ${hook} { type filter hook ${hook} priority 0; policy ${policy};\n${rules.join('\n')}\n}`;
const table = (...chains: readonly string[]): string => `table inet own {\n${chains.join('\n')}\n}`;

async function findings(id: string): Promise<readonly Finding[]> {
  return (await firewallFindings(run, [names.tunnel])).filter((finding) => finding.id === id);
}

/** Whether a datagram may leave through the tunnel's device, whose other end is in this namespace too. */
const sends = (port: number): Promise<boolean> =>
  sh(`echo >/dev/udp/169.254.64.2/${port}`).then(
    () => true,
    () => false,
  );

beforeEach(async () => {
  await runHere(['ip', 'netns', 'add', netns]);
  await sh(`ip link add nsw0 type veth peer name other
    ip address add 169.254.64.1/20 dev nsw0
    for device in lo nsw0 other; do ip link set $device up; done`);
});
afterEach(() => runHere(['ip', 'netns', 'delete', netns]));

describe('output chains', () => {
  const linkLocal = 'ip daddr 169.254.0.0/16 reject';

  test.each([
    [
      'a jump for link-local addresses, as in Oracle’s images',
      `iptables -N InstanceServices
      iptables -A OUTPUT -d 169.254.0.0/16 -j InstanceServices
      iptables -A InstanceServices -p udp -j REJECT`,
    ],
    [
      'the same beside an engine',
      'iptables -N DOCKER-FORWARD; iptables -A FORWARD -j DOCKER-FORWARD; iptables -A OUTPUT -d 169.254.0.0/16 -j DROP',
    ],
    ['the policy DROP and no rule', 'iptables -P OUTPUT DROP'],
    ['a rule in the table raw', 'iptables -t raw -A OUTPUT -d 169.254.0.0/16 -j DROP'],
    ['a rule in the table mangle', 'iptables -t mangle -A OUTPUT -d 169.254.0.0/16 -j DROP'],
    ['an nftables rule', `nft '${table(chain('output', 'accept', linkLocal))}'`],
    ['an nftables policy', `nft '${table(chain('output', 'drop'))}'`],
  ])('only natswarm’s packets pass %s, until the node leaves', async (_, script) => {
    await sh(script);
    const before = await ruleset();
    expect(await sends(4790)).toBe(false);
    await firewall.acceptPackets(names);
    expect([await sends(4790), await sends(53)]).toEqual([true, false]);
    expect(await sh('iptables-save 2>&1')).not.toContain('incompatible');
    const opened = await ruleset();
    await firewall.acceptPackets(names);
    expect(await ruleset()).toBe(opened);
    await firewall.withdraw(names);
    expect(await ruleset()).toBe(before);
  });

  test('empty chains, NAT chains and natswarm’s own tables get no rules', async () => {
    await nft(table(chain('output', 'accept')));
    await sh('iptables -t nat -A OUTPUT -j RETURN; iptables -A INPUT -j ACCEPT');
    await guardTunnel({ nft, ip: () => Promise.resolve() }, names.tunnel);
    const quarantine = new Quarantine({ nft }, names.bridges, join(tmpdir(), netns));
    await quarantine.begin();
    try {
      const before = await ruleset();
      await firewall.acceptPackets(names);
      expect(await ruleset()).toBe(before);
    } finally {
      await quarantine.end();
    }
  });

  test('natswarm’s rules leave with the last other rule', async () => {
    await sh('iptables -A OUTPUT -d 192.0.2.1 -j DROP');
    await firewall.acceptPackets(names);
    await sh('iptables -D OUTPUT -d 192.0.2.1 -j DROP');
    await firewall.acceptPackets(names);
    expect(await sh('iptables -S OUTPUT')).toBe('-P OUTPUT ACCEPT\n');
  });
});

describe('a table that its program owns', () => {
  async function whileOwned(
    body: (tell: (line: string, sign: string) => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const owner = spawn('ip', ['netns', 'exec', netns, 'nft', '--interactive'], {
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    const tell = async (line: string, sign: string): Promise<void> => {
      owner.stdin.write(`${line}\n`);
      await until(async () => (await ruleset()).includes(sign), 2_000, line);
    };
    try {
      await tell('add table inet own { flags owner; }', 'flags owner');
      await body(tell);
    } finally {
      owner.kill();
      await once(owner, 'close');
    }
  }
  const base = (hook: string, policy: string): string =>
    `add chain inet own c { type filter hook ${hook} priority 0; policy ${policy}; }`;

  test.each(['input', 'output'])(
    'doctor names the rule for its %s chain, and passes once the program has added it',
    (hook) =>
      whileOwned(async (tell) => {
        await tell(base(hook, 'drop'), 'policy drop');
        await expect(firewall.acceptPackets(names)).rejects.toThrow('not permitted');
        const [finding] = await findings('other-firewalls');
        expect(finding).toMatchObject({ verdict: 'bad', said: expect.stringContaining('own c') });
        const [rule = ''] = /[io]ifname .*? accept/.exec(finding?.todo ?? '') ?? [];
        await tell(`add rule inet own c ${rule}`, rule);
        expect(await findings('other-firewalls')).toMatchObject([{ verdict: 'ok' }]);
        expect(await sends(4790)).toBe(true);
      }),
  );

  test('an output chain that accepts by default is no problem', () =>
    whileOwned(async (tell) => {
      await tell(base('output', 'accept'), 'policy accept');
      await tell('add rule inet own c tcp dport 25 drop', 'dport 25');
      await firewall.acceptPackets(names);
      expect(await findings('other-firewalls')).toMatchObject([{ verdict: 'ok' }]);
    }));
});

describe('a forward chain that drops by default', () => {
  const usual = ['ct state established,related accept', 'iifname "ns-*" accept'];
  const admitsAll = 'oifname "ns-*" ct status dnat accept';

  /** Loads natswarm's table with an element. */
  const publish = (element: string): Promise<void> =>
    nft(`${loadText({ bridges: names.bridges, vxlans: names.vxlans, tunnel: names.tunnel, rulesFrames: false })}
      add element ip natswarm ${element}`);

  async function verdictsWith(...rules: readonly string[]): Promise<readonly string[]> {
    const other = `chain other { ${admitsAll}; }`;
    await nft(table(other, chain('forward', 'drop', ...usual, ...rules)));
    await publish('tcp_services { 80 : drop }');
    await firewall.acceptPackets(names);
    return (await findings('published-ports')).map(({ verdict }) => verdict);
  }

  test('the rule of 0.6 that admits all clients is removed, and the new rules then stay', async () => {
    const released = [
      'iifname "ns-*" oifname "ns-*" accept',
      'iifname "ns-*" ct status dnat accept',
      admitsAll,
    ];
    await nft(
      table(chain('forward', 'drop', ...released.map((rule) => `${rule} comment "natswarm"`))),
    );
    await firewall.acceptPackets(names);
    const upgraded = await ruleset();
    expect(upgraded).not.toContain(admitsAll);
    await firewall.acceptPackets(names);
    expect(await ruleset()).toBe(upgraded);
  });

  test.each([
    'ip saddr 192.0.2.1 accept',
    'ip saddr 192.0.2.1 ct status dnat accept',
    'oifname "ns-*" ct state established,related accept',
    'iifname "docker0" oifname "ns-*" accept',
    'oifname "docker0" ct status dnat accept',
    'oifname "ns-*" drop comment "never accept"',
  ])('doctor fails with the rule %s', async (rule) => {
    expect(await verdictsWith(rule)).toEqual(['bad']);
  });

  test.each([
    admitsAll,
    `ip saddr 192.0.2.1 ${admitsAll}`,
    'oifname { "docker0", "ns-*" } accept',
    'ct status dnat counter accept comment "containers"',
    'iifname "eth0" ct status dnat accept',
    'ct status dnat counter log prefix "in: " accept',
    'jump other',
  ])('doctor passes with the rule %s', async (rule) => {
    expect(await verdictsWith(rule)).toEqual([]);
  });

  test.each([
    'meta l4proto tcp ct original proto-dst { 8080, 8090 } accept',
    'iifname "eth0" tcp dport { 80, 443 } accept',
    'ip daddr 10.0.0.0/8 accept',
  ])('doctor only warns with the rule %s, which may admit the clients', async (rule) => {
    expect(await verdictsWith(rule)).toEqual(['warning']);
  });

  test.each([
    ['warning', 'tcp_at_address { 127.0.0.1 . 80 : drop, 127.0.0.1 . 81 : drop }'],
    ['bad', 'udp_at_address { 127.0.0.1 . 80 : drop, 192.0.2.1 . 81 : drop }'],
    ['bad', 'tcp_at_device { "eth1" . 80 : drop }'],
    ['bad', 'published_by_engine { 10.0.1.2 . tcp . 80 }'],
    ['warning', 'vip_services { 10.0.1.2 : drop }'],
  ])('doctor’s verdict is %s if the node has only %s', async (verdict, element) => {
    await nft(table(chain('forward', 'accept', 'reject')));
    await publish(element);
    expect(await findings('published-ports')).toMatchObject([{ verdict }]);
  });

  test('iptables’ FORWARD still admits all clients', async () => {
    await sh('iptables -P FORWARD DROP');
    await firewall.acceptPackets(names);
    expect(await sh('iptables -S FORWARD')).toContain(
      '-o ns-+ -m conntrack --ctstate DNAT -j ACCEPT',
    );
    expect(await findings('published-ports')).toEqual([]);
  });
});
