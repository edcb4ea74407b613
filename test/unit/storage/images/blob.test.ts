import { afterEach, expect, test } from '@jest/globals';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { digestOf } from '../../../../storage/images/manifest.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { Member } from './members.ts';

const member = new Member('n1');
afterEach(() => member.close());

const bytes = randomBytes(limits.imageChunkBytes + 2 * limits.imagePieceBytes + 1);

test('what is here and what is on its way, for this version and earlier ones', async () => {
  const blob = await member.store.hold(digestOf(bytes), bytes.length);
  expect([blob.pieces, blob.chunks]).toEqual(['00000000000', '00']);
  blob.beginRun({ first: 8, count: 3 });
  blob.add(8);
  expect([blob.pieces, blob.chunks]).toEqual(['00000000122', '00']);
  blob.add(10);
  expect(blob.endRun({ first: 8, count: 3 })).toBe(limits.imagePieceBytes + 1);
  expect([blob.pieces, blob.chunks]).toEqual(['00000000101', '00']);
  blob.add(9);
  expect([blob.chunks, blob.left]).toEqual(['01', 8]);
  expect(blob.hasSpan({ start: limits.imageChunkBytes, end: bytes.length })).toBe(true);
  expect(blob.hasSpan({ start: limits.imageChunkBytes - 1, end: bytes.length })).toBe(false);

  writeFileSync(blob.file, bytes);
  for (let piece = 0; piece < 5; piece++) blob.add(piece);
  await blob.hash();
  expect(await blob.verify()).toBe(false);
  blob.fill();
  expect(await blob.verify()).toBe(true);

  blob.empty();
  writeFileSync(blob.file, Buffer.alloc(bytes.length));
  blob.fill();
  expect(await blob.verify()).toBe(false);
});
