import { expect, test } from '@jest/globals';
import { commands } from '../../../../../domain/interface/commands/mod.ts';
import {
  type FreeSpaceLevel,
  diskFullFault,
  freeSpaceLevelOf,
  majorityFreeSpaceLevel,
} from '../../../../../domain/common/disk-space.ts';
import { limits } from '../../../../../domain/common/limits.ts';

const MiB = 1024 * 1024;
const large = 100_000 * MiB;
const forReports = limits.diskFreeForReportsBytes;
const forCommands = limits.diskFreeForCommandsBytes;

test.each([
  [forReports, large, 'enough', 'enough'],
  [forReports - 1, large, 'enough', 'low'],
  [forCommands, large, 'enough', 'low'],
  [forCommands - 1, large, 'enough', 'none'],
  // what is refused is taken again only well above the floor
  [forCommands * 1.2, large, 'none', 'none'],
  [forCommands * 1.3, large, 'none', 'low'],
  [forReports * 1.2, large, 'low', 'low'],
  [forReports * 1.3, large, 'low', 'enough'],
  [forReports * 1.3, large, 'none', 'enough'],
  // of a small disk the floors are parts
  [11 * MiB, 100 * MiB, 'enough', 'enough'],
  [9 * MiB, 100 * MiB, 'enough', 'low'],
  [4 * MiB, 100 * MiB, 'enough', 'none'],
] as const)('with %d bytes free of %d, after %s: %s', (free, size, before, room) => {
  expect(freeSpaceLevelOf({ free, size }, before)).toBe(room);
});

test.each<[readonly FreeSpaceLevel[], FreeSpaceLevel]>([
  [['none'], 'none'],
  [['none', 'enough', 'enough'], 'enough'],
  [['none', 'none', 'enough'], 'none'],
  [['none', 'low', 'enough'], 'low'],
  [['enough', 'none'], 'none'],
  [['enough', 'enough', 'low', 'none'], 'low'],
  [['enough', 'none', 'none', 'low', 'enough'], 'low'],
])('disks with %j are room for: %s', (all, room) => {
  expect(majorityFreeSpaceLevel(all)).toBe(room);
});

test('without room only what adds to the state is refused, and says what to do', () => {
  const refused = Object.keys(commands).filter((name) => diskFullFault(name, 'none') !== undefined);
  expect(refused.sort()).toEqual([
    'access.note',
    'actor.keep',
    'cluster.update',
    'config.create',
    'container.run',
    'home.backup',
    'network.create',
    'node.join',
    'proxy.enable',
    'release.check',
    'release.submit',
    'secret.create',
    'service.create',
    'service.update',
    'stack.ship',
  ]);
  for (const name of Object.keys(commands)) {
    expect(diskFullFault(name, 'low')).toBeUndefined();
    expect(diskFullFault(name, 'enough')).toBeUndefined();
  }
  expect(diskFullFault('service.create', 'none')?.message).toMatch(
    /almost full.*: free some space/,
  );
});
