// What the disk of a manager has room for, as its watch tells it from the free space.

import { expect, test } from '@jest/globals';
import { watchDisk } from '../../../../../actors/node/manager/duties.ts';
import type { DiskSpace } from '../../../../../domain/common/disk-space.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { pauseOn, settleOn } from '../../../../support/virtual-time.ts';

const size = 2 ** 40;

test('a disk that fills up is told of once, and again when there is room; one that cannot be read changes nothing', async () => {
  const clock = new VirtualClock();
  const scope = new AbortController();
  const told: string[] = [];
  let free: number | undefined = size;
  let looks = 0;
  const space = (): Promise<DiskSpace> => {
    looks += 1;
    return free === undefined ? Promise.reject(new Error('EIO')) : Promise.resolve({ free, size });
  };
  const report = (event: string, fields: object, level = 'info'): void => {
    const { room } = fields as { room: string };
    told.push(`${level} ${event} ${room}`);
  };
  const room = watchDisk({ dir: '/state', space, clock, report }, scope.signal);
  const seen: string[] = [];
  for (const next of [size, 0, undefined, size]) {
    free = next;
    await settleOn(clock, pauseOn(clock, 2_500));
    seen.push(room());
  }
  expect(seen).toEqual(['enough', 'none', 'none', 'enough']);
  expect(told).toEqual(['warn disk_room none', 'info disk_room enough']);
  scope.abort();
  const before = looks;
  await settleOn(clock, pauseOn(clock, 5_000));
  expect(looks).toBe(before);
});
