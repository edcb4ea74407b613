// The installer's search for firewall rules that an earlier natswarm bypasses, with real iptables in a new network namespace.

import { expect, test } from '@jest/globals';
import { BASH, run } from '../support/engine.ts';

const ports = '-A DOCKER-USER -o ns-abc -m conntrack --ctstate DNAT -j ACCEPT';
const subnets = '-A DOCKER-USER -o ns-1_abc -m mark --mark 0x1000/0x1000 -j ACCEPT';
const drop = '-A DOCKER-USER -i eth0 -j DROP';
const jump = '-A DOCKER-USER -j outer';
const end = '-A DOCKER-USER -j RETURN';

async function dormantAmong(rules: readonly string[], program = 'iptables'): Promise<string> {
  const input = ['*filter', '-N DOCKER-USER', '-N outer', '-N inner', ...rules, 'COMMIT\n'].join(
    '\n',
  );
  const script = `set -euo pipefail; . deploy/lib.sh; ${program}-restore; dormant_rules`;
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
