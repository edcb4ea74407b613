// The managers respond, but have no leader.

import type { NatsConnection } from '@nats-io/nats-core';
import { describe, expect, test } from '@jest/globals';
import { lostLeadershipText, noLeaderText } from '../../../domain/common/errors.ts';
import { Lease } from '../../../sdk/lease.ts';
import { ClientLink } from '../../../sdk/link.ts';
import { AnySwarm } from '../../../sdk/swarm.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';

const connectionWith = (reply: () => unknown): NatsConnection =>
  ({
    request: () => Promise.resolve({ json: reply }),
    status: () => [],
    closed: () => new Promise(() => undefined),
    isClosed: () => false,
  }) as unknown as NatsConnection;

function leaderless(error: object) {
  const clock = new VirtualClock();
  let electedAt = 0;
  const connection = connectionWith(() =>
    clock.now() < electedAt ? { ok: false, error } : { ok: true, result: { Held: true } },
  );
  const duringElection = async <T>(start: () => Promise<T>, ms = 30_000): Promise<T> => {
    electedAt = clock.now() + ms;
    const work = start();
    work.catch(() => undefined);
    while (clock.now() <= electedAt + 1_000) {
      await new Promise(setImmediate);
      clock.advance(500);
    }
    return work;
  };
  const warnings: string[] = [];
  const onWarning = (text: string): unknown => warnings.push(text);
  const link = new ClientLink('program', connection, { clock, onWarning });
  const wait = (signal?: AbortSignal) =>
    link.withLeader(() => link.requestWithRetry('consumer.pull', {}), signal);
  return { link, wait, warnings, duringElection };
}

const noLeader = { code: 'Unknown', reason: 'no-leader' };

describe.each<[string, Record<string, string>]>([
  ['no-leader', noLeader],
  ['lost-leadership', { code: 'Unknown', reason: 'lost-leadership' }],
  ['no-answer', { code: 'DeadlineExceeded', reason: 'no-answer' }],
  ['no-leader of 0.1', { code: 'Unknown', message: noLeaderText }],
  ['lost-leadership of 0.1', { code: 'Unknown', message: lostLeadershipText }],
  ['no-answer of 0.1', { code: 'DeadlineExceeded', message: 'context deadline exceeded' }],
])('with %s', (_, error) => {
  test('a wait for the leader outlasts the election', async () => {
    const { wait, duringElection } = leaderless(error);
    expect(await duringElection(wait)).toMatchObject({ result: { Held: true } });
  });

  test('a lease warns, and is acquired after the election', async () => {
    const { link, warnings, duringElection } = leaderless(error);
    const lease = new Lease(link, 'consumer', { id: 'tickets' });
    expect(
      (await duringElection(() => lease.acquire(new AbortController().signal)))?.isHeld(),
    ).toBe(true);
    expect(warnings).toEqual([expect.stringContaining('no leader')]);
    await lease.release();
  });

  test.each(['ask', 'askUntil'] as const)('%s reports it, as in 0.1', async (method) => {
    const { link, duringElection } = leaderless(error);
    const call = () => new AnySwarm(link)[method]('service.list', {});
    await expect(duringElection(call)).rejects.toMatchObject(error);
  });
});

test('each long election has one warning for all who wait, and a short one has none', async () => {
  const { wait, warnings, duringElection } = leaderless(noLeader);
  const counts = [];
  for (const ms of [9_000, 60_000, 9_000, 60_000]) {
    await duringElection(() => Promise.all([wait(), wait()]), ms);
    counts.push(warnings.length);
  }
  expect(counts).toEqual([0, 1, 1, 2]);
});

test('a signal ends the wait', async () => {
  const { link, wait, duringElection } = leaderless(noLeader);
  const end = new AbortController();
  link.clock.setTimeout(() => end.abort('enough'), 2_000);
  await expect(duringElection(() => wait(end.signal))).rejects.toBe('enough');
});

test('a call stays undecided if its response is lost, and its repetition finds no leader', async () => {
  const errors = [{ code: 'Unavailable' }, noLeader];
  const connection = connectionWith(() => ({ ok: false, error: errors.shift() }));
  const call = new AnySwarm(new ClientLink('program', connection)).service('web').scale(2);
  await expect(call).rejects.toMatchObject({ code: 'Unknown', reason: 'no-answer' });
});

test('a push that has begun outlasts an election', async () => {
  const node = { NodeID: 'a', Pin: { key: 'app' } };
  const replies = [
    { ok: true, result: [{ ...node, State: 'fetching' }] },
    { ok: false, error: noLeader },
    { ok: true, result: [{ ...node, State: 'here' }] },
  ];
  const swarm = new AnySwarm(
    new ClientLink(
      'program',
      connectionWith(() => replies.shift()),
    ),
  );
  expect(await swarm.pushImage('app')).toMatchObject([{ State: 'here' }]);
});
