import { expect, test } from '@jest/globals';
import {
  type Address,
  formatAddress,
  parseAddress,
  tokenIn,
} from '../../../../dashboard/ui/address.ts';

const at = Date.UTC(2026, 2, 12, 3, 4);
const addresses: readonly (readonly [string, Address])[] = [
  ['#', { view: { kind: 'overview' }, by: 'node' }],
  ['#service/abc', { view: { kind: 'service', id: 'abc' }, by: 'node' }],
  ['#node/a%2Fb%20c?by=service', { view: { kind: 'node', id: 'a/b c' }, by: 'service' }],
  [
    '#logs/x?by=network&at=2026-03-12T03:04:00Z',
    { view: { kind: 'logs', id: 'x' }, by: 'network', at },
  ],
  ['#?at=2026-03-12T03:04:00Z', { view: { kind: 'overview' }, by: 'node', at }],
];

test.each(addresses)('%s is read and written', (hash, address) => {
  expect(parseAddress(hash)).toEqual(address);
  expect(formatAddress(address)).toBe(hash);
});

test.each([
  '',
  '#nothing/x',
  '#service/',
  '#service',
  '#?by=moon&at=soon',
  '#?at=3600',
  '#<script>',
  '#%',
])('what is no address shows the overview: %s', (hash) => {
  expect(parseAddress(hash)).toEqual({ view: { kind: 'overview' }, by: 'node' });
});

test('a broken escape is text', () => {
  expect(parseAddress('#node/100%').view).toEqual({ kind: 'node', id: '100%' });
});

test('the token is found where natswarm dashboard puts it', () => {
  expect(tokenIn('#token=aB3_-x')).toBe('aB3_-x');
  expect(tokenIn('#service/token')).toBeUndefined();
});
