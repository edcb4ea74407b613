import { expect, test } from '@jest/globals';
import type { LogReading } from '../../../../actors/manager/remote/task-logs.ts';
import { readLogPage, stampAfter } from '../../../../api/clients/service-logs.ts';
import { cursorLimits, LogCursors } from '../../../../api/logs/cursors.ts';
import { Fault } from '../../../../domain/common/errors.ts';
import { limits } from '../../../../domain/common/limits.ts';
import type { LogChunk } from '../../../../domain/monitoring/logs/frames.ts';
import type { Task } from '../../../../domain/model/objects.ts';
import { VirtualClock } from '../../../../simulation/virtual-clock.ts';

const time = (n: number): string => `2026-12-24T18:00:00.${String(n).padStart(9, '0')}Z`;

test('the moment behind a time', () => {
  expect(stampAfter('2026-12-24T18:00:00.012345678Z')).toBe('1798135200.012345679');
  expect(stampAfter('2026-12-24T18:00:00.999999999Z')).toBe('1798135201.000000000');
  expect(stampAfter('2026-12-24T18:00:00Z')).toBe('1798135200.000000001');
  expect(() => stampAfter('now')).toThrow('invalid time now');
});

/** An engine with the lines of some tasks, by their times. */
class Logs {
  readonly #written: Readonly<Record<string, readonly (readonly [time: number, text: string])[]>>;
  readonly tasks: readonly Task[];

  constructor(written: Readonly<Record<string, readonly (readonly [number, string])[]>>) {
    this.#written = written;
    const status = { state: 'running', container: { exitCode: 0 } };
    this.tasks = Object.keys(written).map(
      (id) => ({ id, nodeId: `n-${id}`, status, meta: { createdAt: 0 } }) as unknown as Task,
    );
  }

  readonly clock = new VirtualClock();
  readonly closing = new AbortController();
  /** The scope of each read so far. */
  readonly reads: AbortSignal[] = [];

  get openReads(): number {
    return this.reads.filter(({ aborted }) => !aborted).length;
  }

  readonly source = {
    cursors: new LogCursors(this.clock, this.closing.signal),
    readers: { logTasks: 0 },
    logTurns: { next: () => Promise.resolve() },
    swarm: { taskLogs: (reading: LogReading) => this.#read(reading) },
  } as unknown as Parameters<typeof readLogPage>[0];

  async *#read({ task, options, scope }: LogReading): AsyncGenerator<readonly LogChunk[]> {
    this.reads.push(scope);
    const since = Number(options.since.split('.')[1] ?? 0);
    const written = (this.#written[task.id] ?? []).slice(-Number(options.tail));
    // like Docker's: everything from the first such line on
    const first = written.findIndex(([at]) => at >= since);
    const behind = first < 0 ? [] : written.slice(first);
    yield behind.map(([at, text]) => ({
      stream: 'stdout',
      data: Buffer.from(`${time(at)} ${text}\n`),
    }));
  }

  /** Page by page until there is no more. */
  async readAll(asked: object): Promise<readonly string[]> {
    const read: string[] = [];
    for (let next = asked, pages = 0; ; pages++) {
      const { lines, places, isMore } = await readLogPage(this.source, this.tasks, next);
      read.push(...lines.map(({ task, text }) => `${task} ${text.slice(0, 9)}`));
      if (!isMore) return read;
      expect(pages).toBeLessThan(100);
      next = { places };
    }
  }
}
const many = (count: number, text: string) =>
  Array.from(
    { length: count },
    (_, n) => [n + 1, `${String(n).padStart(4, '0')} ${text}`] as const,
  );

test('lines of all tasks by their times, the newest of each, and each of them once', async () => {
  const logs = new Logs({
    a: [
      [1, 'one'],
      [4, 'four'],
    ],
    b: [
      [2, 'two'],
      [3, 'three'],
    ],
  });
  expect(await logs.readAll({})).toEqual(['a one', 'b two', 'b three', 'a four']);
  expect(await logs.readAll({ tail: 1 })).toEqual(['b three', 'a four']);
  expect(await logs.readAll({ since: time(2) })).toEqual(['b three', 'a four']);
  const { places } = await readLogPage(logs.source, logs.tasks, {});
  expect(places).toEqual({ a: time(4), b: time(3) });
  expect(await logs.readAll({ places })).toEqual([]);
  // a task that began since then is read from its first line on
  expect(await logs.readAll({ places: { a: time(4) } })).toEqual(['b two', 'b three']);
});

test('more than there is room for comes page by page, with nothing lost or doubled', async () => {
  const written = many(2_000, 'x'.repeat(1_000));
  const logs = new Logs({ a: written, b: written });
  const read = await logs.readAll({ places: {} });
  for (const task of ['a', 'b'])
    expect(read.filter((line) => line.startsWith(task))).toEqual(
      written.map(([, text]) => `${task} ${text.slice(0, 9)}`),
    );
});

test.each([2, 3, 7])(
  'lines of two streams that the engine wrote out of order, %i at a time, come once',
  async (group) => {
    const written = many(300 * group, 'x'.repeat(1_000));
    const reversed = written.map(
      (_, n) => written[n - 2 * (n % group) + group - 1] ?? ([0, ''] as const),
    );
    const logs = new Logs({ a: reversed });
    expect(await logs.readAll({ places: {} })).toEqual(
      written.map(([, text]) => `a ${text.slice(0, 9)}`),
    );
    const { places } = await readLogPage(logs.source, logs.tasks, {});
    expect(await logs.readAll({ places })).toEqual([]);
  },
);

test('pieces of one line have one time: as many as there is room for, and then what follows', async () => {
  const piece = (text: string) => [5, text.padEnd(16_384, '.')] as const;
  const pieces = Array.from({ length: 100 }, (_, n) => piece(`piece ${n}`));
  const logs = new Logs({ a: [[1, 'before'], ...pieces, [6, 'after']] });
  const read = await logs.readAll({ places: {} });
  expect([read[0], read.at(-1)]).toEqual(['a before', 'a after']);
  expect(read.length).toBeGreaterThan(25);
});

test('lines keep what is in them; text without a time is left out', async () => {
  const chunks = [
    { stream: 'stdout', data: Buffer.from(`${time(1)} \n`) },
    { stream: 'stderr', data: Buffer.from(`${time(2)}  ü \r\n`) },
    { stream: 'stdout', data: Buffer.from('the rest of a long line\n') },
    { stream: 'stdout', data: Buffer.from('2026-99-99T18:00:00.000000003Z no date\n') },
  ];
  const logs = new Logs({ a: [] });
  const swarm = { taskLogs: () => [chunks] };
  const source = { ...logs.source, swarm } as unknown as typeof logs.source;
  const { lines } = await readLogPage(source, logs.tasks, {});
  expect(lines.map(({ stream, text }) => [stream, text])).toEqual([
    ['stdout', ''],
    ['stderr', ' ü '],
  ]);
});

test('a node that does not answer keeps the lines of the others', async () => {
  const logs = new Logs({ a: [[1, 'one']], b: [[2, 'two']] });
  const { swarm } = logs.source;
  const taskLogs = (reading: LogReading) => {
    if (reading.task.id === 'a') throw new Error('away');
    return swarm.taskLogs(reading);
  };
  const source = { ...logs.source, swarm: { ...swarm, taskLogs } };
  const { lines, places } = await readLogPage(source, logs.tasks, {});
  expect(lines.map(({ text }) => text)).toEqual(['two']);
  expect(places).toEqual({ b: time(2) });
  expect(source.readers.logTasks).toBe(0);
});

test.each([
  [
    new Fault('Unavailable', 'away'),
    [{ reason: 'no-answer', message: 'node n-a is not available', task: 'a' }],
  ],
  [
    new Fault('Unknown', 'no reading'),
    [{ reason: 'unreadable', message: 'task a: no reading', task: 'a' }],
  ],
  [new Fault('Unknown', 'removed', 'manager', 'no-container'), undefined],
])('what a page says of a log that fails with %s', async (fault, expected) => {
  const { source, tasks } = new Logs({ a: [[1, 'one']] });
  const taskLogs = (): never => {
    throw fault;
  };
  const page = await readLogPage({ ...source, swarm: { ...source.swarm, taskLogs } }, tasks, {});
  expect(page.omitted).toEqual(expected);
});

test('a node that does not respond is named', async () => {
  const { source, tasks } = new Logs({ a: [[1, 'one']] });
  const taskLogs = (): never => {
    throw new Fault('Unavailable', 'away');
  };
  const page = await readLogPage({ ...source, swarm: { ...source.swarm, taskLogs } }, tasks, {});
  expect(page.omitted).toEqual([
    { reason: 'no-answer', message: 'node n-a is not available', task: 'a' },
  ]);
});

test('a manager that reads too many logs says so', async () => {
  const { source, tasks } = new Logs({ a: [[1, 'one']] });
  source.readers.logTasks = limits.logTasksReadMax;
  expect((await readLogPage(source, tasks, {})).omitted).toMatchObject([{ reason: 'unreadable' }]);
});

test.each([
  [32, undefined],
  [33, ['too-many-tasks']],
])('a page of %i tasks omits %j', async (length, reasons) => {
  const { source, tasks } = new Logs(Object.fromEntries(Array.from({ length }, (_, n) => [n, []])));
  const { omitted } = await readLogPage(source, tasks, {});
  expect(omitted?.map(({ reason }) => reason)).toEqual(reasons);
});

test.each([
  [{}, undefined],
  [{ tail: 10_000 }, undefined],
  [{ tail: 10_001 }, ['too-many-lines']],
  [{ since: time(0) }, ['too-many-lines']],
  [{ places: { a: time(1) } }, ['too-many-lines']],
  [{ places: { a: time(2) } }, undefined],
])('of 10,002 lines, a page for %j omits %j', async (asked, reasons) => {
  for (const text of ['short', 'long'.repeat(50)]) {
    const a = Array.from({ length: 10_002 }, (_, n) => [n + 1, text] as const);
    const { source, tasks } = new Logs({ a });
    const { omitted } = await readLogPage(source, tasks, asked);
    expect(omitted?.map(({ reason }) => reason)).toEqual(reasons);
  }
});

test('after a tail of 0, only new lines follow', async () => {
  const before = new Logs({ a: [[1, 'old']], b: [] });
  const { lines, places } = await readLogPage(before.source, before.tasks, { tail: 0 });
  expect(lines).toEqual([]);
  const after = new Logs({
    a: [
      [1, 'old'],
      [2, 'new'],
    ],
    b: [[3, 'first']],
  });
  const next = await readLogPage(after.source, after.tasks, { tail: 0, places });
  expect(next.lines.map(({ text }) => text)).toEqual(['new', 'first']);
});

type Written = readonly (readonly [time: number, text: string])[];

/** Follows one task with marks, as the SDK does, while its log goes through these states. Each page comes from another manager. */
async function follow(
  start: object,
  ...states: readonly Written[]
): Promise<{ texts: string[]; reasons: string[] }> {
  const texts: string[] = [];
  const reasons: string[] = [];
  let asked = start;
  for (const a of states) {
    for (let isMore = true; isMore;) {
      const { source, tasks } = new Logs({ a });
      const page = await readLogPage(source, tasks, asked);
      texts.push(...page.lines.map(({ text }) => text.trim()));
      reasons.push(...(page.omitted ?? []).map(({ reason }) => reason));
      asked = { places: page.places, marks: page.marks };
      ({ isMore } = page);
    }
  }
  return { texts, reasons };
}

/** In `1a 1b 2c`, the digits are the times of the lines a, b and c. */
const logOf = (text: string): Written =>
  [...text.matchAll(/(\d)(\w)/g)].map(([, at, line = '']) => [Number(at), line]);

test.each([
  ['rotation of unread lines', {}, ['1a', '3c', '3c 4d'], 'acd', ['gap']],
  ['rotation that leaves no line', {}, ['1a', '', '3c'], 'ac', ['gap']],
  ['rotation after a tail of 0', { tail: 0 }, ['1a', '3c'], 'c', ['gap']],
  ['rotation of lines that were read', {}, ['1a 2b', '2b 3c'], 'abc', []],
  ['a start at which no line was written', { since: time(2) }, ['1a', '1a 3b'], 'b', []],
  ['a line that is still being written', {}, ['1a', '1a 1b', '1a 1b 1c 2d'], 'abcd', []],
  ['a late line of the other stream', {}, ['2a', '2a 1b', '2a 1b 3c'], 'abc', []],
  ['a tail within a long line', { tail: 1 }, ['1a 1b', '1a 1b', '1a 1b 1c'], 'bc', []],
  ['rotation within a long line', {}, ['1a', '1c 1d', '1c 1d'], 'acd', ['gap']],
  ['equal pieces', {}, ['1a', '1a 1a', '1a 1a 2b 1a', '1a 1a 2b 1a 1a'], 'aaaba', []],
  ['a tail within an interrupted line', { tail: 1 }, ['1a 2b 1c', '1a 2b 1c'], 'c', []],
  ['a line that began before the tail', { tail: 0 }, ['1a 2b', '1a 2b 1c'], 'c', []],
  ['a tail behind a newer line', { tail: 1 }, ['2a 1b', '2a 1b 3c'], 'bc', []],
])('following through %s', async (_, start, states, texts, reasons) => {
  expect(await follow(start, ...states.map(logOf))).toEqual({ texts: texts.split(''), reasons });
});

test.each([
  [10_000, []],
  [10_001, ['gap']],
])('a follower that is %i lines behind is told %j', async (count, reasons) => {
  const written = many(count + 1, 'x');
  expect((await follow({}, written.slice(0, 1), written)).reasons).toEqual(reasons);
});

test.each([
  [256, 256, []],
  [1_000, 279, ['gap']],
])('of a line of %i pieces, a follower gets %i and is told %j', async (length, count, reasons) => {
  const texts = Array.from({ length }, (_, n) => String(n));
  const pieces = texts.map((text) => [1, text.padEnd(16_384)] as const);
  expect(await follow({}, [], [...pieces, [2, 'after']])).toEqual({
    texts: [...texts.slice(0, count), 'after'],
    reasons,
  });
});

test.each(['made-up', 7, null, {}])('the mark %j is a gap, and hides no line', async (a) => {
  const asked = { places: { a: time(1) }, marks: { a } };
  expect(await follow(asked, logOf('1a 2b'))).toEqual({ texts: ['a', 'b'], reasons: ['gap'] });
});

test('a log that fails before the last known line repeats nothing, and keeps its place', async () => {
  const { source, tasks } = new Logs({ a: logOf('1a 1b') });
  const { places, marks } = await readLogPage(source, tasks, {});
  async function* taskLogs(): AsyncGenerator<readonly LogChunk[]> {
    yield [{ stream: 'stdout', data: Buffer.from(`${time(1)} a\n`) }];
    throw new Fault('Unavailable', 'away');
  }
  const failing = { ...source, swarm: { ...source.swarm, taskLogs } };
  expect(await readLogPage(failing, tasks, { places, marks })).toMatchObject({
    lines: [],
    places,
    marks,
    omitted: [{ reason: 'no-answer' }],
  });
});

test('a character stays whole when the engine splits a line within it', async () => {
  const { source, tasks } = new Logs({ a: [] });
  const line = Buffer.from('a€b\n');
  async function* taskLogs(): AsyncGenerator<readonly LogChunk[]> {
    for (const piece of [line.subarray(0, 2), line.subarray(2)])
      yield [{ stream: 'stdout', data: Buffer.concat([Buffer.from(`${time(1)} `), piece]) }];
  }
  const page = await readLogPage({ ...source, swarm: { ...source.swarm, taskLogs } }, tasks, {});
  expect(page.lines.map(({ text }) => text)).toEqual(['a', '€b']);
});

test('data without a time counts for the size of a page', async () => {
  const { source, tasks } = new Logs({ a: [] });
  async function* taskLogs(): AsyncGenerator<readonly LogChunk[]> {
    for (let n = 1; n <= 100; n++)
      for (const data of [Buffer.from(`${time(n)} x\n`), Buffer.alloc(200_000)])
        yield [{ stream: 'stdout', data }];
  }
  const page = await readLogPage({ ...source, swarm: { ...source.swarm, taskLogs } }, tasks, {});
  expect([page.lines.length, page.isMore]).toEqual([2, true]);
});

test.each([
  [0, 'aaaaa'],
  [1, 'abca'],
  [2, 'abca'],
  [100, 'ab'.repeat(20)],
  [100, 'abc'.repeat(50)],
])('a tail of %i within the equal pieces %s repeats none', async (tail, letters) => {
  const texts = letters.split('');
  const pieces = [...texts, 'a'].map((text) => [1, text.padEnd(16_384)] as const);
  expect(await follow({ tail }, pieces.slice(0, -1), pieces)).toEqual({
    texts: [...texts, 'a'].slice(-tail - 1),
    reasons: [],
  });
});

/** Reads all pages from one manager, and calls `afterPage` with each page's number. */
async function readPages(
  { source, tasks }: Pick<Logs, 'source' | 'tasks'>,
  afterPage?: (count: number) => void,
): Promise<string[]> {
  const texts: string[] = [];
  let asked: object = { places: {} };
  for (let count = 1; ; count++) {
    const { lines, places, marks, isMore, omitted } = await readLogPage(source, tasks, asked);
    expect(omitted).toBeUndefined();
    texts.push(...lines.map(({ text }) => text.trim()));
    if (!isMore) return texts;
    asked = { places, marks };
    afterPage?.(count);
  }
}

const large = many(300, ' '.repeat(10_000));
const textsOf = (written: Written): string[] => written.map(([, text]) => text.trim());
const equalPieces: Written = Array.from({ length: 200 }, (_, n) => [1, `${n % 3}`.padEnd(16_384)]);

test.each([
  ['many lines', large],
  ['one long line', equalPieces],
])(
  'a log of %s is not reopened for each page, and survives the loss of its cursor',
  async (_, a) => {
    const logs = new Logs({ a });
    expect(await readPages(logs)).toEqual(textsOf(a));
    // The pages, the check for earlier lines, and the check for later ones.
    expect([logs.reads.length, logs.openReads]).toEqual([3, 0]);
    const expire = (count: number): void =>
      logs.clock.advance(count === 3 ? cursorLimits.idleMs : 0);
    expect(await readPages(logs, expire)).toEqual(textsOf(a));
    expect([logs.reads.length, logs.openReads]).toEqual([7, 0]);
  },
);

test('lines that are written while a log is kept open are read too', async () => {
  const a = [...large];
  const texts = await readPages(new Logs({ a }), (count) => count === 1 && a.push([999, 'late ']));
  expect(texts).toEqual([...textsOf(large), 'late']);
});

test('a repeated request gets the same page', async () => {
  const { source, tasks } = new Logs({ a: large });
  const { places, marks } = await readLogPage(source, tasks, { places: {} });
  const page = await readLogPage(source, tasks, { places, marks });
  expect(await readLogPage(source, tasks, { places, marks })).toEqual(page);
});

test.each([
  ['they are idle', (logs: Logs) => logs.clock.advance(cursorLimits.idleMs)],
  ['the manager stops', (logs: Logs) => logs.closing.abort()],
])('the number of open logs is limited, and they are closed when %s', async (_, end) => {
  const logs = new Logs({ a: large });
  for (let n = 0; n < cursorLimits.count + 5; n++) await readLogPage(logs.source, logs.tasks, {});
  expect(logs.openReads).toBe(cursorLimits.count);
  end(logs);
  expect(logs.openReads).toBe(0);
});

const chunkAt = (
  at: number,
  data: Uint8Array | string,
  stream: LogChunk['stream'] = 'stdout',
): LogChunk => ({
  stream,
  data: Buffer.concat([Buffer.from(`${time(at)} `), Buffer.from(data)]),
});

function logsFrom(
  taskLogs: (reading: LogReading) => AsyncGenerator<readonly LogChunk[]>,
): Pick<Logs, 'source' | 'tasks'> {
  const { source, tasks } = new Logs({ a: [] });
  return { source: { ...source, swarm: { ...source.swarm, taskLogs } }, tasks };
}

test('a node that sends endless lines with the same time loses its cursor', async () => {
  const { source, tasks } = logsFrom(async function* () {
    for (let n = 0; ; n++) yield [chunkAt(1, String(n).padEnd(50))];
  });
  const first = await readLogPage(source, tasks, {});
  const second = await readLogPage(source, tasks, first);
  expect(first.lines.length + second.lines.length).toBeGreaterThan(cursorLimits.digests);
  expect(source.cursors.take('a', { time: time(1), mark: second.marks['a'] })).toBeUndefined();
});

test('the failure of a log that was kept open is reported', async () => {
  const { source, tasks } = logsFrom(async function* () {
    yield large.slice(0, 60).map(([at, text]) => chunkAt(at, text));
    throw new Fault('Unavailable', 'away');
  });
  const page = await readLogPage(source, tasks, await readLogPage(source, tasks, {}));
  expect(page).toMatchObject({ places: { a: time(60) }, omitted: [{ reason: 'no-answer' }] });
});

test.each([1, 2, 3])(
  'a character that is split after byte %i survives the other stream and a change of manager',
  async (at) => {
    const bytes = Buffer.from('😀\n');
    const between = chunkAt(2, 'error\n', 'stderr');
    const one = logsFrom(async function* () {
      yield [chunkAt(1, bytes.subarray(0, at)), between];
    });
    const other = logsFrom(async function* () {
      yield [between, chunkAt(1, bytes.subarray(at))];
    });
    const first = await readLogPage(one.source, one.tasks, {});
    const { lines } = await readLogPage(other.source, other.tasks, first);
    expect([...first.lines, ...lines].map(({ text }) => text)).toEqual(['', 'error', '😀']);
  },
);

test.each([7, null, {}, 'zz.', 'e2e2e2e2.'])(
  'the invalid decoder state %j is ignored',
  async (state) => {
    expect(await follow({ marks: { 'a.utf8': state } }, logOf('1a'))).toEqual({
      texts: ['a'],
      reasons: [],
    });
  },
);
