import { afterEach, expect, test } from '@jest/globals';
import { StarvedSwarm } from '../support/starved.ts';

let swarm: StarvedSwarm | undefined;
afterEach(() => swarm?.hosts.down(), 60_000);

test('managers with slow disks keep accepting writes, and fail over quickly once the disks are fast', async () => {
  swarm = await StarvedSwarm.start('natswarm');
  for (const starvation of [{ flushMs: 500 }, { flushMs: 100, fault: 'stall' }] as const) {
    const { gapMs, lost, forced } = await swarm.measure(starvation);
    expect(gapMs).toBeLessThan(6_000);
    expect({ lost, forced }).toEqual({ lost: [], forced: 0 });
  }
  // the servers elect a leader by themselves, which may take them several rounds
  const loss = await swarm.measure({ flushMs: 100, fault: 'power' });
  expect(loss.gapMs).toBeLessThan(30_000);
  expect(loss.lost).toEqual([]);

  await swarm.recover();
  const { gapMs, lost } = await swarm.measure({ fault: 'power' });
  expect(gapMs).toBeLessThan(4_000);
  expect(lost).toEqual([]);
}, 300_000);

test('with --fast-elections=false, the servers replace a lost leader without a forced election', async () => {
  swarm = await StarvedSwarm.start('natswarm', ['--fast-elections=false']);
  const { gapMs, lost, forced } = await swarm.measure({ fault: 'power' });
  expect({ lost, forced }).toEqual({ lost: [], forced: 0 });
  expect(gapMs).toBeGreaterThan(3_000);
  expect(gapMs).toBeLessThan(30_000);
}, 180_000);
