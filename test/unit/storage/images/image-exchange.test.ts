import { Readable } from 'node:stream';
import { afterEach, expect, test } from '@jest/globals';
import { ImageOrigins } from '../../../../domain/orchestration/images/origins.ts';
import { EngineImages } from '../../../../storage/images/image-exchange.ts';
import { Member } from './members.ts';

const member = new Member('n1');
afterEach(() => member.close());

test('tasks that start together look once at their image', async () => {
  const paths: string[] = [];
  const images = new EngineImages({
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
  const looks = Array.from({ length: 30 }, () => images.has('app:1', 'another'));
  expect(new Set(await Promise.all(looks))).toEqual(new Set([false]));
  expect(paths).toEqual(['/images/app%3A1/json']);
  await images.has('app:1', 'another');
  expect(paths).toEqual(['/images/app%3A1/json', '/events']);
});
