import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { afterEach, expect, jest, test } from '@jest/globals';
import { ImageOrigins } from '../../../../domain/orchestration/images/origins.ts';
import { EngineImages } from '../../../../storage/images/image-exchange.ts';
import { Member } from './members.ts';

const member = new Member('n1');
afterEach(() => member.close());

/** Returns an exchange whose engine adds each request's path to `paths`. */
const exchange = (paths: string[] = []): EngineImages =>
  new EngineImages({
    engine: {
      open: () => {
        throw new Error('not needed');
      },
      send: async ({ path }) => {
        paths.push(path);
        if (path === '/events') return Readable.from([]);
        return { Id: 'sha256:1', Architecture: 'amd64', Os: 'linux' };
      },
    },
    store: member.store,
    cleanup: { origins: () => new ImageOrigins([]) } as never,
    port: () => undefined,
    nodeId: 'n1',
    tls: () => ({}) as never,
    memberOf: () => undefined,
    report: () => undefined,
    scope: new AbortController().signal,
  });

test('a task that arrives while a cancelled transfer is ending gets a transfer of its own', async () => {
  const images = exchange();
  const offers = [member.source(1)];
  const searching = Promise.withResolvers<void>();
  const search = Promise.withResolvers<typeof offers>();
  const firstSources = jest.fn(() => {
    searching.resolve();
    return search.promise;
  });
  const first = new AbortController();
  const cancelled = images.fetch(
    'app:1',
    firstSources.mockResolvedValueOnce(offers),
    () => undefined,
    first.signal,
  );
  await searching.promise;
  first.abort();
  await expect(cancelled).rejects.toThrow();
  const secondSources = jest
    .fn(async (): Promise<typeof offers> => [])
    .mockResolvedValueOnce(offers);
  const second = images.fetch(
    'app:1',
    secondSources,
    () => undefined,
    new AbortController().signal,
  );
  await setImmediate();
  search.resolve([]);
  await expect(second).rejects.toThrow('no node');
  // The first call only selects the build. Any further call comes from a transfer that this task has begun.
  expect(secondSources.mock.calls.length).toBeGreaterThan(1);
});

test('tasks that start together look once at their image', async () => {
  const paths: string[] = [];
  const images = exchange(paths);
  const looks = Array.from({ length: 30 }, () => images.has('app:1', 'another'));
  expect(new Set(await Promise.all(looks))).toEqual(new Set([false]));
  expect(paths).toEqual(['/images/app%3A1/json']);
  await images.has('app:1', 'another');
  expect(paths).toEqual(['/images/app%3A1/json', '/events']);
});
