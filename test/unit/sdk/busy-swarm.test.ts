// A lease outlasts a burst of events, which delays responses and keeps the program busy.

import type { NatsConnection } from '@nats-io/nats-core';
import { expect, test } from '@jest/globals';
import { pause, systemClock } from '../../../lib/clock.ts';
import { EventQueue } from '../../../sdk/event-queue.ts';
import { Lease } from '../../../sdk/lease.ts';
import { ClientLink } from '../../../sdk/link.ts';
import { runUntil } from '../../../simulation/drive.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';

const { signal: never } = new AbortController();

test.each([
  [1_400, false],
  [3_100, true],
])('if each renewal takes %i ms, the lease of 3 s is lost: %s', async (delayMs, isLost) => {
  const clock = new VirtualClock();
  const connection = {
    async request() {
      if (clock.now() > 0) await pause(clock, delayMs, never);
      return { json: () => ({ ok: true, result: { Held: true } }) };
    },
    status: () => [],
    closed: () => new Promise(() => undefined),
  } as unknown as NatsConnection;
  const lease = new Lease(new ClientLink('program', connection, { clock }), 'consumer', {
    id: 'c',
  });
  const tenure = await lease.acquire(never);
  await runUntil(clock, 30_000);
  expect(tenure?.signal.aborted).toBe(isLost);
});

test('timers run while a reader works through a burst', async () => {
  let workedMs = 0;
  const queue = new EventQueue({ ...systemClock, now: () => workedMs }, 1_000, -1);
  for (let n = 1; n <= 100; n++) queue.add(n);
  let handledBefore = Infinity;
  setTimeout(() => (handledBefore = workedMs));
  for await (const n of queue) if ((workedMs = n) === 100) break;
  expect(handledBefore).toBe(10);
});
