import { expect, test } from '@jest/globals';
import { checkedJoin } from '../../../../../domain/managers/membership/requests.ts';

const join = (remote: string) =>
  checkedJoin({
    listenAddr: '0.0.0.0:2377',
    advertiseAddr: '',
    dataPathAddr: '',
    remoteAddrs: ['192.0.2.1:2377', remote],
    joinToken: '',
    availability: '',
  }).remoteAddrs[1];

test.each([
  ['192.0.2.7', '192.0.2.7:2377'],
  ['192.0.2.7:', '192.0.2.7:2377'],
  ['tcp://192.0.2.7:99', '192.0.2.7:99'],
  ['manager-1.example.org:2400', 'manager-1.example.org:2400'],
  ['2001:db8::1', '[2001:db8::1]:2377'],
  ['[2001:db8::1]', '[2001:db8::1]:2377'],
  ['[2001:db8::1]:99', '[2001:db8::1]:99'],
])('a manager at "%s" is asked at %s', (given, expected) => {
  expect(join(given)).toBe(expected);
});

test('an empty address is refused in the words of Docker', () => {
  expect(() => join('')).toThrow('invalid remoteAddr "": invalid empty address');
});

test.each([
  ' ',
  'a b',
  'a b:2377',
  '..',
  'http://192.0.2.7:2377',
  'user@192.0.2.7',
  '192.0.2.7/path',
  '192.0.2.7:0',
  '192.0.2.7:65536',
  '192.0.2.7:x',
  '[192.0.2.7]:2377',
  '[2001:db8::1',
  '1:2:3',
])('"%s" is no address of a manager', (given) => {
  expect(() => join(given)).toThrow('it must be a host, or host:port');
});
