import { expect, test } from '@jest/globals';
import { Readable } from 'node:stream';
import { inLargerParts } from '../../../../storage/images/gathered.ts';

test.each([
  [[], []],
  [['a', 'b'], ['ab']],
  [['ab', 'c'], ['abc']],
  [
    ['a', 'bcdefgh', '', 'ij'],
    ['abc', 'def', 'ghi', 'j'],
  ],
])('%j become parts of three bytes', async (chunks, wanted) => {
  const parts: string[] = [];
  const source = Readable.from(chunks.map((text) => Buffer.from(text)));
  for await (const part of inLargerParts(source, 3)) parts.push(part.toString());
  expect(parts).toEqual(wanted);
});
