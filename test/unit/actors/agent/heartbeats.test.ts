import { expect, test } from '@jest/globals';
import { untilHeartbeat } from '../../../../actors/agent/session-actors.ts';

test('heartbeats of many nodes come at few moments, near the time that each has drawn', () => {
  for (const wallNow of [0, 17, 1_798_000_000_123])
    for (const ms of [900, 1_000, 4_000, 4_400]) {
      const until = untilHeartbeat(ms, wallNow);
      expect((wallNow + until) % 250).toBe(0);
      expect(Math.abs(until - ms)).toBeLessThanOrEqual(125);
    }
});

test('short intervals stay as they are', () => {
  expect(untilHeartbeat(110, 17)).toBe(110);
});
