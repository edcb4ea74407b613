// Clusters whose tasks are on networks.

import { describe, expect, test } from '@jest/globals';
import { LocalTable } from '../../actors/agent/local-table.ts';
import { TableFeed } from '../../actors/manager/leader/network/table-feed.ts';
import { drawOptions, type SimOptions } from './options.ts';
import { replaceMethods } from './planted.ts';
import { simulate } from './run.ts';
import { fullTest } from '../support/full-test.ts';
import { isFull, sample } from '../support/tier.ts';

/** Clients make and remove networks, and services on them. */
const networked = (options: SimOptions): SimOptions => ({ ...options, networksMax: 3 });

const take = Reflect.get(LocalTable.prototype, 'applyChange') as LocalTable['applyChange'];
function takeOnly(this: LocalTable, { put: rows }: Parameters<typeof take>[0]): void {
  take.call(this, { put: rows, remove: [] });
}
/** Nothing happens but what clients ask for. */
const calm = (seed: number): SimOptions => ({
  ...networked(drawOptions(seed, { safetyMs: 200_000, faults: [], managers: 3 })),
  nodes: 6,
  messageLossRate: 0,
  logTroubleRate: 0,
  mishapRate: 0,
});

test.each(sample([3, 6, 17, 23, 58, 205], 1))(
  'nodes know of each task that runs, and of nothing else (seed %i)',
  async (seed) => {
    const { failure } = await simulate(networked(drawOptions(seed, { safetyMs: 90_000 })));
    if (failure !== undefined) throw failure;
  },
);

fullTest('and of all of them where nothing fails', async () => {
  const { failure, acknowledged } = await simulate(calm(1));
  if (failure !== undefined) throw failure;
  expect(acknowledged).toBeGreaterThan(0);
});

if (isFull)
  describe('a planted bug is found:', () => {
    test.each<[string, string, () => () => void]>([
      [
        'a task that is shown before nodes know of it',
        'serving',
        () => replaceMethods(TableFeed.prototype, { settled: () => Promise.resolve() }),
      ],
      [
        'a node that keeps tasks that have ended',
        'tables',
        () => replaceMethods(LocalTable.prototype, { applyChange: takeOnly }),
      ],
    ])('%s', async (_, rule, bug) => {
      let failure: Error | undefined;
      // not every run comes to what a bug is about
      for (let seed = 1; seed <= 8 && failure === undefined; seed++)
        ({ failure } = await simulate(calm(seed), { plant: bug }));
      expect(failure).toMatchObject({ name: 'Violation', rule });
    });
  });
