import { expect, test } from '@jest/globals';
import { StackNode } from '../../../../../actors/manager/remote/stacks.ts';
import { imageRequestFrom } from '../../../../../bus/image-bodies.ts';
import { limits } from '../../../../../domain/common/limits.ts';

const replying = (reply: unknown): StackNode => new StackNode({ request: async () => reply }, 'n1');
const request = { buildsOf: 'shop', keep: { references: [], keys: [] } };

test.each([
  ['a path as a name', [['../etc', 'shop']]],
  ['a control character', [['data', 'shop\u001b']]],
  ['too many volumes', Array(limits.volumeHomesMax + 1).fill(['data', 'shop'])],
])('a list of creators with %s is rejected', async (_, creators) => {
  await expect(replying({ ok: true, creators }).creators()).rejects.toThrow('malformed response');
});

test('a node cannot report on more volumes than it was asked about, or give them other names', async () => {
  const reply = { ok: true, sizes: [1, 2], contents: [{ name: 'other', nodeId: 'n2' }, {}] };
  expect(await replying(reply).inspect(['data'])).toEqual([
    { nodeId: 'n1', name: 'data', size: 1 },
  ]);
});

test('a malformed response does not count as a node without builds', async () => {
  for (const reply of [{ ok: true }, { ok: true, names: 'none' }, null])
    await expect(replying(reply).builds(request)).rejects.toMatchObject({ code: 'Unavailable' });
});

test('a node ignores a request for builds that lacks the images to keep, or has a negative age', () => {
  expect(imageRequestFrom(request)).toEqual(request);
  expect(imageRequestFrom({ buildsOf: 'shop', removeOlderThanMs: 0 })).toBeUndefined();
  expect(imageRequestFrom({ ...request, removeOlderThanMs: -1 })).toBeUndefined();
});
