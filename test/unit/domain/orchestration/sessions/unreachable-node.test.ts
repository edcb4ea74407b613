import { expect, test } from '@jest/globals';
import {
  clientProbes,
  hostProbed,
} from '../../../../../domain/orchestration/sessions/unreachable-node.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { isUnreachable } from '../../../../../domain/model/node-state.ts';
import type { Node } from '../../../../../domain/model/objects.ts';
import { patchNode } from '../../../../../domain/store/changes.ts';
import { proxyServiceOf } from '../../../../../domain/store/lookups.ts';
import { range } from '../../../../support/tier.ts';
import { clusterOf, type World } from '../planners/world.ts';
import { publish, serve, withProxy } from '../../proxy/world.ts';

const second = (world: World): Node => world.store.node('n2') as Node;

/** Six services have their only replicas on the second node, which is down. Another one runs on all nodes. */
function afterLoss(Networks: { Target: string }[]): World {
  const world = withProxy(clusterOf(8));
  world.send('network.create', { spec: { Name: 'back', Driver: 'overlay' } });
  const task = { Networks, Placement: { Constraints: ['node.id==n2'] } };
  publish(world, 'all', { host: 'all.example' }, { Mode: { Global: {} }, task: { Networks } });
  for (const n of range(0, 6)) publish(world, `db${n}`, { host: `db${n}.example` }, { task });
  world.run(1_000);
  for (const { id } of world.store.list('service')) serve(world, id);
  world.lose('n2');
  return world;
}

test('a bounded number of probes go from different nodes to different tasks', () => {
  const world = afterLoss([{ Target: 'back' }]);
  const probes = clientProbes(world.store, second(world));
  expect(probes).toHaveLength(limits.stoppedTaskProbesMax);
  expect(new Set(probes.map(({ from }) => from.nodeId)).size).toBe(probes.length);
  expect(new Set(probes.map(({ url }) => url)).size).toBe(probes.length);
});

test('on the proxy’s network, only the proxy probes, because other tasks are isolated there', () => {
  const world = afterLoss([]);
  const senders = clientProbes(world.store, second(world)).map(({ from }) => from.serviceId);
  expect(new Set(senders)).toEqual(new Set([proxyServiceOf(world.store)?.id]));
});

test('the verdict of an earlier outage does not count, whether it arrives late or an older leader has left it', () => {
  const world = afterLoss([]);
  const probed = second(world);
  const unreachableAt = world.now;
  world.apply(hostProbed(world.store, probed, false, unreachableAt));
  expect(isUnreachable(second(world))).toBe(true);
  world.back('n2');
  world.apply([patchNode('n2', { unreachableAt })]);
  expect(isUnreachable(second(world))).toBe(false);
  world.run(1_000);
  world.lose('n2');
  expect(isUnreachable(second(world))).toBe(false);
  expect(hostProbed(world.store, probed, false, world.now)).toEqual([]);
});
