import { expect, test } from '@jest/globals';
import { TableFeed } from '../../../../../../actors/manager/leader/network/table-feed.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { NetworkWorld } from '../../../../domain/orchestration/allocator/world.ts';

test('nodes of a network that is removed are not late with what they were told of it before', () => {
  const world = new NetworkWorld();
  const network = world.network('back');
  const service = world.serve('web', { on: [network] });
  world.run(1_000);
  const clock = new VirtualClock();
  const told: string[] = [];
  const late: string[] = [];
  const feed = new TableFeed(network, {
    view: world.store,
    clock,
    send: (nodeIds) => told.push(...nodeIds),
    isAwaited: () => true,
    giveUp: (nodeIds) => late.push(...nodeIds) > 0,
    report: () => undefined,
  });
  const [node] = [...world.store.list('node')];
  feed.touch([`network/${network}`]);
  clock.advance(100);
  expect(told).toEqual([node?.id]);
  world.command('service.remove', { id: service });
  world.run(1_000);
  world.apply([{ op: 'delete', kind: 'network', id: network }]);
  feed.touch([`network/${network}`, `node/${node?.id}`]);
  clock.advance(10_000);
  expect(feed.isOver).toBe(true);
  expect(late).toEqual([]);
});

test('in a large network, changes of nodes alone are sent together, unless a task waits for them', () => {
  const world = new NetworkWorld(100);
  world.run(1_000);
  const clock = new VirtualClock();
  const sentAt: number[] = [];
  const feed = new TableFeed(world.ingress()!.id, {
    view: world.store,
    clock,
    send: () => sentAt.push(clock.now()),
    isAwaited: () => false,
    giveUp: () => true,
    report: () => undefined,
  });
  for (const { id } of [...world.store.list('node')].slice(0, 15)) {
    world.apply([{ op: 'delete', kind: 'node', id }]);
    feed.touch([`node/${id}`]);
    clock.advance(100);
  }
  expect(sentAt).toEqual([3, 993]);
  void feed.settled();
  clock.advance(10);
  expect(sentAt).toEqual([3, 993, 1_503]);
});
