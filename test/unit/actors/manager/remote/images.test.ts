// Images that managers let nodes fetch, and list: the messages of both sides.

import { expect, test } from '@jest/globals';
import { ImageHandler } from '../../../../../actors/agent/image-handler.ts';
import type { ImageExchange, ImageProgress } from '../../../../../actors/agent/ports/images.ts';
import { imagesOf, pruneImages, pushImage } from '../../../../../actors/manager/remote/images.ts';
import { subjects } from '../../../../../bus/subjects.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import type { View } from '../../../../../domain/store/view.ts';
import { imageOffer } from '../../../../support/image-offer.ts';
import { MemoryHub } from '../../../../support/memory-bus.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { settleOn } from '../../../../support/virtual-time.ts';
import { World } from '../../../domain/interface/commands/helpers.ts';
import { body } from '../../../domain/spec/helpers.ts';

const source = {
  ...imageOffer,
  nodeId: 'n1',
  name: 'one',
  addr: '10.0.0.1',
};

/** The node n2, whose transfer goes on as the test says. */
function build() {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  let isHere = false;
  const removed: string[] = [];
  let progress: (progress: ImageProgress) => void = () => undefined;
  let end: (error?: Error) => void = () => undefined;
  const images: ImageExchange = {
    list: async () => [{ name: 'app:1', id: source.id, bytes: 7, createdAt: 8 }],
    names: async () => [{ name: 'app:1', id: source.id }],
    fetched: async () =>
      ['used:1', 'unused:1', 'busy:1']
        .filter((name) => !removed.includes(name))
        .map((name) => ({ name, id: source.id, bytes: 7, createdAt: 8 })),
    remove: async (image) => {
      if (image === 'busy:1') throw new Error('a container uses it');
      removed.push(image);
    },
    has: async (_, key) => isHere || key !== source.key,
    offers: async () => [],
    locate: async () => undefined,
    fetch: (_, __, onProgress) => {
      progress = onProgress;
      return new Promise((resolve, reject) => {
        end = (error) => (error === undefined ? resolve() : reject(error));
      });
    },
  };
  const handler = new ImageHandler(images, new AbortController().signal);
  hub.connect().subscribe(subjects.node('n2', 'image'), (message) => void handler.handle(message));
  const bus = hub.connect();
  const view = { node: () => undefined };
  const push = (...sources: (typeof source)[]) =>
    settleOn(clock, pushImage(bus, view, 'app:1', { sources, silent: [] }, ['n1', 'n2', 'n3']));
  return {
    push: async () => (await push(source))[1],
    all: push,
    list: () => settleOn(clock, imagesOf(bus, ['n2', 'n3'])),
    prune: (isDry: boolean, store: View) =>
      settleOn(clock, pruneImages(bus, store, ['n2', 'n3'], isDry)),
    ask: (body: object) => settleOn(clock, bus.request(subjects.node('n2', 'image'), body, 1_000)),
    progress: (now: ImageProgress) => progress(now),
    end: (error?: Error) => {
      isHere = error === undefined;
      end(error);
    },
    remove: () => {
      isHere = false;
    },
  };
}

test('a node fetches an image once, and says how far it is until it has it', async () => {
  const { push, progress, end } = build();
  expect(await push()).toMatchObject({ state: 'fetching', percent: 0 });
  progress({ from: ['one'], percent: 40 });
  expect(await push()).toMatchObject({
    nodeId: 'n2',
    state: 'fetching',
    percent: 40,
    from: ['one'],
  });
  end();
  expect(await push()).toMatchObject({ state: 'here', percent: 100 });
});

test('an image that was removed after its transfer is fetched again', async () => {
  const { push, end, remove } = build();
  await push();
  end();
  remove();
  expect(await push()).toMatchObject({ state: 'fetching' });
});

test('a transfer that failed says why, and the next request begins another', async () => {
  const { push, end } = build();
  await push();
  end(new Error('no room'));
  expect(await push()).toMatchObject({ state: 'failed', error: 'no room' });
  expect(await push()).toMatchObject({ state: 'fetching' });
});

test('nodes that have it already, or do not answer', async () => {
  const { all } = build();
  const [one, , three] = await all(source);
  expect(one).toMatchObject({ nodeId: 'n1', state: 'here' });
  expect(three).toMatchObject({
    nodeId: 'n3',
    state: 'failed',
    error: expect.stringContaining('is not responding'),
  });
  await expect(all()).rejects.toThrow('no locally built or loaded image "app:1" was found');
  const newer = { ...source, key: '4'.repeat(64) };
  expect((await all(newer))[1]).toMatchObject({ state: 'here' });
});

test('the images of nodes; one that does not answer says so', async () => {
  const images = [{ name: 'app:1', id: source.id, bytes: 7, createdAt: 8 }];
  expect(await build().list()).toEqual([
    { nodeId: 'n2', images, left: 0 },
    { nodeId: 'n3', images: [], left: 0, error: expect.stringContaining('is not responding') },
  ]);
});

test('images that came from other nodes are removed if no service or container uses them', async () => {
  const { prune } = build();
  const world = new World();
  world.create(body({ Image: 'docker.io/library/used:1' }));
  const names = async (isDry: boolean) =>
    (await prune(isDry, world.store)).map(({ images, error }) =>
      error === undefined ? images.map(({ name }) => name) : 'no answer',
    );
  expect(await names(true)).toEqual([['unused:1', 'busy:1'], 'no answer']);
  expect(await names(false)).toEqual([['unused:1'], 'no answer']);
  expect(await names(true)).toEqual([['busy:1'], 'no answer']);
});

test('a node remembers a bounded number of transfers, and refuses more at a time', async () => {
  const { ask, end, remove } = build();
  const push = (name: string) => ask({ push: name, sources: [source] });
  for (let i = 0; i < limits.imagePushesMax; i++)
    expect(await push(`app:${i}`)).toMatchObject({ push: { state: 'fetching' } });
  expect(await push('more:1')).toMatchObject({ error: { code: 'ResourceExhausted' } });
  // the last one
  end();
  remove();
  expect(await push('more:1')).toMatchObject({ push: { state: 'fetching' } });
  expect(await push('more:2')).toMatchObject({ error: { code: 'ResourceExhausted' } });
});

test('a node says whether it has a build, and refuses a malformed question', async () => {
  const { ask } = build();
  const pins = [{ id: source.id, key: source.key }];
  expect(await ask({ locate: 'app:1', pins })).toEqual({ ok: true, hasBuild: false });
  for (const hostile of [
    { locate: 'app:1' },
    { locate: 7, pins },
    { locate: 'app:1', pins: [{ id: '../x', key: '' }] },
  ])
    expect(await ask(hostile)).toMatchObject({ error: { code: 'InvalidArgument' } });
});
