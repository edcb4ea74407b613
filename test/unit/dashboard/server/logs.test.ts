import { Readable } from 'node:stream';
import { expect, test } from '@jest/globals';
import { logLine, type RawLine, rawLines, taskIn } from '../../../../dashboard/server/logs.ts';
import { frame } from '../../../../domain/logs/frames.ts';

test('the pieces of a long line are joined, although another task writes in between', async () => {
  const piece = (task: string, text: string): Buffer =>
    Buffer.from(
      frame(1, Buffer.from(`2026-01-01T00:00:00Z com.docker.swarm.task.id=${task} ${text}`)),
    );
  const stream = Readable.from([piece('a', 'first '), piece('b', 'other\n'), piece('a', 'half\n')]);
  const lines = await Readable.from(rawLines(stream, true))
    .map((raw: RawLine) => logLine(raw, taskIn(raw)))
    .toArray();
  expect(lines).toMatchObject([
    { task: 'b', text: 'other' },
    { task: 'a', text: 'first half' },
  ]);
});
