import { expect, test } from '@jest/globals';
import { ImagesHook } from '../../../../../actors/agent/hooks/images.ts';
import { EngineError } from '../../../../../actors/agent/ports/executor.ts';
import type { ImageExchange } from '../../../../../actors/agent/ports/images.ts';
import { systemClock } from '../../../../../lib/clock.ts';
import { imageOffer } from '../../../../support/image-offer.ts';
import { taskDraft } from '../../../domain/commands/helpers.ts';

const source = {
  ...imageOffer,
  nodeId: 'n2',
  name: 'two',
  addr: '10.0.0.2',
};

function build(answer: () => unknown, fetch: ImageExchange['fetch'], own = '') {
  const notes: string[] = [];
  const bus = { request: async () => answer() };
  const note = (taskId: string, message: string): void => void notes.push(`${taskId}: ${message}`);
  const images: ImageExchange = {
    fetch,
    offer: async () => undefined,
    list: async () => [],
    names: async () => [],
    fetched: async () => [],
    remove: async () => undefined,
    has: async (_, key) => key === own,
  };
  const hook = new ImagesHook({ nodeId: 'n1', bus, clock: systemClock, note }, images);
  const LocalImages = [{ platform: 'linux/amd64', key: source.key, id: source.id }];
  const spec = { ContainerSpec: { Image: 'app:1', LocalImages }, ForceUpdate: 0 };
  const task = { ...taskDraft('t1', { spec }), meta: { version: 1, createdAt: 0, updatedAt: 0 } };
  return { hook, task, notes };
}

async function run(
  ...parts: Parameters<typeof build>
): Promise<{ result: string | undefined; notes: readonly string[] }> {
  const { hook, task, notes } = build(...parts);
  return { result: await hook.image(task, new AbortController().signal), notes };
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
  expect(result).toBeUndefined();
  expect(notes).toEqual(['t1: fetching app:1 from two, 40 %']);
});

test('without a node that has it, or an answer, there is nothing to add to the engine’s error', async () => {
  const never: ImageExchange['fetch'] = () => Promise.reject(new Error('not to be called'));
  expect((await run(() => ({ ok: true, sources: [] }), never)).result).toBe('');
  const silent = (): never => {
    throw new Error('no responder');
  };
  expect((await run(silent, never)).result).toBe('');
});

test('a transfer that fails says why', async () => {
  const { result } = await run(
    () => ({ ok: true, sources: [source] }),
    () => Promise.reject(new EngineError('no room', false)),
  );
  expect(result).toBe('no room');
});

test('another image of that name is replaced by the one that is meant, if a node has it', async () => {
  const fetched: unknown[] = [];
  const meant = async (own: string, keys: readonly string[], error?: string) => {
    const sources = keys.map((key) => ({ ...source, key }));
    const fetch: ImageExchange['fetch'] = async (_, found, _progress, _scope, isNewer) => {
      if (error !== undefined) throw new EngineError(error, false);
      fetched.push((await found()).length, isNewer);
    };
    const { hook, task } = build(() => ({ ok: true, sources }), fetch, own);
    await hook.imageMeant(task, new AbortController().signal);
  };
  const other = 'f'.repeat(64);
  await meant(source.key, [source.key]);
  await meant('', [other]);
  expect(fetched).toEqual([]);
  await meant('', [other, source.key]);
  expect(fetched).toEqual([1, true]);
  await expect(meant('', [source.key], 'no room')).rejects.toThrow(
    'this node has another app:1 than the service means: no room',
  );
});
