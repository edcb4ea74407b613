// A move copies while the service runs, which can take hours. The target may change in that time.

import { describe, expect, test } from '@jest/globals';
import { limits } from '../../../../domain/limits.ts';
import { advanceTransfer, type Transferred } from '../../../../domain/transfers/transfer.ts';
import { putHome } from '../../../../domain/volumes/copies.ts';
import { clusterOf, replicas, type World } from '../orchestrate/world.ts';

const Resources = { Reservations: { MemoryBytes: 10e9 } };
const homeIn = (world: World): Transferred => world.store.get('home', 'data') as Transferred;
const advance = (world: World): void =>
  world.apply(advanceTransfer(world.store, homeIn(world).transfer, new Map(), world.now));
const isStopped = (world: World): boolean => world.tasks('db').some(({ displaced }) => displaced);

/** The data of `db` has been copied from n1 to n2, and its task is about to be stopped. */
function copied(): World {
  const world = clusterOf(2);
  const Mounts = [{ Type: 'volume', Source: 'data', Target: '/data' } as const];
  world.create('db', { task: { ContainerSpec: { Image: 'db:1', Mounts }, Resources } });
  world.run(10_000);
  world.send('home.move', { id: 'data', node: 'n2' });
  const home = homeIn(world);
  world.apply([putHome({ ...home, transfer: { ...home.transfer, step: 'stop' } })]);
  return world;
}

describe.each([
  {
    target: 'drained',
    spoil: (world: World) => world.node('n2', { spec: { Availability: 'drain' } }),
    repair: (world: World) => world.node('n2', { spec: { Availability: 'active' } }),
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
    const reason = expect.stringContaining('db could not run on node n2');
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
