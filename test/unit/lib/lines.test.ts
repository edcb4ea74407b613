import { expect, test } from '@jest/globals';
import { linesOf } from '../../../lib/lines.ts';

test('lines are whole, however the body is cut', async () => {
  const text = new TextEncoder().encode('{"a":"ä"}\n{"a":"b"}\n\n{"a":"c"}\n');
  for (const size of [1, 2, 5, 100]) {
    const pieces = async function* () {
      for (let i = 0; i < text.length; i += size) yield text.subarray(i, i + size);
    };
    const lines: unknown[] = [];
    for await (const line of linesOf(pieces())) lines.push(JSON.parse(line));
    expect(lines).toEqual([{ a: 'ä' }, { a: 'b' }, { a: 'c' }]);
  }
});
