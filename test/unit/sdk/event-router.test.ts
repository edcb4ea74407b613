import { expect, test } from '@jest/globals';
import {
  type EventSource,
  listenTo,
  type Topic,
  topicsKeptMax,
} from '../../../sdk/event-router.ts';
import { EventQueue } from '../../../sdk/event-queue.ts';
import { type ChangeEvent, type EventOptions, gap } from '../../../sdk/events.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function connection() {
  const streams: (EventOptions & { readonly queue: EventQueue<ChangeEvent> })[] = [];
  const source: EventSource = {
    async *events(options) {
      const queue = new EventQueue(new VirtualClock(), Infinity, {} as ChangeEvent);
      options.signal?.addEventListener('abort', () => queue.end());
      streams.push({ ...options, queue });
      yield* queue;
    },
  };
  const send = (index: number, data: object, type = 'natswarm.task.running'): void =>
    streams.at(-1)?.queue.add({ index, type, data } as ChangeEvent);
  const listen = (topic: Topic, after = 1, awaitsLeader = true) => {
    const heard: unknown[] = [];
    const leave = listenTo(source, awaitsLeader, {
      topic,
      after,
      onChange: (index) => heard.push(index ?? 'unknown'),
      onEnd: (failure) => heard.push(failure?.error ?? 'end'),
    });
    return { heard, leave };
  };
  return { streams, send, listen };
}

test('listeners share one stream, and each hears only of its own object', async () => {
  const { streams, send, listen } = connection();
  const all = [
    listen('name web'),
    listen('name web', 2),
    listen('id t1'),
    listen('name t1'),
    listen('name db'),
  ];
  send(2, { id: 't1', name: 'db', service: { name: 'web' } });
  send(3, { id: 's1', name: 'web' });
  await settle();
  expect(all.map(({ heard }) => heard)).toEqual([[2, 3], [3], [2], [], []]);
  expect(streams).toHaveLength(1);
});

test('a listener hears of an event that arrived between its read and its addition', async () => {
  const { send, listen } = connection();
  listen('name first', 5);
  send(7, { name: 'web' });
  await settle();
  const late = [
    listen('name web', 6),
    listen('name web', 7),
    listen('name db', 6),
    listen('name db', 4),
  ];
  expect(late.map(({ heard }) => heard)).toEqual([[7], [], [], ['unknown']]);
});

test('a gap reaches all listeners, also those that have read before it and come later', async () => {
  const { send, listen } = connection();
  const early = listen('name web');
  send(9, {}, gap);
  await settle();
  const all = [early, listen('name db', 8), listen('name db', 9)];
  expect(all.map(({ heard }) => heard)).toEqual([['unknown'], ['unknown'], []]);
});

test('the remembered topics are bounded, and a forgotten event is never taken for none', async () => {
  const { send, listen } = connection();
  const early = listen('name web');
  for (let n = 0; n <= topicsKeptMax; n++) send(n + 2, { id: `t${n}` });
  await settle();
  expect([early.heard, listen('id t0').heard]).toEqual([[], ['unknown']]);
});

test('the last listener ends the stream, and the next one starts another', async () => {
  const { streams, send, listen } = connection();
  const [first, second] = [listen('name web'), listen('name web')];
  first.leave();
  expect(streams[0]?.signal?.aborted).toBe(false);
  second.leave();
  expect(streams[0]?.signal?.aborted).toBe(true);
  const third = listen('name web', 8);
  second.leave();
  send(9, { name: 'web' });
  await settle();
  expect([streams[1]?.after, first.heard, third.heard]).toEqual([8, [], [9]]);
});

test('a failed stream fails its listeners, but neither later ones nor those that wait for a leader', async () => {
  const { streams, listen } = connection();
  const all = [listen('name web'), listen('name web', 1, false), listen('id t1', 1, false)];
  const error = new Error('no leader');
  streams[1]?.queue.end(error);
  await settle();
  all.push(listen('name web', 1, false));
  await settle();
  expect(all.map(({ heard }) => heard)).toEqual([[], [error], [error], []]);
});
