import { expect, test } from '@jest/globals';
import { FollowedLog } from '../../../../../actors/manager/remote/followed-log.ts';
import { isLines, type LogItem } from '../../../../../actors/manager/remote/log-items.ts';
import { Fault } from '../../../../../domain/common/errors.ts';
import type { LogChunk } from '../../../../../domain/monitoring/logs/frames.ts';
import { lineTimeAt } from '../../../../../domain/monitoring/logs/merge.ts';
import type { LogQuery } from '../../../../../domain/monitoring/logs/options.ts';
import { allLines } from '../../agent/log-engine.ts';

const start = Date.UTC(2026, 10, 30);
const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, n) => from + n);

interface Scenario {
  /** The numbers of the lines that the first read delivers. */
  readonly first: readonly number[];
  /** Those that a later read finds, or its failure. A function gets the number of pauses that the reader has reached. */
  readonly stored: readonly number[] | Fault | ((pauses: number) => readonly number[]);
  /** When a line was written, ms after the start. By default, each millisecond has ten lines. */
  readonly timeOf?: (line: number) => number;
  /** The reader gets each line when it is written. By default, it reads all of them much later. */
  readonly isPrompt?: boolean;
  /** The number of spaces after each line's number. */
  readonly padding?: number;
}

/** Returns the runs of consecutive lines and the notices that the reader gets, and the tails of the later reads. */
async function follow({ first, stored, timeOf = (n) => n / 10, isPrompt, padding = 0 }: Scenario) {
  const at = (line: number): number => start + Math.floor(timeOf(line));
  const chunk = (line: number): LogChunk => ({
    stream: line % 7 === 0 ? 'stderr' : 'stdout',
    data: Buffer.from(`${lineTimeAt(at(line))} ${line}${' '.repeat(padding)}\n`),
  });
  const queries: LogQuery[] = [];
  const got: ([from: number, to: number] | 'deleted' | 'in doubt')[] = [];
  let openCount = 0;
  const log = new FollowedLog({ ...allLines, follow: true }, (query) => {
    const isFirst = queries.push(query) === 1;
    const later = start + 3_600_000;
    const delivery = { openedAt: isFirst ? start : later, sentAt: later };
    const found = (): readonly number[] => {
      if (stored instanceof Fault) throw stored;
      const all = typeof stored === 'function' ? stored(got.length) : stored;
      const tail = query.tail === 'all' ? all : all.slice(-Number(query.tail));
      return tail.filter((line) => at(line) >= Number(query.since) * 1_000);
    };
    async function* items(): AsyncGenerator<LogItem, void> {
      openCount += 1;
      try {
        const lines = isFirst ? first : found();
        for (let from = 0; from < lines.length; from += 100) {
          const batch = lines.slice(from, from + 100);
          if (isPrompt) delivery.sentAt = at(batch.at(-1) ?? 0);
          yield batch.map(chunk);
        }
      } finally {
        openCount -= 1;
      }
    }
    return { items: items(), delivery };
  });
  for await (const item of log.run()) {
    if (!isLines(item)) got.push('isGuess' in item ? 'in doubt' : 'deleted');
    for (const { data } of isLines(item) ? item : []) {
      const line = Number(Buffer.from(data).toString());
      const run = got.at(-1);
      if (Array.isArray(run) && run[1] === line) run[1] += 1;
      else got.push([line, line + 1]);
    }
  }
  expect(openCount).toBe(0);
  return { got, tails: queries.slice(1).map(({ tail }) => tail) };
}

const skipping = [...range(0, 5_000), ...range(29_000, 30_000)];

test('lines that the engine skips are read from a tail that is just long enough', async () => {
  expect(await follow({ first: skipping, stored: range(0, 30_000) })).toEqual({
    got: [[0, 30_000]],
    tails: ['16384', '65536'],
  });
});

test('a gap is reported where lines are deleted, and the stored ones follow', async () => {
  const { got } = await follow({ first: skipping, stored: range(20_000, 30_000) });
  expect(got).toEqual([[0, 5_000], 'deleted', [20_000, 30_000]]);
});

test('nothing is reported if only lines that were read are deleted', async () => {
  const { got } = await follow({ first: skipping, stored: range(5_000, 30_000) });
  expect(got).toEqual([[0, 30_000]]);
});

test('the lines of a deleted file that the engine still has open are kept, without a warning', async () => {
  const slow = { first: range(0, 6_000), stored: range(5_000, 6_000) };
  const { got } = await follow({ ...slow, timeOf: (line) => line * 10 });
  expect(got).toEqual([[0, 6_000]]);
});

/** A task that writes 1,000 lines in 100 ms, twice a second. */
const inBatches = (line: number): number => Math.floor(line / 1_000) * 500 + (line % 1_000) / 10;

test('the pauses of a task are no gaps, even if the lines around them are deleted', async () => {
  const scenario = { first: range(0, 14_000), stored: range(10_500, 14_000), timeOf: inBatches };
  expect((await follow(scenario)).got).toEqual([[0, 14_000]]);
});

test('one gap among such pauses is reported once', async () => {
  const scenario = { first: skipping, stored: range(20_000, 30_000), timeOf: inBatches };
  expect((await follow(scenario)).got).toEqual([[0, 5_000], 'deleted', [20_000, 30_000]]);
});

test('a reader that stays behind the rotation is told of its gaps', async () => {
  const first = [...range(0, 10_000), ...range(15_000, 19_000), ...range(40_000, 45_000)];
  const stored = (pauses: number): number[] =>
    pauses < 2 ? range(20_000, 30_000) : range(50_000, 60_000);
  // the task is quiet for a minute after its first line
  const timeOf = (line: number): number => (line === 0 ? 0 : 60_000 + line / 10);
  const { got } = await follow({ first, stored, timeOf });
  // the confirmed gap stands for the one before it, which is among deleted lines
  expect(got).toEqual([[0, 10_000], [15_000, 19_000], 'deleted', [40_000, 45_000]]);
});

test('the first pause between large batches is no gap either', async () => {
  const timeOf = (line: number): number => Math.floor(line / 4_000) * 500 + (line % 4_000) / 100;
  const { got } = await follow({ first: range(0, 20_000), stored: range(17_000, 20_000), timeOf });
  expect(got).toEqual([[0, 20_000]]);
});

test('a pause before the oldest stored line confirms no gap', async () => {
  const timeOf = (line: number): number => line / 100 + (line < 10_000 ? 0 : 500);
  const { got } = await follow({ first: range(0, 20_000), stored: range(10_000, 20_000), timeOf });
  expect(got).toEqual([[0, 10_000], 'in doubt', [10_000, 20_000]]);
});

test('two equal gaps among deleted lines are not taken for pauses of the task', async () => {
  const first = [...range(0, 5_000), ...range(10_000, 15_000), ...range(20_000, 30_000)];
  const { got } = await follow({ first, stored: range(25_000, 30_000) });
  expect(got).toContain('in doubt');
});

test('a file with few, long lines that the engine skips is read again', async () => {
  const first = [...range(0, 900), ...range(1_800, 2_700)];
  const { got } = await follow({ first, stored: range(0, 2_700), padding: 1_000 });
  expect(got).toEqual([[0, 2_700]]);
});

test('the first read continues if the log cannot be reopened', async () => {
  const { got } = await follow({ first: skipping, stored: new Fault('Unknown', 'no container') });
  expect(got).toEqual([[0, 5_000], 'in doubt', [29_000, 30_000]]);
});

test.each([
  ['keeps up', 5_000, true],
  ['has few lines to catch up on', 1_000, false],
])('the log is not reopened for a reader that %s', async (_, count, isPrompt) => {
  const lines = range(0, count);
  const scenario = { first: lines, stored: lines, timeOf: (line: number) => line * 10, isPrompt };
  expect(await follow(scenario)).toEqual({ got: [[0, count]], tails: [] });
});
