// The managers respond, but have no leader.

import type { NatsConnection } from '@nats-io/nats-core';
import { describe, expect, test } from '@jest/globals';
import { sharedScope } from '../../../lib/scopes.ts';
import { Lease } from '../../../sdk/lease.ts';
import { ClientLink } from '../../../sdk/link.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';

const electedAt = 20_000;

function leaderless(reason: string) {
  const clock = new VirtualClock();
  const start = clock.now();
  const reply = () =>
    clock.now() - start < electedAt
      ? { ok: false, error: { code: 'Unknown', message: 'no leader', reason } }
      : { ok: true, result: { Held: true } };
  const connection = {
    request: () => Promise.resolve({ json: reply }),
    status: () => [],
    closed: () => new Promise(() => undefined),
    isClosed: () => false,
  } as unknown as NatsConnection;
  const after = async <T>(work: Promise<T>): Promise<T> => {
    work.catch(() => undefined);
    while (clock.now() - start <= electedAt + 1_000) {
      await new Promise(setImmediate);
      clock.advance(500);
    }
    return work;
  };
  return { link: new ClientLink('program', connection, { clock }), after };
}

describe.each(['no-leader', 'lost-leadership', 'no-answer'])('with %s', (reason) => {
  test('a request without a time limit outlasts the election', async () => {
    const { link, after } = leaderless(reason);
    expect(await after(link.askAgain('consumer.pull', {}))).toMatchObject({
      result: { Held: true },
    });
  });

  test('a lease is acquired after the election', async () => {
    const { link, after } = leaderless(reason);
    const lease = new Lease(link, 'consumer', { id: 'tickets' });
    expect((await after(lease.acquire(sharedScope().signal)))?.isHeld()).toBe(true);
    await lease.release();
  });

  test('a call reports it, as in 0.1', async () => {
    const { link, after } = leaderless(reason);
    const call = link.askAgain('service.create', {}, undefined, 60_000);
    await expect(after(call)).rejects.toMatchObject({ code: 'Unknown', reason });
  });
});
