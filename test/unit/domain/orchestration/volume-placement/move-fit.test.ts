// A move copies while the service runs, which can take hours. The target may change in that time.

import { describe, expect, test } from '@jest/globals';
import { limits } from '../../../../../domain/common/limits.ts';
import {
  advanceTransfer,
  type Transferred,
} from '../../../../../domain/volumes/transfers/transfer.ts';
import { putHome } from '../../../../../domain/orchestration/volume-placement/copies.ts';
import { clusterOf, replicas, type World } from '../planners/world.ts';

const Resources = { Reservations: { MemoryBytes: 10e9 } };
const homeIn = (world: World, name = 'db'): Transferred =>
  world.store.get('home', `${name}-data`) as Transferred;
const advance = (world: World, name = 'db'): void =>
  world.apply(advanceTransfer(world.store, homeIn(world, name).transfer, new Map(), world.now));
const isStopped = (world: World, name = 'db'): boolean =>
  world.tasks(name).some(({ displaced }) => displaced);

/** `db` and `cache` run on n1 and n2. Their data has been copied to n3, and their tasks are about to be stopped. */
function copied(resources = Resources): World {
  const world = clusterOf(3);
  for (const name of ['db', 'cache']) {
    const Mounts = [{ Type: 'volume', Source: `${name}-data`, Target: '/data' } as const];
    const ContainerSpec = { Image: 'db:1', Mounts };
    world.create(name, { task: { ContainerSpec, Resources: resources } });
    world.run(10_000);
    world.send('home.move', { id: `${name}-data`, node: 'n3' });
    const home = homeIn(world, name);
    world.apply([putHome({ ...home, transfer: { ...home.transfer, step: 'stop' } })]);
  }
  return world;
}

describe.each([
  {
    target: 'drained',
    spoil: (world: World) => world.node('n3', { spec: { Availability: 'drain' } }),
    repair: (world: World) => world.node('n3', { spec: { Availability: 'active' } }),
  },
  {
    target: 'full',
    spoil: (world: World) => world.create('other', { task: { Resources } }),
    repair: (world: World) => world.update('other', replicas(0)),
  },
])('a move whose target is $target after the copy', ({ spoil, repair }) => {
  function waiting(): World {
    const world = copied();
    spoil(world);
    world.run(10_000);
    advance(world);
    return world;
  }

  test('leaves the service running, and fails after the wait', () => {
    const world = waiting();
    const reason = expect.stringContaining('db could not run on node n3');
    expect(homeIn(world).transfer.waiting?.reason).toEqual(reason);
    world.run(limits.memberWaitMs);
    advance(world);
    expect([isStopped(world), homeIn(world).lastTransfer?.error]).toEqual([false, reason]);
  });

  test('continues when the target is usable again', () => {
    const world = waiting();
    repair(world);
    world.run(10_000);
    advance(world);
    expect(isStopped(world)).toBe(true);
  });

  test('does not wait once the service is stopping, which would only add downtime', () => {
    const world = copied();
    advance(world);
    spoil(world);
    world.run(10_000);
    advance(world);
    expect(homeIn(world).transfer).toMatchObject({ step: 'finish' });
  });
});

test.each([
  { MemoryBytes: 10e9, fitsBoth: false },
  { MemoryBytes: 7e9, fitsBoth: true },
])(
  'a second move to the same node counts the first one’s service: %j',
  ({ MemoryBytes, fitsBoth }) => {
    const world = copied({ Reservations: { MemoryBytes } });
    for (let round = 0; round < 3; round++) {
      advance(world, 'db');
      advance(world, 'cache');
      expect([isStopped(world, 'db'), isStopped(world, 'cache')]).toEqual([true, fitsBoth]);
      world.run(10_000);
    }
  },
);
