import { expect, test } from '@jest/globals';
import { ipv4Of, ipv6Of } from '../../../../../domain/orchestration/network/dual-stack.ts';
import { blockText, ipBlock, ipNumber, ipText } from '../../../../../domain/common/ip.ts';

const overlay = { vni: 5, subnet: '10.0.1.0/24', gateway: '10.0.1.1' };

test.each([
  [{ subnet: 'fd00:1::/64' }, '10.0.1.7', 'fd00:1::7'],
  [{ subnet: 'fd00:1::/64' }, '10.0.1.255', 'fd00:1::ff'],
  [{ subnet: 'fd00:1::/64', range: 'fd00:1::a:0/112' }, '10.0.1.7', 'fd00:1::a:7'],
  [{ subnet: 'fd00:1::/126' }, '10.0.1.3', 'fd00:1::3'],
])('in %j, %s has the counterpart %s', (ipv6, ipv4, other) => {
  const dual = { ...overlay, ipv6: { gateway: '', ...ipv6 } };
  expect([ipv6Of(dual, ipv4), ipv4Of(dual, other)]).toEqual([other, ipv4]);
});

test('each subnet has its own ranges', () => {
  const ipv6 = (subnet: string) => ({ ipv6: { subnet, gateway: '' } });
  const second = { vni: 6, subnet: '10.0.2.0/24', gateway: '', ...ipv6('fd00:2::/64') };
  const wide = { ...overlay, ...ipv6('fd00:1::/64'), more: [second] };
  expect(['10.0.1.7', '10.0.2.8', '10.0.3.9'].map((one) => ipv6Of(wide, one))).toEqual([
    'fd00:1::7',
    'fd00:2::8',
    undefined,
  ]);
  expect(ipv4Of(wide, 'fd00:2::8')).toBe('10.0.2.8');
});

test('addresses of other networks have none', () => {
  const dual = { ...overlay, ipv6: { subnet: 'fd00:1::/126', gateway: 'fd00:1::1' } };
  expect([ipv6Of(overlay, '10.0.1.7'), ipv4Of(overlay, 'fd00:1::7')]).toEqual([
    undefined,
    undefined,
  ]);
  for (const address of ['10.0.1.4', '10.0.2.1', 'fd00:1::1', 'nonsense', ''])
    expect(ipv6Of(dual, address)).toBeUndefined();
  for (const address of ['fd00:1::4', 'fd00:2::1', '10.0.1.1', 'nonsense'])
    expect(ipv4Of(dual, address)).toBeUndefined();
});

test.each(['10.0.1.7', 'fd00::7', '::1', '2001:db8::1:0:0:1'])(
  '%s is written as it was read',
  (text) => {
    expect(ipText(ipNumber(text) ?? 0n)).toBe(text);
  },
);

test.each([
  ['10.0.1.7/24', '10.0.1.0/24'],
  ['fd00::7/64', 'fd00::/64'],
  ['fd00::7/128', 'fd00::7/128'],
  ['::/0', '::/0'],
])('the block of %s is %s', (cidr, block) => {
  expect(blockText(ipBlock(cidr) ?? { first: 0n, last: 0n })).toBe(block);
});
