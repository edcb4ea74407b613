import { expect, test } from '@jest/globals';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { compareText } from '../../../../../domain/common/ids.ts';
import {
  type Lines,
  lineTime,
  lineTimeAt,
  merged,
  skipping,
  type TaskLine,
} from '../../../../../domain/monitoring/logs/merge.ts';
import { SeenLines } from '../../../../../domain/monitoring/logs/seen.ts';
import { Random } from '../../../../../simulation/random.ts';

const seeds = Array.from({ length: 200 }, (_, seed) => seed);
const all = async (lines: Lines): Promise<TaskLine[]> => (await Array.fromAsync(lines)).flat();

function logOf(random: Random, task: string, stepMin: number): TaskLine[] {
  let ms = random.int(10_000, 10_100);
  return Array.from({ length: random.int(0, 60) }, (_, n) => ({
    task,
    time: lineTimeAt((ms += random.int(stepMin, 5))),
    stream: random.pick(['stdout', 'stderr'] as const),
    text: `${task} ${n}`,
  }));
}

const logsOf = (random: Random, stepMin: number): TaskLine[][] =>
  Array.from({ length: random.int(0, 8) }, (_, n) => logOf(random, `t${n}`, stepMin));

/** Delivers a log in batches of any size, some of them late. */
async function* delivered(random: Random, log: readonly TaskLine[]): AsyncGenerator<TaskLine[]> {
  for (let at = 0; at < log.length;) {
    if (random.chance(0.2)) await nextTurn();
    yield log.slice(at, (at += random.int(0, 9)));
  }
}

test('merged logs are sorted by time, whatever their batches and delays, and a tail is their end', async () => {
  for (const seed of seeds) {
    const random = new Random(seed);
    const logs = logsOf(random, 0);
    const sorted = logs.flat().toSorted((a, b) => compareText(a.time, b.time));
    const skipped = random.int(-3, sorted.length + 3);
    const lines = await all(skipping(skipped, merged(logs.map((log) => delivered(random, log)))));
    expect({ seed, lines }).toEqual({ seed, lines: sorted.slice(Math.max(0, skipped)) });
  }
});

test('a task’s lines keep their order even if its clock steps back', async () => {
  for (const seed of seeds) {
    const random = new Random(seed);
    const logs = logsOf(random, -4);
    const lines = await all(merged(logs.map((log) => delivered(random, log))));
    const byTask = logs.map((_, n) => lines.filter(({ task }) => task === `t${n}`));
    expect({ seed, byTask }).toEqual({ seed, byTask: logs });
  }
});

test('the merge reads at most one batch ahead in each log', async () => {
  let read = 0;
  function* endless(task: string): Generator<TaskLine[]> {
    for (let ms = 0; ; ms++, read++)
      yield [{ task, time: lineTimeAt(ms), stream: 'stdout', text: '' }];
  }
  let taken = 0;
  for await (const lines of merged(['a', 'b', 'c'].map(endless)))
    if ((taken += lines.length) >= 1_000) break;
  expect(read).toBeLessThanOrEqual(taken);
});

test.each([
  ['2026-11-30T14:25:04.123456789Z', '2026-11-30T14:25:04.123456789Z'],
  ['2026-11-30T14:25:04.5Z', '2026-11-30T14:25:04.500000000Z'],
  ['2026-11-30T14:25:04.000000007+02:00', '2026-11-30T12:25:04.000000007Z'],
  ['\u001b[2JxxxxxxxxxxxxxxxxxxxxxxxxxZ', '1970-01-01T00:00:00.000000000Z'],
])('the time %j sorts as %s', (time, sorted) => expect(lineTime(time)).toBe(sorted));

test('streams that overlap a tail and each other yield every later line once', () => {
  for (const seed of seeds) {
    const random = new Random(seed);
    const log = logOf(random, 'a', 1);
    const start = random.int(0, Math.max(0, log.length - 1));
    const first = random.int(start + 1, log.length + 1);
    const second = random.int(first, log.length + 1);
    const seen = new SeenLines();
    for (const line of log.slice(start, first)) seen.add(line);
    const followed = log.slice(random.int(0, first), second).filter(seen.filter());
    const lines = [...followed, ...log.filter(seen.filter())];
    expect({ seed, lines }).toEqual({ seed, lines: log.slice(first) });
  }
});

test('a followed line passes even if its time is that of the line before, or earlier', () => {
  const log = [5, 5, 3, 2].map((ms, n): TaskLine => {
    const stream = n === 3 ? 'stderr' : 'stdout';
    return { task: 'a', time: lineTimeAt(ms), stream, text: 'x'.repeat(n) };
  });
  expect(log.filter(new SeenLines().filter())).toEqual(log);
  const seen = new SeenLines();
  seen.add(log[0] as TaskLine);
  expect(log.slice(0, 3).filter(seen.filter())).toEqual(log.slice(1, 3));
});
