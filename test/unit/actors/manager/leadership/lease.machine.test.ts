import { expect, test } from '@jest/globals';
import { createActor } from 'xstate';
import {
  holdsLease,
  leaseLogic,
  type LeaseMachinePorts,
} from '../../../../../actors/manager/leadership/lease.machine.ts';
import type { HeartbeatReply } from '../../../../../bus/bodies.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

function buildLease(managers: readonly string[], ownFrom = 0) {
  const clock = new VirtualClock();
  const scope = new AbortController();
  const replies = new Map<string, HeartbeatReply>();
  const ids = { now: managers };
  const held: boolean[] = [];
  const ends: string[] = [];
  const heartbeatOf: string[] = [];
  const events: string[] = [];
  const broken = new Set<string>();
  const log = { index: 1 };
  const ports: LeaseMachinePorts = {
    clock,
    nodeId: 'a',
    epoch: 3,
    managers: () => ids.now,
    listeners: () => ids.now,
    ownFrom,
    index: () => log.index,
    heartbeat: (manager) => {
      heartbeatOf.push(manager);
      if (broken.has(manager)) return Promise.reject(new Error('bug'));
      return Promise.resolve(replies.get(manager));
    },
    report: (event) => void events.push(event),
    onLease: (is) => void held.push(is),
    onEnd: (why) => void ends.push(why),
  };
  const actor = createActor(leaseLogic(ports), { clock, input: scope.signal });
  actor.start();
  const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  const go = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 50) {
      clock.advance(Math.min(50, left));
      await settle();
    }
  };
  const answer = (manager: string, reply: Partial<HeartbeatReply> = {}): void =>
    void replies.set(manager, { ok: true, epoch: 3, kept: 0, ...reply });
  const holds = (): boolean => holdsLease(ports, actor.getSnapshot().context);
  const seen = { events, held, ends, heartbeatOf };
  return { actor, broken, scope, replies, ids, log, go, answer, holds, ...seen };
}

test('a manager that is alone has the lease at once and for good', async () => {
  const lease = buildLease(['a']);
  expect(lease.held).toEqual([true]);
  await lease.go(60_000);
  expect(lease.held).toEqual([true]);
  expect(lease.heartbeatOf).toEqual([]);
});

test('a heartbeat that fails is reported, and as one without an answer', async () => {
  const lease = buildLease(['a', 'b', 'c']);
  lease.broken.add('b');
  lease.answer('c');
  await lease.go(300);
  expect(lease.held).toEqual([true]);
  expect(lease.events).toContain('heartbeat_failed');
});

test('the lease is there with a majority’s answers and gone a second after the last heartbeat that was answered', async () => {
  const lease = buildLease(['a', 'b', 'c']);
  expect(lease.holds()).toBe(false);
  lease.answer('b');
  await lease.go(300);
  expect(lease.held).toEqual([true]);
  lease.replies.clear();
  await lease.go(900);
  expect(lease.holds()).toBe(true);
  await lease.go(300);
  expect(lease.holds()).toBe(false);
  expect(lease.held).toEqual([true, false]);
  expect(lease.ends).toEqual([]);
});

test('who does not support the leader does not count', async () => {
  const lease = buildLease(['a', 'b', 'c']);
  lease.answer('b', { ok: false });
  lease.answer('c', { ok: false });
  await lease.go(2_000);
  expect(lease.held).toEqual([]);
});

test('one that joins counts from then on', async () => {
  const lease = buildLease(['a']);
  lease.ids.now = ['a', 'b'];
  expect(lease.holds()).toBe(false);
  await lease.go(300);
  expect(lease.held).toEqual([true, false]);
  lease.answer('b');
  await lease.go(300);
  expect(lease.held).toEqual([true, false, true]);
});

test('a leader that has just supported another has no lease yet', async () => {
  const lease = buildLease(['a', 'b', 'c'], 700);
  lease.answer('b');
  await lease.go(650);
  expect(lease.held).toEqual([]);
  await lease.go(350);
  expect(lease.held).toEqual([true]);
});

test('a higher epoch ends the term', async () => {
  const lease = buildLease(['a', 'b', 'c']);
  lease.answer('b');
  await lease.go(300);
  lease.answer('c', { ok: false, epoch: 4 });
  await lease.go(300);
  expect(lease.held).toEqual([true, false]);
  expect(lease.ends).toEqual(['newer epoch']);
});

test('without a majority for fifteen seconds the leader lets go', async () => {
  const lease = buildLease(['a', 'b', 'c']);
  await lease.go(14_900);
  expect(lease.ends).toEqual([]);
  await lease.go(200);
  expect(lease.ends).toEqual(['no majority']);
});

test('after the end of its scope no manager gets a heartbeat any more', async () => {
  const lease = buildLease(['a', 'b', 'c']);
  await lease.go(300);
  lease.scope.abort();
  const before = lease.heartbeatOf.length;
  await lease.go(1_000);
  expect(lease.heartbeatOf).toHaveLength(before);
});

test('what the others have on their disks is remembered', async () => {
  const lease = buildLease(['a', 'b', 'c']);
  lease.answer('b', { kept: 17 });
  await lease.go(300);
  expect([...lease.actor.getSnapshot().context.kept]).toEqual([['b', 17]]);
});

test('heartbeats are half as frequent while nothing is written and all managers acknowledge', async () => {
  const lease = buildLease(['a', 'b', 'c']);
  const roundsInFiveSeconds = async (each = (): unknown => undefined): Promise<number> => {
    for (let step = -10; step < 50; step++) {
      if (step === 0) lease.heartbeatOf.length = 0;
      each();
      await lease.go(100);
    }
    return lease.heartbeatOf.filter((id) => id === 'b').length;
  };
  lease.answer('b');
  expect(await roundsInFiveSeconds()).toBe(20);
  lease.answer('c');
  expect(await roundsInFiveSeconds()).toBe(10);
  expect(await roundsInFiveSeconds(() => (lease.log.index += 1))).toBe(20);
  expect(await roundsInFiveSeconds()).toBe(10);
  lease.answer('c', { ok: false });
  expect(await roundsInFiveSeconds()).toBe(20);
  expect(lease.held).toEqual([true]);
});
