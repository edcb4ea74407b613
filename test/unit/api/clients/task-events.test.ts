import { expect, test } from '@jest/globals';
import * as v from 'valibot';
import { EventFeed, type PlacedEvent } from '../../../../api/clients/event-feed.ts';
import { eventKinds } from '../../../../domain/interface/events/schemas.ts';
import type { Node } from '../../../../domain/model/objects.ts';
import { type Applied, patchNode } from '../../../../domain/store/changes.ts';
import type { View } from '../../../../domain/store/view.ts';
import { World } from '../../domain/orchestration/planners/world.ts';

/** Three running tasks on one node, and the events from then on. */
function running(): { readonly world: World; readonly events: PlacedEvent[] } {
  const world = new World(1);
  world.create('web', { Mode: { Replicated: { Replicas: 3 } } });
  world.settle();
  const feed = new EventFeed(1, world.store.index);
  const events: PlacedEvent[] = [];
  world.onApplied = (applied: readonly Applied[]) => {
    for (const event of feed.take(applied, world.store.index, world.now, [], world.store)) {
      expect(eventKinds[event.kind].actions).toContain(event.action);
      v.parse(eventKinds[event.kind].data, event.data);
      events.push(event);
    }
  };
  return { world, events };
}

const withAction = (events: readonly PlacedEvent[], wanted: string): readonly PlacedEvent[] =>
  events.filter(({ action }) => action === wanted);
const down = { state: 'down', message: '', addr: '' } as const;

test('a shutdown request repeats `running`, and only a start has `isNewState`', () => {
  const { world, events } = running();
  for (const Replicas of [0, 1]) {
    world.update('web', { Mode: { Replicated: { Replicas } } });
    world.settle();
  }
  const flags = withAction(events, 'running').map(({ data }) => data['isNewState']);
  expect(flags).toEqual([false, false, false, true]);
});

test('each unfinished task of a lost node has one `lost` event, after the node’s own', () => {
  const { world, events } = running();
  const [failed, ...others] = world.tasks('web');
  if (failed) world.report(failed, 'failed');
  events.length = 0;
  world.lose('n1');
  world.run(2 * 3_600_000);
  expect(events[0]).toMatchObject({ kind: 'node', action: 'down', part: 0 });
  expect(withAction(events, 'lost')).toMatchObject(
    others.map(({ id }, i) => ({
      name: 'web',
      part: 1 + i,
      data: { id, node: 'n1', state: 'running', isNewState: false },
    })),
  );
});

test('tasks are lost when the grace period of their node expires, and not again', () => {
  const { world, events } = running();
  world.apply([patchNode('n1', { status: down, heldUntil: world.now + 60_000 })]);
  world.run(59_000);
  expect(withAction(events, 'lost')).toEqual([]);
  world.run(2_000);
  world.node('n1', { spec: { Availability: 'pause' } });
  expect(withAction(events, 'lost')).toHaveLength(3);
});

test('lost tasks have the same IDs whatever the order of a manager’s index', () => {
  const { store } = running().world;
  const before = store.node('n1') as Node;
  const change: Applied = { kind: 'node', id: 'n1', before, after: { ...before, status: down } };
  const reversed = {
    node: (id: string) => store.node(id),
    tasksOfNode: (id: string) => [...store.tasksOfNode(id)].toReversed(),
  };
  const eventsIn = (view: Pick<View, 'tasksOfNode' | 'node'>) =>
    new EventFeed(1, 0).take([change], 1, 0, [], view);
  expect(eventsIn(store)).toHaveLength(4);
  expect(eventsIn(reversed)).toEqual(eventsIn(store));
});
