import { expect, test } from '@jest/globals';
import { LoadWatch } from '../../../../api/watch/loads.ts';
import { FakeSwarm } from '../../../support/api.ts';

test('a node’s first load is passed on at once, and later ones together', () => {
  const swarm = new FakeSwarm();
  let now = 0;
  const watch = new LoadWatch(swarm, () => now);
  const takenAfter = (id: string): unknown => {
    for (const listener of swarm.loads) listener(id, { cpu: 1, memory: 1, disk: 1 });
    return watch.take(Number)?.map(([number]) => number);
  };
  watch.take(Number);
  expect(['1', '2', '1'].map(takenAfter)).toEqual([[1], [2], undefined]);
  now = 10_000;
  expect(takenAfter('2')).toEqual([1, 2]);
});
