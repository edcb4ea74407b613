import { expect, test } from '@jest/globals';
import { EventFeed, toClientEvent } from '../../../../api/clients/event-feed.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { aCluster, aService } from '../../../support/api.ts';
import { World } from '../../domain/orchestration/planners/world.ts';

const all = (): boolean => true;

test('tasks are told of by what they come to, and notes of the managers are not', () => {
  const world = new World(1);
  const feed = new EventFeed(1, world.store.index);
  const told: string[] = [];
  world.onApplied = (applied: readonly Applied[]) => {
    for (const { kind, action, name } of feed.take(applied, world.store.index, world.now))
      told.push(`${kind} ${name} ${action}`);
  };
  world.create('web');
  world.settle();
  expect(told).toEqual([
    'service web created',
    ...['pending', 'assigned', 'preparing', 'ready', 'starting', 'running'].map(
      (state) => `task web ${state}`,
    ),
  ]);
  told.length = 0;
  world.apply([{ op: 'patch', kind: 'node', id: 'n1', fields: { pins: ['x'] } }]);
  world.node('n1', { state: 'down' });
  expect(told).toEqual(['node n1 down']);
});

test('who was away is told what is remembered, page by page, and whether it is all', () => {
  const feed = new EventFeed(1, 100);
  const change = (id: string): Applied =>
    ({
      kind: 'secret',
      id,
      before: undefined,
      after: { spec: { Name: id } },
    }) as unknown as Applied;
  for (let index = 101; index <= 100 + limits.clientEventsPerResponse; index++)
    feed.take([change('a'), change('b')], index, 0);
  expect(feed.hasEventsAfter({ after: 99 })).toBe(false);
  expect(feed.hasEventsAfter({ after: 100 })).toBe(true);
  const first = feed.after({ after: 100 }, all);
  expect(first.isMore).toBe(true);
  expect(first.events).toHaveLength(limits.clientEventsPerResponse);
  const second = feed.after(first.next, all);
  expect(second.isMore).toBe(false);
  const ids = [...first.events, ...second.events].map((event) => toClientEvent(event).id);
  expect(new Set(ids).size).toBe(2 * limits.clientEventsPerResponse);
  expect(feed.after({ after: 101, part: 0 }, all).events[0]).toMatchObject({ index: 101, part: 1 });
  expect(feed.after(second.next, all).events).toEqual([]);

  for (let index = 5_000; index < 5_000 + 2 * limits.clientEventsRetained; index++)
    feed.take([change('c')], index, 0);
  expect(feed.hasEventsAfter({ after: 1_000 })).toBe(false);
  const last = 5_000 + 2 * limits.clientEventsRetained - 1;
  expect(feed.after({ after: last - 1 }, all).events).toHaveLength(1);
});

test('a change that somebody has asked for says which command it comes of, and who gave it', () => {
  const change = { kind: 'secret', id: 's', after: { spec: { Name: 's' } } } as unknown as Applied;
  const cause = (command: string, first: number, count: number) =>
    ({ command, by: 'client ci', first, count }) as const;
  const told = new EventFeed(1, 0)
    .take(Array(7).fill(change), 1, 0, [
      cause('one', 1, 2),
      cause('two', 3, 1),
      cause('three', 5, 1),
    ])
    .map(({ data }) => data['command']);
  expect(told).toEqual([undefined, 'one', 'one', 'two', undefined, 'three', undefined]);
});

test('every change of a command has an event that names it, also where the specs stay the same', () => {
  const service = aService();
  const cluster = aCluster();
  const rotated = { ...cluster.rootCa, tokens: { worker: 'hush', manager: 'M' } };
  const changes: readonly Applied[] = [
    { kind: 'service', id: 's1', before: service, after: { ...service, moving: ['t1'] } },
    { kind: 'cluster', id: 'c1', before: cluster, after: { ...cluster, rootCa: rotated } },
  ];
  const feed = new EventFeed(1, 100);
  expect(feed.take(changes, 101, 0)).toEqual([]);
  const by = 'client ci';
  const causes = [
    { command: 'service.move', by, first: 0, count: 1 },
    { command: 'cluster.update', by, first: 1, count: 1 },
  ];
  const events = feed.take(changes, 102, 0, causes);
  expect(events.map(({ data }) => data)).toEqual([
    expect.objectContaining({ command: 'service.move', by }),
    expect.objectContaining({ command: 'cluster.update', by, changed: ['JoinTokens'] }),
  ]);
  expect(JSON.stringify(events)).not.toContain('hush');
});
