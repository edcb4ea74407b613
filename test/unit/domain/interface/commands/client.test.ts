import { expect, test } from '@jest/globals';
import { clientBar } from '../../../../../domain/interface/commands/client.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { World } from '../../orchestration/planners/world.ts';
import { clusterDraft } from './helpers.ts';

test('a client that sends too much is kept out for a while, and told of once', () => {
  const world = new World(1);
  const client = { id: 'c', spec: { Name: 'c', Labels: {}, Allow: ['read'] } };
  world.apply([
    { op: 'put', kind: 'cluster', object: clusterDraft },
    { op: 'put', kind: 'client', object: client },
  ]);
  const bar = (now: number) =>
    clientBar.decide(world.store, { now } as Parameters<typeof clientBar.decide>[1], { id: 'c' });
  const { changes } = bar(1_000);
  expect(changes).toMatchObject([
    { kind: 'client', object: { ...client, barredUntil: 1_000 + limits.clientBarredMs } },
  ]);
  world.apply(changes);
  expect(bar(2_000).changes).toEqual([]);
  expect(bar(1_000 + limits.clientBarredMs).changes).toHaveLength(1);
});
