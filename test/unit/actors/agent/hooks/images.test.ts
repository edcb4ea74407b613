import { expect, test } from '@jest/globals';
import { ImagesHook } from '../../../../../actors/agent/hooks/images.ts';
import { EngineError } from '../../../../../actors/agent/ports/executor.ts';
import type { FetchResult } from '../../../../../actors/agent/ports/fetch-result.ts';
import type { ImageExchange, LocatedImage } from '../../../../../actors/agent/ports/images.ts';
import { imageOffer } from '../../../../support/image-offer.ts';
import { VirtualClock } from '../../../../../simulation/virtual-clock.ts';
import { settleOn } from '../../../../support/virtual-time.ts';
import { taskDraft } from '../../../domain/interface/commands/helpers.ts';

const clock = new VirtualClock();
const source = {
  ...imageOffer,
  nodeId: 'n2',
  name: 'two',
  addr: '10.0.0.2',
};

function build(answer: () => unknown, fetch: ImageExchange['fetch']) {
  const notes: string[] = [];
  const bus = { request: async () => answer() };
  const note = (taskId: string, message: string, reason?: string): void =>
    void notes.push(`${taskId}: ${message}${reason ? ` [${reason}]` : ''}`);
  let located: LocatedImage | undefined;
  const images: Pick<ImageExchange, 'fetch' | 'locate'> = {
    async fetch(...args) {
      await fetch(...args);
      located = { id: source.id, hasName: true };
    },
    locate: async () => located,
  };
  const hook = new ImagesHook(
    { nodeId: 'n1', bus, clock, note, hasSession: () => true },
    images as ImageExchange,
  );
  const LocalImages = [{ platform: 'linux/amd64', key: source.key, id: source.id }];
  const spec = { ContainerSpec: { Image: 'app:1', LocalImages }, ForceUpdate: 0 };
  const task = { ...taskDraft('t1', { spec }), meta: { version: 1, createdAt: 0, updatedAt: 0 } };
  return { hook, task, notes };
}

async function run(
  ...parts: Parameters<typeof build>
): Promise<{ result: FetchResult; notes: readonly string[] }> {
  const { hook, task, notes } = build(...parts);
  return { result: await settleOn(clock, hook.image(task, new AbortController().signal)), notes };
}

test('the task shows how far the image has come, not more often than users read', async () => {
  const { result, notes } = await run(
    () => ({ ok: true, sources: [source] }),
    async (_, sources, onProgress) => {
      const from = (await sources()).map(({ name }) => name);
      onProgress({ from, percent: 40 });
      onProgress({ from, percent: 41 });
    },
  );
  expect(result).toBe('fetched');
  expect(notes).toEqual(['t1: fetching app:1 from two, 40 %']);
});

test('the progress names no sender until a node sends', async () => {
  const { notes } = await run(
    () => ({ ok: true, sources: [source] }),
    async (_, __, onProgress) => onProgress({ from: [], percent: 0 }),
  );
  expect(notes).toEqual(['t1: fetching app:1, 0 %']);
});

test('a search without a response is not taken for an image that no node has', async () => {
  const never: ImageExchange['fetch'] = () => Promise.reject(new Error('not to be called'));
  expect((await run(() => ({ ok: true, sources: [] }), never)).result).toBe('not-found');
  const silent = (): never => {
    throw new Error('no responder');
  };
  expect((await run(silent, never)).result).toEqual({
    error: expect.stringContaining('no manager responded'),
  });
});

test('a transfer that fails says why', async () => {
  const { result } = await run(
    () => ({ ok: true, sources: [source] }),
    () => Promise.reject(new EngineError('no room', false)),
  );
  expect(result).toEqual({ error: 'no room' });
});

const Platform = { Architecture: 'x86_64', OS: 'linux' };
const host = {
  node: { Hostname: 'one', Platform },
  root: { uid: 0, gid: 0 },
  pull: async () => ({ error: 'denied' }),
};
const { signal } = new AbortController();

test('a task waits for its pinned build while no leader responds, and while nodes have only others', async () => {
  const other = { ...source, key: 'f'.repeat(64) };
  const answers = [undefined, undefined, { ok: true, sources: [other] }];
  const { hook, task, notes } = build(
    () => (answers.length > 0 ? answers.shift() : { ok: true, sources: [other, source] }),
    async (_, sources) => expect(await sources()).toEqual([source]),
  );
  expect(await settleOn(clock, hook.pinnedImage(task, host, signal))).toMatchObject({
    id: source.id,
  });
  expect(notes).toEqual([
    expect.stringContaining('no manager responded'),
    expect.stringMatching(/no node has the pinned build.*\[build-missing]$/),
  ]);
});

test('after a failed transfer the registry decides', async () => {
  const { hook, task } = build(
    () => ({ ok: true, sources: [source] }),
    () => Promise.reject(new EngineError('no room', false)),
  );
  await expect(hook.pinnedImage(task, host, signal)).rejects.toThrow(/no room.*denied/);
  expect(
    await hook.pinnedImage(task, { ...host, pull: async () => 'fetched' }, signal),
  ).toBeUndefined();
});
