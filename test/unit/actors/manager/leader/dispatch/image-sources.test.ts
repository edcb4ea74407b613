import { expect, test } from '@jest/globals';
import { ImageSources } from '../../../../../../actors/manager/leader/dispatch/image-sources.ts';
import {
  findImage,
  nodesWithImages,
} from '../../../../../../actors/manager/remote/image-search.ts';
import { sourcesReplyFrom } from '../../../../../../bus/image-bodies.ts';
import { subjects } from '../../../../../../bus/subjects.ts';
import { newestLevel } from '../../../../../../domain/store/format/levels.ts';
import { limits } from '../../../../../../domain/common/limits.ts';
import type { Node } from '../../../../../../domain/model/objects.ts';
import type { Change } from '../../../../../../domain/store/changes.ts';
import { imageOffer as offer } from '../../../../../support/image-offer.ts';
import { VirtualClock } from '../../../../../../simulation/virtual-clock.ts';
import { MemoryHub } from '../../../../../support/memory-bus.ts';
import { settleOn } from '../../../../../support/virtual-time.ts';
import { nodeDraft, taskDraft, World } from '../../../../domain/interface/commands/helpers.ts';

const node = (id: string, fields: Partial<Node> = {}): Change => ({
  op: 'put',
  kind: 'node',
  object: nodeDraft(id, {
    description: {
      hostname: `host-${id}`,
      featureLevel: newestLevel,
      platform: { architecture: 'x86_64', os: 'linux' },
      resources: { nanoCpus: 1, memoryBytes: 1 },
      engine: { version: '28', labels: {}, plugins: [] },
    },
    ...fields,
  }),
});

/** The nodes that answer, and with what. Task t1 of n1 needs the image `app:1`. */
function build(answers: Readonly<Record<string, unknown>>) {
  const clock = new VirtualClock();
  const hub = new MemoryHub(clock);
  const down = { state: 'down', message: '', addr: '' } as const;
  const spec = { ContainerSpec: { Image: 'app:1' }, ForceUpdate: 0 };
  const status = { state: 'preparing', at: 1, message: '' } as const;
  const { store } = new World(
    ...['n1', 'n2', 'n3'].map((id) => node(id)),
    node('gone', { status: down }),
    { op: 'put', kind: 'task', object: taskDraft('t1', { nodeId: 'n1', spec, status }) },
  );
  const asked: string[] = [];
  for (const [id, answer] of Object.entries(answers))
    hub.connect().subscribe(subjects.node(id, 'image'), ({ body, reply }) => {
      asked.push(`${id} ${JSON.stringify(body)}`);
      reply?.(answer);
    });
  const replica = { store, watch: () => () => undefined };
  const images = new ImageSources({ bus: hub.connect(), clock, replica });
  const ask = async (nodeId: string, body: unknown): Promise<unknown> => {
    const answer = new Promise((reply) => {
      void images.handle({ subject: subjects.agent(nodeId, 'image'), body, reply });
    });
    const reply = sourcesReplyFrom(await settleOn(clock, answer));
    return reply?.ok === true ? reply.sources.map(({ name }) => name) : reply?.error.code;
  };
  return { ask, asked, clock, hub, store };
}

test('a node is told of the others that have the image of its task', async () => {
  const { ask, asked, clock } = build({
    n1: { ok: true, offer },
    n2: { ok: true, offer },
    n3: { ok: true },
    gone: { ok: true, offer },
  });
  expect(await ask('n1', { taskId: 't1' })).toEqual(['host-n2']);
  expect(asked.toSorted()).toEqual(
    ['n1', 'n2', 'n3'].map((id) => `${id} {"image":"app:1","pins":[],"isForFetch":true}`),
  );
  await ask('n1', { taskId: 't1' });
  expect(asked).toHaveLength(3);
  clock.advance(limits.imageSourcesKnownMs);
  await ask('n1', { taskId: 't1' });
  expect(asked).toHaveLength(6);
});

test('a command does not wait for a node that hangs', async () => {
  const { clock, hub, store } = build({ n1: { ok: true, offer }, n2: { ok: true } });
  hub.connect().subscribe(subjects.node('n3', 'image'), () => undefined);
  const began = clock.now();
  const find = findImage({ bus: hub.connect(), clock }, nodesWithImages(store), 'app:1', {
    isUrgent: true,
  });
  const found = await settleOn(clock, find);
  expect(found.silent).toEqual(['host-n3']);
  expect(found.sources.map(({ nodeId }) => nodeId)).toEqual(['n1']);
  expect(clock.now() - began).toBeLessThan(300);
});

test('a silent node may have the image', async () => {
  const { ask } = build({ n1: { ok: true }, n2: { ok: true } });
  expect(await ask('n1', { taskId: 't1' })).toBe('Unavailable');
});

test('a node learns nothing of images that its tasks do not need', async () => {
  const { ask, asked } = build({ n2: { ok: true, offer } });
  expect(await ask('n2', { taskId: 't1' })).toBe('NotFound');
  expect(await ask('n1', { taskId: 'other' })).toBe('NotFound');
  expect(await ask('n1', { image: 'app:1' })).toBe('InvalidArgument');
  expect(asked).toEqual([]);
});

test.each([
  ['nonsense', { ok: true, offer: { ...offer, port: 'x' } }],
  ['a path instead of an ID', { ok: true, offer: { ...offer, id: '../../etc' } }],
  ['further offers that are none', { ok: true, offer, more: [{ id: '../..' }] }],
  ['a port that is none', { ok: true, offer: { ...offer, port: 70_000 } }],
])('a node that answers with %s is no source', async (_, answer) => {
  const { ask } = build({ n2: answer, n3: { ok: true, offer } });
  expect(await ask('n1', { taskId: 't1' })).toEqual(['host-n3']);
});
