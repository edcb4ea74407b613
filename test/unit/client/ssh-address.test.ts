import { execFileSync } from 'node:child_process';
import { expect, test } from '@jest/globals';
import {
  destinationOf,
  printable,
  shellCommand,
  sshAddress,
  sshArguments,
} from '../../../client/ssh-address.ts';

test.each([
  ['s1', 's1', undefined],
  ['ssh://root@s1/', 'root@s1', undefined],
  ['me@corp.example@10.0.0.1:2222', '-p 2222 me@corp.example@10.0.0.1', undefined],
  ['ssh://ops@[fd00::1]:22/run/n.sock', '-p 22 ops@fd00::1', '/run/n.sock'],
])('%s is a destination', (text, args, socket) => {
  const address = sshAddress(text);
  expect([sshArguments(address).join(' '), address.socket]).toEqual([args, socket]);
  expect(text).toContain(destinationOf(address));
});

test.each([
  '',
  'ssh://',
  '-oProxyCommand=id',
  'root@-v',
  '-l@s1',
  's1;id',
  '$(id)@s1',
  's1 id',
  's1\n',
  's%h',
  's1:0',
  's1:65536',
  'fd00::1',
  '[:]',
  'tcp://s1:2375',
  'ssh://s1/a:b',
  'ssh://s1/${HOME}',
])('%j is rejected', (text) => {
  expect(() => sshAddress(text)).toThrow('invalid SSH destination');
});

test('a password in a destination is not printed', () => {
  expect(() => sshAddress('ssh://root:se@c/ret@s1')).toThrow('"ssh://root:***@s1"');
});

test('a shell passes quoted arguments on unchanged', () => {
  const words = ['', "a'b", '\\', "\\'", '$(id) `id` $HOME', '* ~ ; "', 'a\nb'];
  const output = execFileSync('sh', ['-c', shellCommand(['printf', '%s|', ...words])]);
  expect(String(output)).toBe(`${words.join('|')}|`);
});

test('remote output cannot control the terminal', () => {
  expect(printable('a\u001b[2J\r\u009b→\tb\n')).toBe('a[2J→\tb\n');
});
