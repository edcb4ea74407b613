import type { Key } from 'node:readline';
import { expect, test } from '@jest/globals';
import { initialSelection, type Selection, applyKey } from '../../../../cmd/top/selection.ts';

const key = (text: string): Key => ({ sequence: text, name: text });
const typed = (keys: readonly Key[]): Selection | undefined =>
  keys.reduce<Selection | undefined>(
    (look, next) => look && applyKey(look, next),
    initialSelection,
  );

test.each<readonly [string, readonly Key[], Selection | undefined]>([
  ['s sorts by the next column', [key('s')], { ...initialSelection, sort: 'cpu' }],
  ['after the last one comes the first', Array(5).fill(key('s')), initialSelection],
  ['q quits', [key('q')], undefined],
  ['Ctrl+C quits', [{ name: 'c', ctrl: true, sequence: '\x03' }], undefined],
  [
    'letters after / are searched for, q and s too',
    [key('/'), key('s'), key('q')],
    { ...initialSelection, isTyping: true, search: 'sq' },
  ],
  ['Ctrl+C quits while typing', [key('/'), { name: 'c', ctrl: true, sequence: '\x03' }], undefined],
  [
    'Backspace takes a letter back, Enter keeps the rest',
    [
      key('/'),
      key('a'),
      key('👍'),
      { name: 'backspace', sequence: '\x7f' },
      { name: 'return', sequence: '\r' },
    ],
    { ...initialSelection, search: 'a' },
  ],
  [
    'Esc shows all again',
    [key('/'), key('a'), { name: 'escape', sequence: '\x1b' }],
    initialSelection,
  ],
  [
    'arrows write nothing',
    [key('/'), { name: 'up', sequence: '\x1b[A' }],
    { ...initialSelection, isTyping: true },
  ],
  ['other keys do nothing', [key('x'), { name: 'up', sequence: '\x1b[A' }], initialSelection],
])('%s', (_, keys, look) => {
  expect(typed(keys)).toEqual(look);
});
