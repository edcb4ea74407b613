import { createHash } from 'node:crypto';
import { StringDecoder } from 'node:string_decoder';
import { daemonFault, Fault } from '../../domain/errors.ts';
import { hasReason } from '../../domain/fault-reasons.ts';
import { limits } from '../../domain/limits.ts';
import type { LogChunk } from '../../domain/logs/frames.ts';
import type { LogQuery } from '../../domain/logs/options.ts';
import { LogPage, type LogPlace, type ReadLine, type TaskLine } from '../../domain/logs/page.ts';
import { timeOf } from '../../domain/logs/place.ts';
import { LogTail } from '../../domain/logs/tail.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { RequestOf, ResponseOf } from '../../domain/operations/mod.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import type { Deps } from '../call.ts';
import { type LogFailure, logFailureOf } from '../logs/failure.ts';

type Asked = Omit<RequestOf<'service.logs'>, 'id'>;
type Omission = NonNullable<ResponseOf<'service.logs'>['omitted']>[number];

interface TaskPage {
  readonly lines: readonly TaskLine[];
  readonly isMore: boolean;
  readonly next: LogPlace | undefined;
  readonly omitted: readonly Omission[];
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

const gapCauses = {
  gone: `the log was rotated or more than ${linesBehindMax} lines were unread`,
  'too-long': "a line is too long or the node's clock was set back",
} as const;

interface LogSource extends Pick<Deps, 'swarm' | 'readers' | 'logTurns'> {
  /** Why a node cannot read logs; undefined if it can. */
  readonly older: (nodeId: string) => string | undefined;
  /** Whether a removed container is an omission. For most services it is routine. */
  readonly reportsRemoved?: boolean;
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
      const time = asked.places?.[task.id] ?? asked.since;
      const place = time === undefined ? undefined : { time, mark: asked.marks?.[task.id] };
      const isNew = place === undefined && asked.places === undefined;
      const tail = isNew ? (asked.tail ?? tailUsual) : Number.POSITIVE_INFINITY;
      // A tail of 0 reads the last line too, because the next page continues behind it.
      const page = await pageOf(source, task, { place, tail: Math.max(1, tail) }, room);
      return { ...page, lines: tail === 0 ? [] : page.lines, task };
    }),
  );
  const lines = pages.flatMap(({ task, lines: own }) =>
    own.map(({ time, stream, text }) => ({ time, stream, text, task: task.id, node: task.nodeId })),
  );
  const places: Record<string, string> = {};
  const marks: Record<string, string> = {};
  for (const { task, next } of pages) {
    if (next !== undefined) places[task.id] = next.time;
    if (next?.mark !== undefined) marks[task.id] = next.mark;
  }
  const omitted = pages.flatMap((page) => page.omitted);
  if (started.length > tasksMax)
    omitted.push({
      reason: 'too-many-tasks',
      message: `only the newest ${tasksMax} tasks are read`,
    });
  return {
    lines: lines.sort((a, b) => (a.time < b.time ? -1 : a.time > b.time ? 1 : 0)),
    places,
    marks,
    isMore: pages.some(({ isMore }) => isMore),
    ...(omitted.length > 0 && { omitted }),
  };
}

function optionsFor(place: LogPlace | undefined, tail: number): LogQuery {
  const stamp = place?.mark === undefined ? stampBehind : stampAt;
  return {
    stdout: true,
    stderr: true,
    follow: false,
    timestamps: true,
    details: false,
    tail: String(tail),
    since: place === undefined ? '' : stamp(place.time),
  };
}

/** Reads from the last `linesBehindMax` lines of a log, and reports it if wanted lines may be missing. */
async function pageOf(
  source: LogSource,
  task: Task,
  { place, tail }: { readonly place: LogPlace | undefined; readonly tail: number },
  room: number,
): Promise<TaskPage> {
  const scope = timeoutSignal(patienceMs);
  // The reader's last line is read again.
  const searched = Math.min(tail, linesBehindMax) + (place?.mark === undefined ? 0 : 1);
  let page = new LogPage(place, room);
  let failure = await fill(page, source, task, optionsFor(place, searched), scope);
  if (failure === undefined && tail === searched && page.isWithinLine) {
    const whole = new LogTail(tail, room);
    failure = await fill(whole, source, task, optionsFor(page.next, whole.searched), scope);
    if (failure === undefined) page = whole.firstPage();
  }
  const { lines, isMore, next, gap } = page;
  const omitted: Omission[] = failure === undefined ? [] : [{ ...failure, task: task.id }];
  const note = (reason: Omission['reason'], why: string): void => {
    omitted.push({
      reason,
      message: `lines of task ${task.id} may be missing ${why}`,
      task: task.id,
    });
  };
  if (gap !== undefined) note('gap', `after ${place?.time}, because ${gapCauses[gap]}`);
  // Without a known line to look for, only a longer search shows whether the engine has reached the first wanted line. A short page
  // needs none; the margin is for lines that are out of order.
  const isLong = isMore || lines.length >= linesBehindMax / 2;
  if (place?.mark === undefined && tail > searched && isLong) {
    const longer = new LogPage(place, 0);
    await fill(longer, source, task, optionsFor(place, 2 * searched), scope);
    if (longer.lines[0]?.time !== lines[0]?.time)
      note('too-many-lines', `because only the last ${linesBehindMax} lines are read`);
  }
  return { lines, isMore, next, omitted };
}

/** Reads until the page is full or the log ends. */
async function fill(
  page: { add(line: ReadLine): boolean; interrupt?(): void },
  { swarm, readers, logTurns, older, reportsRemoved }: LogSource,
  task: Task,
  options: LogQuery,
  scope: AbortSignal,
): Promise<LogFailure | undefined> {
  const failed = (error: unknown): LogFailure | undefined => {
    page.interrupt?.();
    if (reportsRemoved && hasReason(error, 'no-container'))
      return { reason: 'unreadable', message: `the container of task ${task.id} was removed` };
    return logFailureOf(task, error, older(task.nodeId));
  };
  const lineIn = lineParser();
  if (readers.logTasks >= limits.logTasksReadMax)
    return failed(new Error('the manager is reading too many logs'));
  readers.logTasks += 1;
  try {
    await logTurns.next(scope);
    const share = (): number => readers.logTasks;
    for await (const item of swarm.taskLogs({ task, options, share, scope })) {
      if ('away' in item) continue;
      for (const chunk of item) {
        const line = lineIn(chunk);
        if (line !== undefined && !page.add(line)) return undefined;
      }
    }
  } catch (error) {
    if (!scope.aborted) return failed(error);
  } finally {
    readers.logTasks -= 1;
  }
  return scope.aborted ? failed(new Fault('Unavailable', 'timeout')) : undefined;
}

/** Each stream has a decoder, because the engine may split a long line within a character. */
function lineParser(): (chunk: LogChunk) => ReadLine | undefined {
  const decoders = { stdout: new StringDecoder(), stderr: new StringDecoder() };
  // Data without a time counts for the next line, because a line keeps the node's whole response in memory.
  let uncounted = 0;
  return ({ stream, data }) => {
    uncounted += data.length;
    const time = timeOf(data) ?? '';
    // It becomes a place, and an invalid one would fail the next page of all tasks.
    if (Number.isNaN(Date.parse(time))) return undefined;
    const text = decoders[stream].write(data.subarray(time.length + 1)).replace(/\r?\n?$/, '');
    const digest = (): string => createHash('sha256').update(data).digest('hex').slice(0, 16);
    const bytes = uncounted;
    uncounted = 0;
    return { time, stream, text, bytes, digest };
  };
}

const nanosPerS = 1_000_000_000n;

export const stampBehind = (time: string): string => stampAt(time, 1n);

/** A time in the form of Docker's API: seconds with nine decimals. Throws `InvalidArgument`. */
function stampAt(time: string, laterNanos = 0n): string {
  const ms = Date.parse(time);
  if (Number.isNaN(ms)) throw daemonFault('InvalidArgument', `invalid time ${time.slice(0, 100)}`);
  const [, digits = ''] = /\.(\d{1,9})/.exec(time) ?? [];
  const seconds = BigInt(Math.floor(ms / 1_000));
  const nanos = seconds * nanosPerS + BigInt(digits.padEnd(9, '0')) + laterNanos;
  return `${nanos / nanosPerS}.${String(nanos % nanosPerS).padStart(9, '0')}`;
}
