import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { quietCluster, tasks, updates, type Work, workOf } from './work.ts';
import type { Cluster } from './world/cluster.ts';

/** Allowed growth of the counters below, which are exact. The benchmark `cpu` measures CPU time. */
const margin = 1.05;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await quietCluster();
});
afterAll(() => cluster.end());

/** Lower a figure that has improved. Raise one only for a reason, which the commit gives. */
test.each<[string, number, typeof updates, Work]>([
  ['updates', 2_000, updates, { records: 0.07, bytes: 523, messages: 0.002, turns: 0.3 }],
  ['tasks', 1_000, tasks, { records: 0.151, bytes: 660, messages: 1.2, turns: 5.8 }],
])('%s cost no more than before', async (_name, count, act, before) => {
  const now = await workOf(cluster, count, act);
  const figures = Object.keys(before) as (keyof Work)[];
  const grown = figures.filter((figure) => now[figure] > before[figure] * margin);
  expect(grown.map((figure) => `${figure}: ${before[figure]} -> ${now[figure]}`)).toEqual([]);
});
