import { afterEach, expect, test } from '@jest/globals';
import { ExportedImage } from '../../../../storage/images/exported-image.ts';
import { digestOf } from '../../../../storage/images/manifest.ts';
import { Member } from './members.ts';

const member = new Member('n1');
afterEach(() => member.close());

test('an image is exported once for all, and again when its parts were removed', async () => {
  const bytes = Buffer.from('manifest');
  const root = digestOf(bytes);
  let exports = 0;
  const pack = async () => {
    exports += 1;
    await member.store.put(root, bytes);
    return { root, digests: new Set([root]) };
  };
  const image = new ExportedImage({
    store: member.store,
    pack,
    isOfSwarm: () => false,
    report: () => undefined,
  });
  const [one, two] = await Promise.all([image.root(), image.root()]);
  expect([one?.digest, two?.digest, exports]).toEqual([root, root, 1]);
  expect(image.part(root)?.size).toBe(bytes.length);
  expect(image.part(digestOf(Buffer.from('other')))).toBeUndefined();
  await member.store.sweep(0);
  expect((await image.root())?.digest).toBe(root);
  expect(exports).toBe(2);
});

test('an export that fails is not repeated for each request', async () => {
  let exports = 0;
  const pack = async () => {
    exports += 1;
    throw new Error('a registry has the image');
  };
  const image = new ExportedImage({
    store: member.store,
    pack,
    isOfSwarm: () => false,
    report: () => undefined,
  });
  await expect(image.root()).rejects.toThrow('a registry has the image');
  await expect(image.root()).rejects.toThrow('a registry has the image');
  expect(exports).toBe(1);
});
