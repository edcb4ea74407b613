import { expect, test } from '@jest/globals';
import { EngineError, type LogOptions } from '../../../actors/agent/ports/executor.ts';
import { containerLog, framedLines, wholeFrames } from '../../../engine/docker-logs.ts';
import { chunksIn } from '../../../domain/monitoring/logs/frames.ts';
import { limits } from '../../../domain/common/limits.ts';
import { bytes, ScriptedEngine } from './builders.ts';

function frame(kind: number, text: string): Buffer {
  const header = Buffer.alloc(8);
  header[0] = kind;
  header.writeUInt32BE(Buffer.byteLength(text), 4);
  return Buffer.concat([header, Buffer.from(text)]);
}
async function collect(chunks: AsyncIterable<Uint8Array>): Promise<string[]> {
  const texts: string[] = [];
  for await (const frames of chunks)
    for (const { stream, data } of chunksIn(frames) ?? [])
      texts.push(`${stream}:${Buffer.from(data).toString()}`);
  return texts;
}

test('frames come whole however they were cut', async () => {
  const all = Buffer.concat([frame(1, 'a\n'), frame(2, 'bb\n'), frame(1, ''), frame(1, 'ccc\n')]);
  for (const size of [1, 3, 8, 11, all.length]) {
    const parts = Array.from({ length: Math.ceil(all.length / size) }, (_, i) =>
      all.subarray(i * size, (i + 1) * size),
    );
    expect(await collect(wholeFrames(bytes(...parts)))).toEqual([
      'stdout:a\n',
      'stderr:bb\n',
      'stdout:',
      'stdout:ccc\n',
    ]);
  }
});

test("the engine's own error ends the log", async () => {
  const broken = wholeFrames(bytes(frame(1, 'a\n'), frame(3, 'Error grabbing logs: x\n')));
  await expect(collect(broken)).rejects.toThrow(new EngineError('Error grabbing logs: x', false));
});

test("the lines before the engine's error are delivered", async () => {
  const broken = wholeFrames(bytes(Buffer.concat([frame(1, 'a\n'), frame(3, 'x\n')])));
  expect((await broken.next()).value).toEqual(frame(1, 'a\n'));
  await expect(broken.next()).rejects.toThrow('x');
});

test.each([
  ['frames', wholeFrames, (text: string) => frame(1, text)],
  ['terminal output', framedLines, (text: string) => Buffer.from(text)],
])('batches of %s fit into the smallest response, or have one line', async (_, cut, encode) => {
  const short = Array.from({ length: 2_000 }, (_, n) => `line ${n}\n`);
  const lines = [...short, `${'x'.repeat(limits.logResponseBytesMin)}\n`, ...short];
  const batches: Uint8Array[] = [];
  for await (const batch of cut(bytes(Buffer.concat(lines.map(encode))))) batches.push(batch);
  expect(Buffer.concat(batches).equals(Buffer.concat(lines.map((one) => frame(1, one))))).toBe(
    true,
  );
  const large = batches.filter(({ length }) => length > limits.logResponseBytesMin);
  expect(large.map((batch) => chunksIn(batch)?.length)).toEqual([1]);
  expect(batches.length).toBeLessThan(12);
});

test('a frame beyond the limit is refused before it is held', async () => {
  const header = Buffer.from([1, 0, 0, 0, 0xff, 0xff, 0xff, 0xff]);
  await expect(collect(wholeFrames(bytes(header)))).rejects.toThrow(/too large/);
});

test("a terminal's output is cut into lines; the last may have no newline", async () => {
  expect(await collect(framedLines(bytes('a\nb', 'c\n\nd')))).toEqual([
    'stdout:a\n',
    'stdout:bc\n',
    'stdout:\n',
    'stdout:d',
  ]);
  const long = 'x'.repeat(limits.logFrameBytesMax);
  expect((await collect(framedLines(bytes(long, 'y')))).map((t) => t.length)).toEqual([
    long.length + 7,
    8,
  ]);
});

test.each([
  ['', 'x'.repeat(16_384)],
  ['a=b ', 'x'.repeat(16_384)],
  // the engine replaces the halves of a character that it has split
  ['', `\ufffd${'x'.repeat(16_383)}`],
])("each piece of a terminal's long line is a frame (%#)", async (details, text) => {
  const prefix = `2026-11-30T14:25:04.123456789Z ${details}`;
  const pieces = [prefix + text, prefix + text, `${prefix}end\r\n`];
  const output = Buffer.from(pieces.join(''));
  const reads = bytes(output.subarray(0, 16_430), output.subarray(16_430));
  expect(await collect(framedLines(reads, details !== ''))).toEqual(
    pieces.map((piece) => `stdout:${piece}`),
  );
});

test('options go to the engine as they are; the answer tells what it is', async () => {
  const options: LogOptions = {
    stdout: true,
    stderr: false,
    follow: false,
    timestamps: true,
    details: true,
    since: '12.5',
    tail: '3',
  };
  const client = new ScriptedEngine().on('GET logs', {
    headers: {},
    [Symbol.asyncIterator]: () => bytes('raw\n'),
  });
  const { signal } = new AbortController();
  expect(await collect(containerLog(client, 'c', options, signal))).toEqual(['stdout:raw\n']);
  expect(client.seen[0]).toMatchObject({ path: '/containers/c/logs', query: options });
});
