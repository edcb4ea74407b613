import { expect, test } from '@jest/globals';
import { withoutEscapes } from '../../../../domain/common/printable.ts';

test.each([
  ['colors', '\u001b[1;38:5:9mred\u001b(B\u001b[m', 'red'],
  ['a title', '\u001b]0;title\u0007text', 'text'],
  ['a link', '\u001b]8;;https://example.org\u001b\\text\u001b]8;;\u001b\\', 'text'],
])('the escape sequences of %s are removed', (_, text, left) => {
  expect(withoutEscapes(text)).toBe(left);
});

test('a megabyte of unfinished sequences is left as it is, without blocking', () => {
  const text = '\u001b]'.repeat(500_000);
  expect(withoutEscapes(text) === text).toBe(true);
});
