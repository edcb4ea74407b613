import { expect, test } from '@jest/globals';
import { EventCache, newestMax } from '../../../../dashboard/server/event-cache.ts';

const pageMax = 500;

/** A daemon with an event each second. */
class Events {
  count = 0;
  asked = 0;
  isAway = false;

  readonly get = async <T>(path: string): Promise<T> => {
    await Promise.resolve();
    if (this.isAway) throw new Error('away');
    this.asked += 1;
    const query = new URL(path, 'http://x').searchParams;
    const first = Math.max(
      Number(query.get('after')) + 1,
      Math.ceil(Number(query.get('since')) / 1_000),
    );
    const events = Array.from(
      { length: Math.min(pageMax, Math.max(0, this.count - first + 1)) },
      (_, i) => ({
        id: `1.${first + i}.0`,
        type: 'natswarm.service.updated',
        time: new Date((first + i) * 1_000).toISOString(),
        data: {},
      }),
    );
    const after = first + events.length - 1;
    return { events, next: { after }, isMore: after < this.count, isWhole: true } as T;
  };
}

test('the daemon is asked for new events only, and once for many pages', async () => {
  const daemon = new Events();
  let now = 0;
  const cache = new EventCache(daemon, () => now);
  daemon.count = 1_200;
  const all = await Promise.all([1, 2, 3].map(() => cache.newest(1_000, '')));
  expect(all.map(({ events }) => events.length)).toEqual([1_200, 1_200, 1_200]);
  expect(daemon.asked).toBe(3);
  daemon.count = 1_210;
  now += 5_000;
  const { events, hasGap } = await cache.newest(11_000, '');
  expect([events.length, events.at(-1)?.id, hasGap]).toEqual([1_200, '1.1210.0', false]);
  expect(daemon.asked).toBe(4);
});

test('of very many events the newest are kept; a longer time is read anew', async () => {
  const daemon = new Events();
  const cache = new EventCache(daemon, () => daemon.count);
  daemon.count = newestMax + 700;
  const { events, hasGap } = await cache.newest(5_000, '');
  expect([events.length, events.at(-1)?.id, hasGap]).toEqual([
    newestMax,
    `1.${newestMax + 700}.0`,
    true,
  ]);
  const before = daemon.asked;
  await cache.newest(1_000, '');
  expect(daemon.asked - before).toBeGreaterThan(10);
});

test('a daemon that does not answer is asked again, from where it was', async () => {
  const daemon = new Events();
  let now = 0;
  const cache = new EventCache(daemon, () => now);
  daemon.count = 1_000;
  await cache.newest(0, '');
  now += 5_000;
  daemon.isAway = true;
  await expect(cache.newest(0, '')).rejects.toThrow('away');
  daemon.isAway = false;
  const before = daemon.asked;
  expect((await cache.newest(0, '')).events).toHaveLength(1_000);
  expect(daemon.asked - before).toBe(1);
});
