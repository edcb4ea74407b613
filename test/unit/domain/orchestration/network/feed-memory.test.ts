import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from '@jest/globals';
import { FeedWorld } from './feed.ts';
import { put } from './state.ts';

test('a node keeps nothing of the table changes that its netplane has applied', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const ingress = put.network('ing', 9, { Ingress: true });
  const world = await FeedWorld.begin([put.cluster(), put.node('n1'), ingress]);
  const node = world.join('n1');
  // each change resolves with an object, whose collection can be observed
  const results: WeakRef<object>[] = [];
  const apply = async (): Promise<object> => {
    const result = {};
    results.push(new WeakRef(result));
    return result;
  };
  Object.assign(node.netplane, { guarded: () => ({ apply }) });
  node.crash();
  for (let job = 0; job < 20; job++) {
    await world.commit(put.task(`t${job}`, 'n1', ['ing']));
    await world.go(100);
  }
  await nextTurn();
  collect();
  expect(results.length).toBeGreaterThanOrEqual(20);
  expect(results.filter((one) => one.deref() !== undefined)).toEqual([]);
});
