import { expect, test } from '@jest/globals';
import { PassThrough, Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FramedPieces, type PieceParser, TerminalPieces } from '../../../api/logs/pieces.ts';
import { WholeLines } from '../../../api/logs/whole-lines.ts';
import { limits } from '../../../domain/common/limits.ts';
import { frame } from '../../../domain/monitoring/logs/frames.ts';
import { lineTimeAt, type TaskLine } from '../../../domain/monitoring/logs/merge.ts';
import { incompleteLogPrefix } from '../../../domain/monitoring/logs/notices.ts';
import { pieceBytes } from '../../../domain/monitoring/logs/place.ts';
import { Random } from '../../../simulation/random.ts';
import { VirtualClock } from '../../../simulation/virtual-clock.ts';

const time = lineTimeAt(1_000);

interface Kind {
  readonly parser: () => PieceParser;
  readonly wrap: (kind: 1 | 3, data: Buffer) => Uint8Array;
  readonly lineBreak: string;
}
const kinds: readonly (readonly [string, Kind])[] = [
  ['frames', { parser: () => new FramedPieces(), wrap: frame, lineBreak: '\n' }],
  [
    'a terminal',
    { parser: () => new TerminalPieces(), wrap: (_, data) => data, lineBreak: '\r\n' },
  ],
];

/** Splits a container's output as the engine does, and adds the daemon's heads. */
function piecesOf({ wrap }: Kind, task: string, output: string): Uint8Array[] {
  const details = `a=b,com.docker.swarm.node.id=n,com.docker.swarm.service.id=s,com.docker.swarm.task.id=${task}`;
  const bytes = Buffer.from(output);
  return Array.from({ length: Math.ceil(bytes.length / pieceBytes) }, (_, n) => {
    const data = bytes.subarray(n * pieceBytes, (n + 1) * pieceBytes);
    return wrap(1, Buffer.concat([Buffer.from(`${time} ${details} `), data]));
  });
}

async function read(kind: Kind, chunks: readonly Uint8Array[]) {
  const log = new WholeLines(Readable.from(chunks.map((one) => Buffer.from(one))), kind.parser());
  return { lines: (await Array.fromAsync(log)).flat(), failure: log.failure };
}

test.each(kinds)('the long lines of several tasks stay whole: %s', async (_, kind) => {
  for (let seed = 0; seed < 30; seed++) {
    const random = new Random(seed);
    const tasks = ['a', 'b', 'c'];
    const texts = tasks.map((task) =>
      Array.from({ length: 5 }, () =>
        random
          .pick([task, `${task}é€😀 `])
          .repeat(random.pick([0, 1, pieceBytes - 1, pieceBytes, random.int(1, 20_000)])),
      ),
    );
    const queues = tasks.map((task, n) =>
      (texts[n] ?? []).flatMap((text) => piecesOf(kind, task, text + kind.lineBreak)),
    );
    const mixed: Uint8Array[] = [];
    while (queues.some(({ length }) => length > 0)) mixed.push(...random.pick(queues).splice(0, 1));
    const bytes = Buffer.concat(mixed);
    const chunks: Buffer[] = [];
    for (let at = 0; at < bytes.length;)
      chunks.push(bytes.subarray(at, (at += random.int(1, random.pick([50, 70_000])))));
    const { lines } = await read(kind, chunks);
    const found = tasks.map((id) =>
      lines.filter(({ task }) => task === id).map(({ text }) => text),
    );
    expect([seed, JSON.stringify(found) === JSON.stringify(texts)]).toEqual([seed, true]);
  }
});

test.each(kinds)(
  'a line of 1 MiB is whole, and a longer one comes in parts: %s',
  async (_, kind) => {
    const max = limits.logLineBytesMax;
    const sizes = async (size: number): Promise<unknown> => {
      const { lines } = await read(kind, piecesOf(kind, 'a', 'x'.repeat(size) + kind.lineBreak));
      return lines.map(({ text, isPartial }) => [text.length, isPartial === true]);
    };
    expect(await sizes(max)).toEqual([[max, false]]);
    expect(await sizes(2 * max + 1)).toEqual([
      [max, true],
      [max, true],
      [1, false],
    ]);
  },
);

test.each(kinds)('the daemon’s error is the failure, not a line: %s', async (_, kind) => {
  const error = kind.wrap(3, Buffer.from(`${incompleteLogPrefix}node n is not available\n`));
  for (const before of [[], piecesOf(kind, 'a', 'one\n')]) {
    const { lines, failure } = await read(kind, [...before, error]);
    expect([lines.length, failure]).toEqual([before.length, 'node n is not available']);
  }
  const printed = await read(kind, piecesOf(kind, 'a', `${incompleteLogPrefix}none\n`));
  expect([printed.lines.length, printed.failure]).toEqual([1, undefined]);
});

test('a frame of an impossible size is refused', async () => {
  const log = new WholeLines(Readable.from([Buffer.alloc(8, 0x7f)]), new FramedPieces());
  await expect(Array.fromAsync(log)).rejects.toThrow('invalid log');
});

function following(kind: Kind) {
  const [clock, input] = [new VirtualClock(), new PassThrough()];
  const batches = new WholeLines(input, kind.parser(), { clock })[Symbol.asyncIterator]();
  const lines: TaskLine[] = [];
  return {
    lines,
    write: (task: string, output: string) =>
      input.write(Buffer.concat(piecesOf(kind, task, output))),
    /** Takes the next batch as soon as there is one. */
    pull: () => void batches.next().then(({ value }) => lines.push(...(value ?? []))),
    after: async (ms: number): Promise<void> => {
      await nextTurn();
      clock.advance(ms);
      await nextTurn();
    },
  };
}

test.each(kinds)('a followed line waits 1 s for its rest: %s', async (_, kind) => {
  const { lines, write, pull, after } = following(kind);
  pull();
  write('a', 'x'.repeat(pieceBytes));
  await after(600);
  write('b', 'y'.repeat(pieceBytes));
  await after(399);
  expect(lines).toEqual([]);
  await after(1);
  expect(lines).toMatchObject([{ task: 'a', isPartial: true }]);
  pull();
  write('b', 'end\n');
  await after(0);
  expect(lines.map(({ text }) => text.length)).toEqual([pieceBytes, pieceBytes + 3]);
});

test.each(kinds)('the time that a slow reader takes splits no line: %s', async (_, kind) => {
  const { lines, write, pull, after } = following(kind);
  write('a', 'first\n');
  write('a', 'x'.repeat(pieceBytes));
  pull();
  await after(60_000);
  pull();
  await after(10);
  write('a', 'end\n');
  await after(0);
  expect(lines.map(({ text }) => text.length)).toEqual([5, pieceBytes + 3]);
});
