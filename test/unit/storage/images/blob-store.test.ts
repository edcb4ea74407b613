import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { limits } from '../../../../domain/common/limits.ts';
import { BlobStore } from '../../../../storage/images/blob-store.ts';

const dir = mkdtempSync(join(tmpdir(), 'natswarm-blobs-'));
afterAll(() => rmSync(dir, { recursive: true }));

test('concurrent layers leave the disk reserve untouched', async () => {
  const free = limits.imageDiskFreeBytes + 250e6;
  const store = new BlobStore(dir, async () => ({ free, size: 2 * free }));
  const held = await Promise.allSettled(
    ['a', 'b', 'c'].map((name) => store.hold(`sha256:${name}`, 100e6)),
  );
  expect(held.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected']);
});
