import { expect, test } from '@jest/globals';
import { handOver } from '../../../../../actors/manager/leadership/handover.ts';
import { preVote } from '../../../../../actors/manager/leadership/leadership.ts';
import { isSupportPending } from '../../../../../actors/manager/leadership/quorum.ts';
import type { LogSurvey } from '../../../../../domain/managers/membership/plan.ts';
import { Store } from '../../../../../domain/store/store.ts';
import { runUntil } from '../../../../../simulation/drive.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

interface Scene {
  readonly logLeader?: string;
  /** Before now, ms. */
  readonly heard?: Readonly<Record<string, number>>;
  readonly managers?: readonly string[];
  readonly survey?: () => Promise<LogSurvey>;
  readonly finish?: () => Promise<void>;
}

/** The leader a ends. Gives what it did, in its order, and whom it named. */
async function handedOver(scene: Scene) {
  const { logLeader = 'b', heard = { b: 10, c: 20 }, managers = ['a', 'b', 'c'] } = scene;
  const clock = new VirtualClock();
  clock.advance(60_000);
  const done: string[] = [];
  const named = handOver({
    clock,
    report: (event) => done.push(event),
    nodeId: 'a',
    managers: () => managers,
    replica: { store: new Store() },
    group: {
      survey: scene.survey ?? (() => Promise.resolve({ leader: logLeader } as LogSurvey)),
      transferLeadership: async (to) => void done.push(`log to ${to}`),
    },
    acknowledgedAt: (id) => (id in heard ? 60_000 - (heard[id] ?? 0) : undefined),
    finish: scene.finish ?? (async () => void done.push('finished')),
  });
  await runUntil(clock, 70_000);
  return { done, named: await named };
}

test('the successor is not where the log is led, and has acknowledged the last heartbeats', async () => {
  expect(await handedOver({})).toEqual({ done: ['finished'], named: 'c' });
  expect(await handedOver({ logLeader: 'c' })).toEqual({ done: ['finished'], named: 'b' });
  expect(await handedOver({ heard: { b: 10, c: 5_000 } })).toMatchObject({ named: 'b' });
  expect(await handedOver({ heard: {} })).toEqual({ done: ['finished'], named: undefined });
});

test('the log gets another leader first, while commands go on', async () => {
  const expected = { done: ['log to c', 'finished'], named: 'b' };
  expect(await handedOver({ logLeader: 'a' })).toEqual(expected);
  const pair = { logLeader: 'a', managers: ['a', 'b'], heard: { b: 10 } };
  expect(await handedOver(pair)).toEqual({ done: ['log to b', 'finished'], named: 'b' });
});

test('neither servers that do not reply nor a record without an outcome hold it up', async () => {
  const never = () => new Promise<never>(() => undefined);
  expect(await handedOver({ survey: never, finish: never })).toEqual({ done: [], named: 'b' });
  const failing = () => Promise.reject(new Error('planted'));
  const expected = { done: ['handover_incomplete', 'finished'], named: 'b' };
  expect(await handedOver({ survey: failing })).toEqual(expected);
});

test('a single manager hands nothing over', async () => {
  expect(await handedOver({ managers: ['a'] })).toEqual({ done: [], named: undefined });
});

test.each([
  ['abc', { b: true, c: false }, true],
  ['abc', { b: true, c: true }, false],
  ['abc', { b: true }, false],
  ['ab', { b: false }, false],
  ['abcde', { b: true, c: true, d: false }, true],
  ['abcde', { b: true, c: true, d: true, e: false }, false],
  ['abc', { b: true, joiner: false }, false],
])('managers %s with the answers %j: the leader a waits for support: %s', (ids, support, waits) => {
  expect(isSupportPending(ids.split(''), new Map(Object.entries(support)))).toBe(waits);
});

test('a pre-vote ends with the reply that completes the majority', async () => {
  const request = (subject: string): Promise<unknown> =>
    subject.includes('.b.') ? Promise.resolve({ silent: true }) : new Promise(() => undefined);
  const body = { generation: 1, epoch: 2, nodeId: 'a' };
  expect(await preVote({ request }, ['a', 'b', 'c'], body)).toBe(true);
});
