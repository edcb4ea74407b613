import { expect, test } from '@jest/globals';
import { LogTail, type LogTailPorts } from '../../../../../actors/manager/replica/log-tail.ts';
import { runUntil } from '../../../../../simulation/drive.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

const lateMs = 600;

/** A follower that has record 7, and has received a heartbeat for it every 500 ms until second 10. */
async function idleFollower() {
  const clock = new VirtualClock();
  const requests: string[] = [];
  let heardAt = 0;
  const tail = new LogTail({
    clock,
    replica: { store: { index: 7 } },
    stateLog: {
      tail: () => () => undefined,
      read: async (from: number) => (requests.push(`read ${from} at ${clock.now()}`), []),
      bounds: async () => (requests.push(`bounds at ${clock.now()}`), { last: 7 }),
    },
    isLeaderLate: () => clock.now() - heardAt >= lateMs,
  } as unknown as LogTailPorts);
  for (let at = 0; at <= 10_000; at += 500) {
    await runUntil(clock, at);
    heardAt = at;
    tail.noteHeartbeat(7, lateMs);
  }
  return { clock, tail, requests };
}

test('a current follower sends the log no request until a heartbeat is late', async () => {
  const { clock, requests } = await idleFollower();
  await runUntil(clock, 10_700);
  expect(requests).toEqual(['bounds at 10605']);
});

test('a record that a heartbeat names, and that was not published, is read with the next heartbeat', async () => {
  const { clock, tail, requests } = await idleFollower();
  tail.noteHeartbeat(8, lateMs);
  await runUntil(clock, 10_250);
  expect(requests).toEqual([]);
  tail.noteHeartbeat(8, lateMs);
  expect(requests).toEqual(['read 8 at 10250']);
});
