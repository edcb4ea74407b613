import { expect, test } from '@jest/globals';
import { EventFeed, toClientEvent } from '../../../api/clients/event-feed.ts';
import { filterError, matchesFilter } from '../../../domain/interface/events/filter.ts';
import type { RecordPlace } from '../../../domain/common/record-place.ts';
import type { Applied } from '../../../domain/store/changes.ts';
import { systemClock } from '../../../lib/clock.ts';
import { SwarmError } from '../../../sdk/errors.ts';
import { type EventOptions, followEvents } from '../../../sdk/events.ts';
import type { ClientLink } from '../../../sdk/link.ts';

const ignore = () => (): void => undefined;

/** A manager of generation 2 that retains records 11 and 12, with three events each. */
function manager() {
  const feed = new EventFeed(2, 10);
  const change = { kind: 'secret', id: 's', after: { spec: { Name: 's' } } } as unknown as Applied;
  for (const index of [11, 12]) feed.take([change, change, change], index, 0);
  const warnings: string[] = [];
  const refusals: ((error: SwarmError) => void)[] = [];
  const pageAfter = (from: RecordPlace): object => {
    const page = feed.after(from, () => true);
    return { ...page, events: page.events.map(toClientEvent), isWhole: feed.hasEventsAfter(from) };
  };
  const link = {
    requestWithRetry: (name: string, from: RecordPlace) =>
      Promise.resolve({
        result:
          name === 'client.self' ? { Events: ['natswarm.v1.event.*.*.*.*'] } : pageAfter(from),
        index: 12,
      }),
    clock: systemClock,
    warn: (text: string) => warnings.push(text),
    onRefused: (listener: (error: SwarmError) => void) => {
      refusals.push(listener);
      return ignore();
    },
    subscribe: ignore,
    onReconnect: ignore,
    onClose: ignore,
  } as unknown as ClientLink;
  const ids = async (options: EventOptions): Promise<readonly string[]> => {
    const found: string[] = [];
    for await (const { id } of followEvents(link, { isFollowing: false, ...options }))
      found.push(id);
    return found;
  };
  return { link, ids, warnings, refusals };
}

test('a stream resumes from any event’s ID, also within a record and from a gap', async () => {
  const { ids } = manager();
  const all = await ids({ after: 3 });
  expect(all).toEqual(['2.10.gap', '2.11.0', '2.11.1', '2.11.2', '2.12.0', '2.12.1', '2.12.2']);
  for (const [i, after] of all.entries()) expect(await ids({ after })).toEqual(all.slice(i + 1));
  expect(await ids({ after: 11 })).toEqual(all.slice(4));
});

test.each(['', '11', '2.11', '2.11.x', '2.-1.0', '2.11.0\n', `2.${'9'.repeat(99)}.0`])(
  '%j is refused as a position',
  async (after) => {
    await expect(manager().ids({ after })).rejects.toMatchObject({ code: 'InvalidArgument' });
  },
);

test('no filter hides a gap: it is an event, or a warning if `types` does not list it', async () => {
  const { ids, warnings } = manager();
  expect(await ids({ services: ['web'], stacks: ['shop'] })).toEqual(['2.10.gap']);
  expect(await ids({ types: ['natswarm.task.*', 'natswarm.gap'] })).toEqual(['2.10.gap']);
  expect(warnings).toEqual([]);
  expect(await ids({ types: ['natswarm.secret.created'] })).toHaveLength(6);
  expect(warnings).toEqual([expect.stringContaining('lost events')]);
});

test('a waiting stream throws when the managers refuse the client', async () => {
  const { link, refusals } = manager();
  const next = followEvents(link, {}).next();
  await new Promise(setImmediate);
  const error = new SwarmError('Unauthenticated', 'the client was removed', 'client-removed');
  for (const refuse of refusals) refuse(error);
  await expect(next).rejects.toBe(error);
});

test('an aborted stream yields nothing more of its page', async () => {
  const end = new AbortController();
  const events = followEvents(manager().link, { after: 10, signal: end.signal });
  expect((await events.next()).value).toMatchObject({ id: '2.11.0' });
  end.abort();
  expect((await events.next()).done).toBe(true);
});

test.each([
  ['task.failed', { service: { name: 'web' }, stack: 'shop' }, true],
  ['task.failed', { service: { name: 'shop_web' }, stack: '' }, false],
  ['service.updated', { name: 'shop_eu_web', stack: 'shop_eu' }, false],
  ['release.failed', { name: 'shop' }, true],
  ['secret.created', { name: 'shop_key' }, false],
])('whether %s with %j is of the stack shop: %s', (type, data, isOf) => {
  expect(matchesFilter({ stacks: ['shop'] }, { type: `natswarm.${type}`, data })).toBe(isOf);
});

test.each([
  [
    ['natswarm.task.faild'],
    'unknown event type "natswarm.task.faild"; did you mean natswarm.task.failed?',
  ],
  [['task.lost'], 'unknown event type "task.lost"; did you mean natswarm.task.lost?'],
  [['x'.repeat(1e6)], `unknown event type "${'x'.repeat(100)}"; docs/bus.md lists the types`],
  [[], '"types" is empty, so no event would match; leave it out to match all'],
  ['natswarm.task.failed', '"types" must be an array of strings'],
  [[5], '"types" must be an array of strings'],
])('invalid types are refused with the reason (%#)', async (types, message) => {
  const filter = { types } as EventOptions;
  expect(filterError(filter)).toBe(message);
  await expect(manager().ids(filter)).rejects.toMatchObject({ code: 'InvalidArgument', message });
});
