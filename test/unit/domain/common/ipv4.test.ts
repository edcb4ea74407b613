import { expect, test } from '@jest/globals';
import { cidrText, ipv4Block, ipv4Number, ipv4Text } from '../../../../domain/common/ipv4.ts';

test.each(['0.0.0.0', '10.0.1.255', '192.168.7.9', '255.255.255.255'])(
  '%s is a number and back',
  (text) => {
    expect(ipv4Text(ipv4Number(text) ?? -1)).toBe(text);
  },
);

test.each(['', '10.0.0', '10.0.0.256', '::1', '::ffff:10.0.0.1', 'x', '10.0.0.1/8'])(
  '"%s" is no address',
  (text) => {
    expect(ipv4Number(text)).toBeUndefined();
  },
);

test.each([
  ['10.0.0.0/8', '10.0.0.0', '10.255.255.255', '10.0.0.0/8'],
  ['10.0.1.77/24', '10.0.1.0', '10.0.1.255', '10.0.1.0/24'],
  ['0.0.0.0/0', '0.0.0.0', '255.255.255.255', '0.0.0.0/0'],
  ['10.0.1.7/32', '10.0.1.7', '10.0.1.7', '10.0.1.7/32'],
])('%s is from %s to %s', (cidr, first, last, canonical) => {
  const block = ipv4Block(cidr) ?? { first: -1, last: -1 };
  expect([ipv4Text(block.first), ipv4Text(block.last)]).toEqual([first, last]);
  expect(cidrText(block)).toBe(canonical);
});

test.each(['', '10.0.0.0', '10.0.0.0/33', 'fd00::/8', '10.0.0.0/8/8', '10.0.0.0/x'])(
  '"%s" is no block',
  (cidr) => {
    expect(ipv4Block(cidr)).toBeUndefined();
  },
);
