import { daemonFault, Fault } from '../../domain/errors.ts';
import { limits } from '../../domain/limits.ts';
import type { LogChunk } from '../../domain/logs/frames.ts';
import type { LogQuery } from '../../domain/logs/options.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { RequestOf, ResponseOf } from '../../domain/operations/mod.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import type { Deps } from '../call.ts';
import { logFailureOf } from '../logs/failure.ts';

type Asked = Omit<RequestOf<'service.logs'>, 'id'>;
type Omission = NonNullable<ResponseOf<'service.logs'>['omitted']>[number];

interface TaskLine {
  /** Time with nanoseconds. */
  readonly time: string;
  readonly stream: 'stdout' | 'stderr';
  readonly text: string;
}

interface TaskPage {
  readonly lines: readonly TaskLine[];
  readonly isMore: boolean;
  readonly omitted?: Omission;
}

/** The newest tasks are read for one page. */
const tasksMax = 32;
/** For all tasks together, and at least for each one, so that a line fits: the engine splits lines at 16 KiB. */
const bytesMax = 512 * 1024;
const bytesOfTaskMin = 32 * 1024;
/** Limit for each node, ms: the others do not wait for a node that is away. */
const patienceMs = 5_000;
/** The engine searches so many lines for those behind a place. */
const linesBehindMax = 10_000;
const tailUsual = 100;

interface LogSource extends Pick<Deps, 'swarm' | 'readers' | 'logTurns'> {
  /** Why a node cannot read logs; undefined if it can. */
  readonly older: (nodeId: string) => string | undefined;
}

/**
 * Reads one page of the logs of these tasks, the oldest lines first, as far as the clocks of the nodes agree. `places` has the time of the
 * newest known line of each task, by its ID: where to continue. Each task has its own, because the clocks differ and a node may be away.
 */
export async function readLogPage(source: LogSource, tasks: Iterable<Task>, asked: Asked) {
  const started = [...tasks].filter(({ status }) => status.container !== undefined);
  const read = started.sort((a, b) => b.meta.createdAt - a.meta.createdAt).slice(0, tasksMax);
  const room = Math.max(bytesOfTaskMin, Math.floor(bytesMax / Math.max(1, read.length)));
  const pages = await Promise.all(
    read.map(async (task) => {
      const place = asked.places?.[task.id] ?? asked.since;
      const isNew = place === undefined && asked.places === undefined;
      const tail = isNew ? (asked.tail ?? tailUsual) : Number.POSITIVE_INFINITY;
      // A tail of 0 reads the last line too, because the next page continues behind it.
      const page = await pageOf(source, task, { place, tail: Math.max(1, tail) }, room);
      const time = page.lines[newestIn(page.lines)]?.time ?? place;
      const lines = tail === 0 ? [] : page.lines;
      return { ...page, lines, task, places: time === undefined ? [] : [[task.id, time] as const] };
    }),
  );
  const lines = pages.flatMap(({ task, lines: own }) =>
    own.map((line) => ({ ...line, task: task.id, node: task.nodeId })),
  );
  const omitted = pages.flatMap((page) => page.omitted ?? []);
  if (started.length > tasksMax)
    omitted.push({
      reason: 'too-many-tasks',
      message: `only the newest ${tasksMax} tasks are read`,
    });
  return {
    lines: lines.sort((a, b) => (a.time < b.time ? -1 : a.time > b.time ? 1 : 0)),
    places: Object.fromEntries(pages.flatMap(({ places }) => places)),
    isMore: pages.some(({ isMore }) => isMore),
    ...(omitted.length > 0 && { omitted }),
  };
}

function optionsFor(place: string | undefined, tail: number): LogQuery {
  return {
    stdout: true,
    stderr: true,
    follow: false,
    timestamps: true,
    details: false,
    tail: String(tail),
    since: place === undefined ? '' : stampBehind(place),
  };
}

/** Reads from the last `linesBehindMax` lines of a log, and reports it if wanted lines precede them. */
async function pageOf(
  source: LogSource,
  task: Task,
  wanted: { readonly place: string | undefined; readonly tail: number },
  room: number,
): Promise<TaskPage> {
  const scope = timeoutSignal(patienceMs);
  const within = (tail: number, bytes: number): Promise<TaskPage> =>
    linesOf(source, task, optionsFor(wanted.place, tail), bytes, scope);
  if (wanted.tail <= linesBehindMax) return within(wanted.tail, room);
  const page = await within(linesBehindMax, room);
  if (!page.isMore && page.lines.length < linesBehindMax / 2) return page;
  // The engine does not say whether its search has reached the first wanted line. If it has, a longer search finds the same line.
  const longer = await within(2 * linesBehindMax, 0);
  if (longer.omitted !== undefined) return { ...page, omitted: longer.omitted };
  if (longer.lines[0]?.time === page.lines[0]?.time) return page;
  const message = `only the last ${linesBehindMax} lines of task ${task.id} are read`;
  return { ...page, omitted: { reason: 'too-many-lines', message, task: task.id } };
}

/** Returns lines of at most `room` bytes, but at least one. */
async function linesOf(
  { swarm, readers, logTurns, older }: LogSource,
  task: Task,
  options: LogQuery,
  room: number,
  scope: AbortSignal,
): Promise<TaskPage> {
  const failed = (error: unknown): TaskPage => {
    const failure = logFailureOf(task, error, older(task.nodeId));
    return { lines: [], isMore: false, ...(failure && { omitted: { ...failure, task: task.id } }) };
  };
  if (readers.logTasks >= limits.logTasksReadMax)
    return failed(new Error('the manager is reading too many logs'));
  const lines: TaskLine[] = [];
  let left = room;
  readers.logTasks += 1;
  try {
    await logTurns.next(scope);
    const share = (): number => readers.logTasks;
    for await (const item of swarm.taskLogs({ task, options, share, scope })) {
      if ('away' in item) continue;
      for (const chunk of item) {
        left -= chunk.data.length;
        if (left < 0 && lines.length > 0) return { lines: wholeTimes(lines), isMore: true };
        const line = lineIn(chunk);
        if (line !== undefined) lines.push(line);
      }
    }
  } catch (error) {
    if (!scope.aborted) return failed(error);
  } finally {
    readers.logTasks -= 1;
  }
  return {
    ...(scope.aborted && failed(new Fault('Unavailable', 'timeout'))),
    lines,
    isMore: false,
  };
}

function lineIn({ stream, data }: LogChunk): TaskLine | undefined {
  const raw = Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString();
  const [, time, text = ''] = /^(\d{4}-\d\d-\d\dT\S+) ([^]*?)\r?\n?$/.exec(raw) ?? [];
  return time === undefined ? undefined : { time, stream, text };
}

/** Index of the first line with the newest time. The engine writes the two streams concurrently, so it need not be the last line. */
const newestIn = (lines: readonly TaskLine[]): number =>
  lines.reduce((newest, { time }, n) => (time > (lines[newest]?.time ?? '') ? n : newest), 0);

/**
 * The engine continues at the first line behind a time, and the pieces of a long line have the same time. So a page ends before its newest
 * line, or contains as many as fit.
 */
function wholeTimes(lines: readonly TaskLine[]): readonly TaskLine[] {
  const end = newestIn(lines);
  return end === 0 ? lines : lines.slice(0, end);
}

const nanosPerS = 1_000_000_000n;

/** The next nanosecond after a time, in the form of Docker's API: seconds with nine decimals. Throws `InvalidArgument`. */
export function stampBehind(time: string): string {
  const ms = Date.parse(time);
  if (Number.isNaN(ms)) throw daemonFault('InvalidArgument', `invalid time ${time.slice(0, 100)}`);
  const [, digits = ''] = /\.(\d{1,9})/.exec(time) ?? [];
  const seconds = BigInt(Math.floor(ms / 1_000));
  const nanos = seconds * nanosPerS + BigInt(digits.padEnd(9, '0')) + 1n;
  return `${nanos / nanosPerS}.${String(nanos % nanosPerS).padStart(9, '0')}`;
}
