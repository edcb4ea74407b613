import { expect, test } from '@jest/globals';
import { changeText, loadText, type Shape } from '../../../../netplane/firewall/ruleset.ts';

const shape: Shape = {
  bridges: 'ns-*',
  vxlans: 'nsx*',
  tunnel: 'nsw0',
  rulesFrames: true,
  underlay: { family: 'ip', port: 4_789 },
  mesh: {
    bridges: ['ns-1'],
    subnets: ['10.255.0.0/16'],
    address: '10.255.0.2',
    ipv6: undefined,
    sourcePorts: '1024-2031',
  },
};
const changes = (...names: readonly string[]) =>
  new Map(
    names.map((name) => [
      name,
      { was: undefined, now: name.includes('services') ? 'goto vip_2' : '' },
    ]),
  );

test('keys are of types that nftables 1.0.2 takes together: no drawn numbers, no bytes of headers', () => {
  const text = `${loadText(shape)}\n${changeText(shape, changes('ip vip_services 10.0.1.2'), new Set())}`;
  expect(text).toContain('goto vip_2');
  expect(text).not.toMatch(/\. (numgen|@th|meta length)|typeof \S+ \S+ \. |mod \d+ map/);
});

test('only the family that packets of networks come by has their senders', () => {
  const names = [
    'ip carriers 192.0.2.1 . 1',
    'ip6 carriers fd00::1 . 1',
    'ip carried 1',
    'ip6 carried 1',
  ];
  const told = (family: 'ip' | 'ip6'): string =>
    changeText({ ...shape, underlay: { family, port: 4_789 } }, changes(...names), new Set());
  expect(told('ip')).toBe(
    'add element ip natswarm carriers { 192.0.2.1 . 1 }\nadd element ip natswarm carried { 1 }',
  );
  expect(told('ip6')).toBe(
    'add element ip6 natswarm carriers { fd00::1 . 1 }\nadd element ip6 natswarm carried { 1 }',
  );
});

test('there are rules of IPv6 only where a network has it', () => {
  const told = (hasIpv6: boolean): string =>
    changeText(
      { ...shape, hasIpv6 },
      changes('ip6 vip_services fd00::2', 'ip idle 10.0.1.2'),
      new Set(),
    );
  expect(loadText(shape)).not.toContain('table ip6');
  expect(told(false)).toBe('add element ip natswarm idle { 10.0.1.2 }');
  expect(loadText({ ...shape, hasIpv6: true })).toContain('table ip6');
  expect(told(true)).toContain('add rule ip6 natswarm vip_2 ');
});

test('connections are marked only for services that count them', () => {
  const goto = (now: string) => new Map([['ip vip_services 10.0.1.2', { was: undefined, now }]]);
  expect(changeText(shape, goto('goto vip_2'), new Set())).not.toContain('ct mark');
  const text = changeText(shape, goto('goto vip_2_counted'), new Set());
  expect(text).toContain('natswarm vip_2_counted ct mark set ct mark | 0x4000 meta mark');
  expect(text).toContain('random mod 2 dnat to ip daddr . meta priority map @vip_backends');
});
