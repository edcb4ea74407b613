import { expect, test } from '@jest/globals';
import { apiSockets, pathsByInode } from '../../../daemon/inherited-sockets.ts';

const fallback = { hosts: ['unix:///run/natswarm.sock'], engineSocket: '/run/docker.sock' };
const held = { fd: 3, path: '/run/natswarm.sock' };

test('reads the paths of Unix sockets by inode', () => {
  const table = `Num       RefCount Protocol Flags    Type St Inode Path
0000000031d47b50: 00000002 00000000 00010000 0001 01 5246394 /run/with space.sock
000000002d5d9e6e: 00000002 00000000 00010000 0001 01 51748 @abstract
000000002d5d9e6f: 00000003 00000000 00000000 0001 03 51749
`;
  expect([...pathsByInode(table)]).toEqual([['5246394', '/run/with space.sock']]);
});

test('an inherited socket stands for the configured one with its path, or is another one', () => {
  expect(apiSockets(fallback, [])).toEqual([{ path: '/run/natswarm.sock' }]);
  expect(apiSockets(fallback, [held])).toEqual([held]);
  const other = { fd: 4, path: '/run/other.sock' };
  expect(apiSockets(fallback, [other])).toEqual([{ path: '/run/natswarm.sock' }, other]);
  expect(apiSockets({ ...fallback, hosts: ['tcp://[::1]:2376'] }, [held])).toEqual([held]);
});

test.each([
  [{ ...fallback, hosts: ['unix:///run/docker.sock'] }, []],
  [{ ...fallback, hosts: ['unix:///var/run/docker.sock'] }, []],
  [fallback, [{ fd: 3, path: '/run/docker.sock' }]],
])('the daemon is never its own engine: %j %j', (config, inherited) => {
  expect(() => apiSockets(config, inherited)).toThrow('--engine');
});
