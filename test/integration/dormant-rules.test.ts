// The installer's search for firewall rules that an earlier natswarm bypasses, with real iptables and nftables in a new network namespace.

import { expect, test } from '@jest/globals';
import { BASH, run } from '../support/engine.ts';

const ports = '-A DOCKER-USER -o ns-abc -m conntrack --ctstate DNAT -j ACCEPT';
const subnets = '-A DOCKER-USER -o ns-1_abc -m mark --mark 0x1000/0x1000 -j ACCEPT';
const drop = '-A DOCKER-USER -i eth0 -j DROP';
const jump = '-A DOCKER-USER -j outer';
const end = '-A DOCKER-USER -j RETURN';

function dormantAmong(rules: readonly string[], program = 'iptables'): Promise<string> {
  const lines = ['*filter', '-N DOCKER-USER', '-N outer', '-N inner', ...rules, 'COMMIT\n'];
  return dormantAfter(`${program}-restore`, lines.join('\n'));
}

async function dormantAfter(load: string, input: string): Promise<string> {
  const script = `set -euo pipefail; . deploy/lib.sh; ${load}; dormant_rules`;
  const { code, stdout, stderr } = await run(['unshare', '--net', ...BASH, script], { input });
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return stdout.trim();
}

test.each([
  ['a rule after that for published ports', [ports], drop],
  ['a rule after that for routed subnets', [subnets], drop],
  ['a jump that leads to REJECT', [ports, '-A outer -g inner', '-A inner -j REJECT'], jump],
  ['a rule for all devices but one', [ports], '-A DOCKER-USER ! -o docker0 -j DROP'],
])('%s is reported', async (_, earlier, rule) => {
  for (const program of ['iptables', 'ip6tables'])
    expect(await dormantAmong([...earlier, rule], program)).toBe(`${program} ${rule}`);
});

test.each([
  ['the engine’s RETURN rule', [ports, subnets, end]],
  ['a rule that is in force', [drop, ports]],
  ['a copy of a rule that is in force', [drop, ports, drop]],
  ['a rule that stays unreachable', [ports, end, drop]],
  ['a rule for another bridge', [ports, '-A DOCKER-USER -o docker0 -j DROP']],
  ['a jump to a chain that blocks nothing', [ports, jump, '-A outer -j ACCEPT']],
  ['a rule on a server without natswarm', [drop]],
])('%s is not reported', async (_, rules) => {
  expect(await dormantAmong(rules)).toBe('');
});

const admitsAll = 'oifname "ns-*" ct status dnat accept';
const released = `${admitsAll} comment "natswarm"`;
const ban = 'ip saddr 192.0.2.1 drop';

const dormantInChain = (policy: string, rules: readonly string[], table = 'inet own') =>
  dormantAfter(
    'nft -f -',
    `table ${table} { chain other { drop; }
      chain fw { type filter hook forward priority 0; policy ${policy}; ${rules.join('; ')}; }
    }`,
  );

test.each([
  ['an allowlist', 'drop', [released, 'ip saddr 192.0.2.1 accept'], ['policy drop']],
  ['a final reject', 'accept', [released, 'counter reject'], ['counter reject']],
  ['a ban and a jump', 'drop', [released, ban, 'jump other', admitsAll], [ban, 'jump other']],
  ['a rule that admits all clients first', 'drop', [admitsAll, released, ban], []],
  [
    'rules as in firewalld',
    'accept',
    [released, 'ct state invalid drop', 'ct status dnat accept', 'reject'],
    [],
  ],
  ['rules that are in force', 'drop', [ban, released, 'iifname "ns-*" drop', admitsAll], []],
  ['no rule of natswarm', 'drop', [ban], []],
])(
  'in an nftables forward chain with %s, what can close a port is reported',
  async (_, policy, rules, dormant) => {
    expect(await dormantInChain(policy, rules)).toBe(
      dormant.map((rule) => `nft inet own fw: ${rule}`).join('\n'),
    );
  },
);

test('the engine’s nftables chains are not reported', async () => {
  expect(await dormantInChain('drop', [released], 'ip docker-bridges')).toBe('');
});
