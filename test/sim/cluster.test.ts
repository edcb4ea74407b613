import { describe, expect, test } from '@jest/globals';
import { drawOptions, operationKinds, type SimBounds, type SimOptions } from './options.ts';
import { plantedBugs } from './planted.ts';
import { simulate } from './run.ts';
import { runSeed } from './seed.ts';
import { fullTest } from '../support/full-test.ts';
import { isFull, sample, seedsToRun } from '../support/tier.ts';

const bounds = { safetyMs: 90_000 };

describe('a simulated cluster keeps its rules and converges', () => {
  // Chosen for what they draw: many nodes, one node, every kind of fault, a busy log, much loss;
  // the last three: histories, loads of nodes and specs near their limits.
  test.each(sample([3, 6, 17, 23, 58, 205, 240, 364, 204, 268, 606], 2))(
    'seed %i',
    async (seed) => {
      const result = await simulate(drawOptions(seed, bounds));
      if (result.failure !== undefined) throw result.failure;
      expect(result.acknowledged).toBeGreaterThan(0);
      expect(result.faults).toBeGreaterThan(0);
    },
  );
});

// each of these has found a bug
for (const seed of seedsToRun(isFull ? [546, 400_551, 910_242, 2_000_735, 2_000_995] : []))
  test(`a run of full length with changes of managers, seed ${seed}`, async () => {
    const { failure } = await runSeed({ seed, bounds: {}, plant: '' });
    expect(failure).toBeUndefined();
  });

fullTest('each operation is done, and its requests and answers are lost and late', async () => {
  const kinds = ['cluster.update', 'node.pin', 'node.update', 'renewal'].flatMap((operation) =>
    ['request', 'answer'].flatMap((way) => [
      `${operation} ${way} lost`,
      `${operation} ${way} late`,
    ]),
  );
  const missing = new Set(kinds);
  // one run need not come to all of them
  for (let seed = 3; seed < 9 && missing.size > 0; seed++) {
    const { failure, operations, mishaps } = await simulate(busy(seed));
    if (failure !== undefined) throw failure;
    expect(Object.keys(operations).toSorted()).toEqual(operationKinds.toSorted());
    for (const kind of kinds) if ((mishaps[kind] ?? 0) > 0) missing.delete(kind);
  }
  expect([...missing]).toEqual([]);
});

/** Operations of all kinds, and little else. */
function busy(seed: number): SimOptions {
  const options = drawOptions(seed, { safetyMs: 900_000, managers: 3, faults: [] });
  return {
    ...options,
    operations: Object.fromEntries(
      operationKinds.map((kind) => [kind, 1]),
    ) as typeof options.operations,
    operationEveryMs: 500,
    mishapRate: 0.3,
    commandEveryMs: 60_000,
    burstRate: 0,
    servicesMax: 1,
    nodes: 5,
  };
}

test('a seed runs the same way every time', async () => {
  const [first, second] = [
    await simulate(drawOptions(12, bounds)),
    await simulate(drawOptions(12, bounds)),
  ];
  expect(second).toEqual(first);
});

describe('a planted bug is found', () => {
  // Each by one of its seeds: a change elsewhere moves the course of a run, and with it the one chance that some bugs have.
  const bugs: [string, string, { seeds: number[] } & SimBounds][] = [
    ['acknowledge-before-commit', 'acknowledged', { seeds: [12, 13, 14] }],
    ['no-cas', 'log', { seeds: [12, 13, 14], managers: 3 }],
    // see stale-leader.test.ts for what it takes
    ['no-epoch-check', 'epoch', { seeds: [0, 2005, 1038], managers: 3, faults: ['staleLeader'] }],
    ['start-twice', 'started', { seeds: [12, 13, 14] }],
    // the leader refuses it before a check of the simulation sees it
    ['resurrected-task', 'InvariantError', { seeds: [5, 6, 10], managers: 3 }],
    ['dropped-key', 'keys', { seeds: [12, 13, 14], managers: 3 }],
    ['dropped-pin', 'pins', { seeds: [12, 13, 14], managers: 3 }],
    ['needless-replacement', 'reason', { seeds: [14, 15, 16], managers: 3 }],
    ['unawaited-job', 'release', { seeds: [4, 5, 17], safetyMs: 150_000 }],
    [
      'engine-unnoticed',
      'engine',
      { seeds: [13, 11, 10], safetyMs: 150_000, faults: ['engineLost'] },
    ],
  ];
  test.each(sample(bugs, 2))('%s', async (bug, rule, { seeds, ...drawn }) => {
    for (const seed of seeds) {
      const drawnOptions = drawOptions(seed, { ...bounds, ...drawn });
      const { failure } = await simulate(drawnOptions, plantedBugs[bug]);
      if (failure === undefined) continue;
      const { name, rule: broken = name } = failure as Error & { readonly rule?: string };
      expect(broken).toBe(rule);
      return;
    }
    throw new Error(`${bug} is not found by seeds ${seeds.join(', ')}`);
  });
});
