import { describe, expect, test } from '@jest/globals';
import type { Manager } from '../../../../../actors/manager/manager.ts';
import {
  GenerationHandover,
  type LogServers,
  untilForgotten,
} from '../../../../../actors/node/manager/generation-handover.ts';
import type { LogMembership } from '../../../../../actors/node/manager/log-membership.ts';
import type { Journal } from '../../../../../bus/ports.ts';
import { timeoutOn } from '../../../../../lib/clock.ts';
import { settle } from '../../../../support/settle.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';

const scope = new AbortController().signal;

const patienceMs = 3_000;

/** The disk of a manager `a` in generation 2. */
function disk(role: Partial<LogMembership>, servers: Partial<LogServers> = {}) {
  let place: LogMembership = { nodeId: 'a', generation: 2, form: 'several', ...role };
  const clock = new VirtualClock();
  const journals = new Set([2]);
  const handover = new GenerationHandover({
    own: {
      get membership() {
        return place;
      },
      moveTo: (next) => {
        place = next;
      },
    },
    files: {
      beginGeneration: (generation) => {
        journals.add(generation);
        return Promise.resolve();
      },
      journal: () => ({ load: () => Promise.resolve({ checkpoint: { seq: 73 } }) }) as Journal,
      keepOnly: (generation) => {
        for (const other of journals) if (other !== generation) journals.delete(other);
      },
      writePeers: () => undefined,
    },
    servers: {
      ready: () => Promise.resolve(),
      create: () => Promise.resolve(),
      copied: () => Promise.resolve(),
      foundingDeadline: () => timeoutOn(clock, patienceMs),
      ...servers,
    },
    clock,
    others: { fetchState: () => Promise.resolve(), begun: () => Promise.resolve() },
    report: () => undefined,
  });
  return { handover, place: () => place, journals, clock };
}

const next = { generation: 3, form: 'alone', founder: 'a' } as const;
const manager = {
  view: () => ({
    cluster: () => ({ log: { generation: 2, form: 'several', next } }),
    managers: () => [],
  }),
  snapshot: () => ({ seq: 73 }),
} as unknown as Pick<Manager, 'view' | 'snapshot'>;

test.each(['advance', 'retreat'] as const)(
  'the answer that a manager counts comes when the next generation has begun (%s): that one is kept',
  async (way) => {
    const { handover, place, journals } = disk({ joining: true });
    let answer = (): void => undefined;
    const told = new Promise<{ index: number; result: unknown }>((resolve) => {
      answer = () => resolve({ index: 73, result: {} });
    });
    const confirming = handover.confirm({ command: () => told }, scope);
    await settle();
    const leaving = handover[way](manager, scope);
    answer();
    await Promise.all([confirming, leaving]);
    expect([...journals]).toContain(3);
    expect(place()).toEqual({ nodeId: 'a', generation: 3, form: 'alone', founding: { after: 73 } });
  },
);

describe('the founder of a log of several managers', () => {
  const fail = (): Promise<void> => Promise.reject(new Error('timeout'));
  const hang = (): Promise<void> => new Promise(() => undefined);
  /** The outcome at the time limit. */
  async function found(servers: Partial<LogServers>) {
    const { handover, place, clock } = disk({ founding: { after: 73 } }, servers);
    let isOpen: unknown = 'pending';
    const note = (outcome: unknown): unknown => (isOpen = outcome);
    handover.open(false, scope).then(note, note);
    while (clock.now() < patienceMs) {
      await settle();
      clock.advance(100);
    }
    await settle();
    return { isOpen, ...place() };
  }

  test('retries a failed creation', async () => {
    let attempts = 0;
    const create = (): Promise<void> => (++attempts < 3 ? fail() : Promise.resolve());
    expect(await found({ create })).toMatchObject({ isOpen: true, generation: 2, form: 'several' });
    expect(attempts).toBe(3);
  });
  test.each([
    ['each creation fails', { create: fail }],
    ['the creation is pending', { create: hang }],
    ['the readiness check is pending', { ready: hang }],
  ])('continues alone at the time limit if %s', async (_, servers) => {
    expect(await found(servers)).toMatchObject({ isOpen: false, generation: 3, form: 'alone' });
  });
});

describe('a server that was taken out of the group while it was away', () => {
  type Look = 'in' | 'out' | 'silent';
  /** What its manager sees, second by second; answers when it finds that its server is forgotten, s. */
  async function foundAfter(look: (second: number) => Look): Promise<number | undefined> {
    const clock = new VirtualClock();
    let found: number | undefined;
    const isMember = (): Promise<boolean> => {
      const now = look(clock.now() / 1_000);
      return now === 'silent'
        ? Promise.reject(new Error('no leader'))
        : Promise.resolve(now === 'in');
    };
    const end = new AbortController();
    untilForgotten({ isMember }, clock, end.signal).then(
      () => (found = clock.now() / 1_000),
      () => undefined,
    );
    for (let second = 0; second < 120 && found === undefined; second++) {
      await settle();
      clock.advance(1_000);
    }
    end.abort();
    return found;
  }

  test('is found when the others have long gone on without it', async () => {
    expect(await foundAfter(() => 'out')).toBeGreaterThanOrEqual(20);
  });
  test('is found after it was a member', async () => {
    expect(await foundAfter((second) => (second < 1 ? 'in' : 'out'))).toBeLessThanOrEqual(36);
  });
  test.each<[string, (second: number) => Look]>([
    ['it is there', () => 'in'],
    ['the JetStream cluster has no leader', () => 'silent'],
    ['it comes in within the time', (second) => (second < 15 ? 'out' : 'in')],
    ['it is there now and then', (second) => (second % 20 < 15 ? 'out' : 'in')],
    [
      'the JetStream cluster has no leader now and then',
      (second) => (second % 20 < 15 ? 'out' : 'silent'),
    ],
  ])('is none: %s', async (_, look) => {
    expect(await foundAfter(look)).toBeUndefined();
  });
});
