import { expect, test } from '@jest/globals';
import { nodeHello } from '../../../../../domain/orchestration/sessions/engine-status.ts';
import {
  nodesSilent,
  nodeStops,
} from '../../../../../domain/orchestration/sessions/node-status.ts';
import type { Node } from '../../../../../domain/model/objects.ts';
import { replicas, World } from '../planners/world.ts';

const graceMs = 60_000;

/** A service with a task on each of three nodes, of which the first has said that its daemon stops. */
function build() {
  const world = new World(3);
  world.create('web', replicas(3));
  world.settle();
  const before = world.tasks('web');
  const node = (): Node => world.store.node('n1') as Node;
  const stop = (): void => world.apply(nodeStops(world.store, 'n1', world.now));
  const fallSilent = (): void =>
    world.apply(nodesSilent(world.store, ['n1'], world.now, () => false));
  const comeBack = (): void => {
    const { description } = node();
    if (description !== undefined)
      world.apply(nodeHello(world.store, 'n1', description, undefined, world.now));
  };
  const elsewhere = () =>
    world.tasks('web').filter((t) => t.nodeId !== 'n1' && t.status.state === 'running');
  stop();
  return { world, before, node, stop, fallSilent, comeBack, elsewhere };
}

test('a node that is back before anybody misses it is ready all the time', () => {
  const { world, before, node, comeBack } = build();
  world.run(2_000);
  expect(node().status.state).toBe('ready');
  comeBack();
  expect(node().status.state).toBe('ready');
  expect(node().stoppedAt).toBeUndefined();
  expect(world.tasks('web')).toEqual(before);
});

test('one that takes longer is down, says why, and has its tasks when it is back; that is no outage', () => {
  const { world, before, node, fallSilent, comeBack } = build();
  const stoppedAt = world.now;
  world.run(3_500);
  fallSilent();
  expect(node().status).toMatchObject({
    state: 'down',
    message: expect.stringMatching(/^natswarm was stopped/),
  });
  expect(node().heldUntil).toBe(stoppedAt + graceMs);
  world.run(graceMs - 3_501);
  expect(world.tasks('web')).toEqual(before);
  comeBack();
  world.run(graceMs);
  expect(world.tasks('web')).toEqual(before);
  expect(node().status).toMatchObject({ state: 'ready', message: '' });
  expect(node().outages).toBeUndefined();
});

test('one that does not come back loses them after a minute', () => {
  const { world, node, fallSilent, elsewhere } = build();
  fallSilent();
  world.run(graceMs - 1);
  expect(elsewhere()).toHaveLength(2);
  world.run(1);
  world.settle();
  expect(elsewhere()).toHaveLength(3);
  expect(node().status.state).toBe('down');
});

test('one that is drained meanwhile loses them at once', () => {
  const { world, node, fallSilent, elsewhere } = build();
  fallSilent();
  world.apply([
    {
      op: 'patch',
      kind: 'node',
      id: 'n1',
      fields: { spec: { ...node().spec, Availability: 'drain' } },
    },
  ]);
  world.run(1);
  world.settle();
  expect(elsewhere()).toHaveLength(3);
});

test('what is lost afterwards, without a word, gets no stop grace', () => {
  const { world, fallSilent, comeBack, elsewhere } = build();
  comeBack();
  fallSilent();
  world.run(15_000);
  expect(elsewhere()).toHaveLength(3);
});
