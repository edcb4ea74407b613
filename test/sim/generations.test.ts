import { describe, expect, jest, test } from '@jest/globals';
import { termMs } from '../../actors/manager/leadership/quorum.ts';
import { Manager } from '../../actors/manager/manager.ts';
import type { HandoverHost } from './handover/host.ts';
import { drawHandover, found, hasPlace, simulateHandover } from './handover/run.ts';
import { HandoverWorld } from './handover/world.ts';
import { fullTest } from '../support/full-test.ts';
import { range, sample } from '../support/tier.ts';

const calm = { seed: 1, hosts: 3 } as const;

test('one manager becomes three, three become one, and three again', async () => {
  const { failure, acknowledged, generation } = await simulateHandover(calm);
  expect(failure).toBeUndefined();
  expect(generation).toBe(4);
  expect(acknowledged).toBeGreaterThan(40);
});

test('the first manager leads its new generation without waiting for the end of a lease', async () => {
  const world = new HandoverWorld({ seed: 1, hosts: 2 });
  const [founder, joiner] = world.hosts as [HandoverHost, HandoverHost];
  try {
    await found(world);
    await world.run(5_000);
    joiner.join();
    await world.run(30_000, () => founder.generation === 2);
    const movedAt = world.clock.now();
    await world.run(30_000, () => hasPlace(world)(joiner) && founder.manager?.isLeading() === true);
    expect(world.clock.now() - movedAt).toBeLessThan(termMs.grantGap);
  } finally {
    world.end();
  }
});

test('one of several managers that restarts within its daemon waits for the end of the lease that it supported', async () => {
  const world = new HandoverWorld({ seed: 1, hosts: 2 });
  const joiner = world.hosts[1]!;
  const open = jest.spyOn(Manager, 'open');
  const newestOptions = () => open.mock.calls.findLast(([{ nodeId }]) => nodeId === joiner.id)![0];
  try {
    await found(world);
    joiner.join();
    await world.run(30_000);
    const [before, crashedAt] = [newestOptions(), joiner.process!.clock.now()];
    // The world would take the crash for a bug.
    jest.spyOn(world, 'hear').mockReturnValue();
    before.emit({ type: 'crashed', error: new Error('planted') });
    await world.run(30_000, () => newestOptions() !== before);
    expect(newestOptions().noGrantSince).toBeGreaterThanOrEqual(crashedAt);
  } finally {
    open.mockRestore();
    world.end();
  }
});

test('a machine loses its power before or behind any write to a disk', async () => {
  const { steps } = await simulateHandover(calm);
  expect(steps).toBeGreaterThan(20);
  for (const powerOffAt of sample(range(0, 2 * steps), 4)) {
    const { failure, powerCuts } = await simulateHandover({ ...calm, powerOffAt });
    if (failure !== undefined) throw new Error(`step ${powerOffAt / 2}: ${failure.message}`);
    expect(powerCuts).toBe(1);
  }
});

describe('machines lose their power at random', () => {
  test.each(sample([1, 2, 3, 4, 5, 193], 2))('seed %i', async (seed) => {
    const { failure, acknowledged, powerCuts } = await simulateHandover(drawHandover(seed));
    expect(failure).toBeUndefined();
    expect(acknowledged).toBeGreaterThan(0);
    expect(powerCuts).toBeGreaterThan(0);
  });
});

describe('messages are lost and late besides', () => {
  // of machines that lose their power while all of it goes on: servers taken out while they were away (50014, 50042), all that
  // count demoted while another one joins (50139, 50216), a joiner whose servers only do not answer (50266), two
  // that join late and have heard as much as the leader: each asked the other one to let it in (50286), a joiner that is demoted
  // before it has the state: it was refused the state, and the leader needed it (50168, 50201), one that joins a new generation
  // and loses its power before it has the state: its disk was taken for older than it had been in the one before (50765)
  test.each(
    sample([50_005, 50_014, 50_042, 50_139, 50_168, 50_201, 50_216, 50_266, 50_286, 50_765], 2),
  )('seed %i', async (seed) => {
    const options = drawHandover(seed);
    expect(options.mishapRate).toBeGreaterThan(0);
    const { failure } = await simulateHandover(options);
    expect(failure).toBeUndefined();
  });

  fullTest('every kind of message, there and back', async () => {
    const missing = new Set(
      ['seat', 'enroll', 'state', 'start check', 'survey'].flatMap((operation) =>
        ['request', 'answer'].flatMap((direction) =>
          ['lost', 'late'].map((fate) => `${operation} ${direction} ${fate}`),
        ),
      ),
    );
    // too rare for each fate to happen
    const rare = ['copies', 'forget', 'lead', 'renewal', 'manager.seated'];
    const others = new Set(rare);
    // about one seed in ten has the rarest, and each change of timing makes it another one
    for (const seed of range(1, 201)) {
      if (missing.size + others.size === 0) break;
      const options = { seed, hosts: 4, powerOffEveryMs: 20_000, mishapRate: 0.3 };
      const { failure, mishaps } = await simulateHandover(options);
      expect(failure).toBeUndefined();
      for (const kind of Object.keys(mishaps)) {
        missing.delete(kind);
        others.delete(kind.split(' ')[0] ?? '');
      }
    }
    expect([...missing, ...others]).toEqual([]);
  });
});

fullTest('a planted bug is found: a switch to another generation that is not synced', async () => {
  // at which write a loss of power does harm depends on what is written when
  for (let powerOffAt = 0; powerOffAt < 40; powerOffAt++) {
    const { failure } = await simulateHandover({ ...calm, powerOffAt, unsynced: true });
    if (failure === undefined) continue;
    expect(failure).toMatchObject({ name: 'Violation', rule: 'passage' });
    return;
  }
  throw new Error('it is not found');
});
