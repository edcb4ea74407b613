import { expect, test } from '@jest/globals';
import { evidenceOf } from '../../../../../../actors/manager/leader/reconcile/evidence.ts';
import type { ReconcilerPorts } from '../../../../../../actors/manager/leader/reconcile/reconciler.ts';
import { patchNode, patchOf } from '../../../../../../domain/store/changes.ts';
import { clusterOf, type World } from '../../../../domain/orchestration/planners/world.ts';

const lowDisk = { free: 1, size: 100, inodes: 0, freeInodes: 0, since: 0, usage: {} };

test.each<[string, boolean, (world: World) => unknown]>([
  ['a low disk', true, (world) => world.apply([patchNode('n1', { lowDisk })])],
  ['a removed node', true, (world) => world.apply([{ op: 'delete', kind: 'node', id: 'n1' }])],
  ['its removed service', true, (world) => world.send('service.remove', { id: 'web' })],
  ['a change of the swarm', true, (world) => world.apply([patchOf('cluster', 'c', {})])],
  ['another service', false, (world) => world.create('other')],
  ['a paused node', false, (world) => world.node('n1', { spec: { Availability: 'pause' } })],
])('whether %s makes the leader check the kept tasks: %s', (_, expected, change) => {
  const world = clusterOf(1);
  world.create('web');
  world.fate = () => ({ fails: 'starting' });
  world.run(60_000);
  const { observe } = evidenceOf({ view: world.store } as unknown as ReconcilerPorts);
  let isDue = false;
  world.onApplied = (applied) => (isDue ||= observe(applied));
  change(world);
  expect(isDue).toBe(expected);
});
