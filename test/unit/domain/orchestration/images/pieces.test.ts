import { expect, test } from '@jest/globals';
import {
  choosePieces,
  type Holder,
  pieceBytesOf,
} from '../../../../../domain/orchestration/images/pieces.ts';
import { limits } from '../../../../../domain/common/limits.ts';
import { Random } from '../../../../../simulation/random.ts';

const holder = (pieces: string, fields: Partial<Holder> = {}): Holder => ({
  pieces,
  isFree: true,
  running: 0,
  runMax: 1,
  ...fields,
});

test.each<[string, string, readonly Holder[], string]>([
  ['nothing is missing', '1122', [holder('1111')], 'none'],
  ['nobody has it', '0000', [holder(''), holder('0200')], 'none'],
  ['the node is busy', '0000', [holder('1111', { isFree: false })], 'none'],
  ['several in a row', '0000', [holder('1111', { runMax: 8 })], '0: 0+4'],
  ['not what is on its way', '0020', [holder('1111', { runMax: 8 })], '0: 0+2'],
  ['the source sends what nobody else has', '0000', [holder('1111'), holder('1200')], '0: 2+1'],
  [
    'others send before the source does again',
    '0000',
    [holder('1111', { running: 1 }), holder('0010')],
    '1: 2+1',
  ],
  [
    'the least busy of the others',
    '0000',
    [holder('0100', { running: 1 }), holder('0110')],
    '1: 2+1',
  ],
  [
    'the source, if the others have nothing new',
    '1100',
    [holder('1111', { running: 1 }), holder('1122')],
    '0: 2+1',
  ],
])('pieces: %s', (_, own, holders, expected) => {
  const chosen = choosePieces(own, holders, { index: 0, of: 1, random: 0 });
  const text =
    chosen && `${holders.indexOf(chosen.holder)}: ${chosen.run.first}+${chosen.run.count}`;
  expect(text ?? 'none').toBe(expected);
});

test('a layer has no more pieces than their list may have, as long as they can grow', () => {
  const { imagePieceBytes: least, imagePiecesMax: most, imageChunkBytes } = limits;
  expect(pieceBytesOf(0)).toBe(least);
  expect(pieceBytesOf(least * most)).toBe(least);
  expect(pieceBytesOf(least * most + 1)).toBe(least * 2);
  expect(pieceBytesOf(limits.imageBlobBytesMax)).toBe(imageChunkBytes);
});

/** Nodes that fetch a layer at once from one that has it, in rounds: each learns what the others have only between them. */
function sentBySource(nodes: number, count: number, seed: number): number {
  const random = new Random(seed);
  const source = '1'.repeat(count);
  let sent = 0;
  let all = Array.from({ length: nodes }, () => '0'.repeat(count));
  while (all.some((pieces) => pieces.includes('0'))) {
    all = all.map((own, node) => {
      const others = [source, ...all.filter((_, other) => other !== node)];
      const running = others.map(() => 0);
      const pieces = Array.from(own);
      for (let request = 0; request < limits.imageFetchesMax; request++) {
        const holders = others.map((has, i) => ({ ...holder(has), i, running: running[i] ?? 0 }));
        const free = holders.map((one) => ({ ...one, isFree: one.running < 2 }));
        const chosen = choosePieces(pieces.join(''), free, {
          index: node,
          of: nodes,
          random: random.next(),
        });
        if (chosen === undefined) break;
        running[chosen.holder.i] = chosen.holder.running + 1;
        pieces[chosen.run.first] = '2';
        if (chosen.holder.i === 0) sent += 1;
      }
      return pieces.join('').replaceAll('2', '1');
    });
  }
  return sent / count;
}

test.each([1, 2, 3])(
  'a node that has a layer sends each piece hardly more than once, however many fetch it (seed %i)',
  (seed) => {
    expect(sentBySource(4, 200, seed)).toBeLessThan(1.2);
    expect(sentBySource(8, 200, seed)).toBeLessThan(1.3);
  },
);
