// Whoever asks why nothing happens is told.

import { expect, test } from '@jest/globals';
import type { Node } from '../../../../../domain/model/objects.ts';
import type { Reason } from '../../../../../domain/model/reason.ts';
import {
  nodeReasons,
  serviceReasons,
} from '../../../../../domain/orchestration/planners/reasons.ts';
import { NetworkWorld } from '../allocator/world.ts';
import { replicas, World } from './world.ts';

function service(world: World, name: string): readonly Reason[] {
  const { id = '' } = world.store.serviceByName(name) ?? {};
  return serviceReasons(world.store, id, world.now);
}

function node(world: World, fields: Partial<Node>): readonly Reason[] {
  const found = world.store.node('n1');
  if (found === undefined) throw new Error('there is no node n1');
  return nodeReasons(world.store, { ...found, ...fields }, world.now);
}

test('a service that is as it should be has no reasons', () => {
  const world = new World(1);
  world.create('web', replicas(2));
  world.settle();
  expect(service(world, 'web')).toEqual([]);
  expect(node(world, {})).toEqual([]);
});

test('a global service is not as it should be before it has tasks', () => {
  const world = new World(1);
  world.create('everywhere', { Mode: { Global: {} } });
  expect(service(world, 'everywhere')).toEqual([{ kind: 'tasks-not-created' }]);
  world.settle();
  expect(service(world, 'everywhere')).toEqual([]);
});

test('tasks that no node takes are counted by what they wait for', () => {
  const world = new World(1);
  world.create('web', {
    ...replicas(2),
    task: { Placement: { Constraints: ['node.labels.disk == ssd'] } },
  });
  world.settle();
  expect(service(world, 'web')).toEqual([
    { kind: 'no-suitable-node', error: expect.stringContaining('no suitable node ('), count: 2 },
  ]);
});

test('tasks that get no address are counted, too', () => {
  const world = new NetworkWorld(1);
  world.network('a', { IPAM: { Config: [{ Subnet: '10.9.0.0/29' }] } });
  world.serve('web', { on: ['a'], replicas: 7 });
  world.settle();
  expect(service(world, 'web')).toEqual([
    { kind: 'no-address', error: expect.stringContaining('10.9.0.0/29'), count: 3 },
  ]);
});

test('a node that gets nothing says all that stands in the way', () => {
  const world = new World(1);
  const { spec } = world.store.node('n1') as Node;
  const at = Date.UTC(2026, 0, 1);
  const down = { state: 'down', message: '', addr: '' } as const;
  expect(node(world, { spec: { ...spec, Availability: 'drain' } })).toEqual([
    { kind: 'node-drained' },
  ]);
  expect(node(world, { spec: { ...spec, Availability: 'pause' } })).toEqual([
    { kind: 'node-paused' },
  ]);
  expect(node(world, { status: down })).toEqual([{ kind: 'node-not-ready', state: 'down' }]);
  expect(node(world, { status: down, engineAwaySince: at, heldUntil: at + 1 })).toEqual([
    { kind: 'engine-away', since: at },
    { kind: 'tasks-held', until: at + 1 },
  ]);
  expect(node(world, { restUntil: at, barredUntil: world.now + 1 })).toHaveLength(2);
});
