import { expect, test } from '@jest/globals';
import { ContainerIds, containerIdsMax } from '../../../engine/container-ids.ts';

test('only recent containers are remembered, and only for the node that ran them', () => {
  const ids = new ContainerIds();
  const task = (n: number, nodeId = 'n1') => ({ id: `t${n}`, nodeId });
  for (let n = 0; n <= containerIdsMax; n++) ids.set(task(n), `c${n}`);
  ids.set(task(2), undefined);
  const found = [task(0), task(1), task(2), task(1, 'n2')].map((one) => ids.get(one));
  expect(found).toEqual([undefined, 'c1', undefined, undefined]);
});
