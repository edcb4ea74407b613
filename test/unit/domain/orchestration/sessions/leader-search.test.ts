import { expect, test } from '@jest/globals';
import { retryPauseMs } from '../../../../../actors/agent/uplink.ts';
import { DialPace } from '../../../../../bus/nats/dialer.ts';
import {
  searchMs,
  searchMsMax,
} from '../../../../../domain/orchestration/sessions/leader-search.ts';

const sum = (all: readonly number[]): number => all.reduce((a, b) => a + b, 0);

test('a leader waits for as long as an agent may need whose first two tries of each kind come to nothing', () => {
  const clock = { now: 0 };
  const pace = new DialPace(
    'worker',
    () => clock.now,
    () => 1,
  );
  clock.now += searchMs.greeting;
  pace.start();
  for (const [n, ms] of searchMs.connect.entries()) {
    clock.now += ms;
    if (n < searchMs.connect.length - 1) clock.now += pace.next();
  }
  const pauses = searchMs.hello.map((_, failures) => retryPauseMs(failures, 1));
  const neededMs = clock.now + searchMs.description + sum(searchMs.hello) + sum(pauses);
  expect(searchMsMax(1)).toBeGreaterThan(neededMs);
  // one that asked in vain for long has to wait once more
  expect(searchMs.helloPauseMax).toBe(retryPauseMs(100, 1));
});

test('a thousand nodes that come at once have longer than three', () => {
  expect(searchMsMax(1_000) - searchMsMax(3)).toBeGreaterThan(15_000);
});
