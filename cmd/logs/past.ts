import { showStatus, showWarning } from '../../client/progress.ts';
import { lineTimeAt, merged, skipping, type TaskLine } from '../../domain/monitoring/logs/merge.ts';
import { nodeUnavailableText } from '../../domain/monitoring/logs/notices.ts';
import type { SeenLines } from '../../domain/monitoring/logs/seen.ts';
import { skewMs } from '../../domain/monitoring/logs/stopped.ts';
import { printableLine } from '../../domain/common/printable.ts';
import { Queue } from '../../lib/async.ts';
import { endOf, hasEnded, hasLog, type LogTask } from './catalog.ts';
import type { LogSource } from './source.ts';
import { Spool, type StoredLog } from './spool.ts';

/** A task's stdout and stderr are written concurrently, so its lines can be out of order by this much, ms. */
const disorderMs = 1_000;
/** After a node has sent nothing for this long, a status line names it, ms. */
const silenceMs = 5_000;
/** Extra pieces to request beyond `tail`. The engine splits long lines into pieces; this covers the longest line, plus one. */
const tailMargin = 66;

export interface PastOptions {
  readonly source: LogSource;
  readonly tasks: readonly LogTask[];
  /** Infinite for all lines. */
  readonly tail: number;
  /** The maximum number of streams that are open at once. */
  readonly streamsMax: number;
  /** Records how far the logs were read, if they are followed afterwards. */
  readonly seen: SeenLines | undefined;
}

/**
 * The lines that tasks have written so far, merged by time. A merge needs every log at once, but the daemon and SSH limit streams. So only
 * the newest tasks are streamed, and the other logs are first read into a temporary buffer, the spool. With `--tail`, all logs are
 * spooled, because their lines must be counted first.
 */
export class PastLines implements AsyncIterable<readonly TaskLine[]> {
  /** Whether `tail` has left out lines. */
  isCut = false;
  readonly #options: PastOptions;

  constructor(options: PastOptions) {
    this.#options = options;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<readonly TaskLine[]> {
    const { source, tail, streamsMax } = this.#options;
    const tasks = this.#options.tasks.filter(
      (task) => hasLog(task) && !source.stoppedBeforePeriod(task),
    );
    const streamed = Number.isFinite(tail) ? [] : tasks.slice(-streamsMax);
    const spooled = tasks.slice(0, tasks.length - streamed.length);
    await using spool = new Spool();
    const queue = new Queue(streamsMax);
    const spoolingLogs = spooled.map((task) => queue.run(() => this.#store(task, spool)));
    // The output of a task's failed health check is merged in like a further log.
    const spoolingHealthChecks = this.#options.tasks
      .filter((task) => mayHaveFailedCheck(task) && this.#mayHaveLines(task))
      .map((task) => queue.run(async () => spool.store([await source.healthLines(task)])));
    const stored = await Promise.all([...spoolingLogs, ...spoolingHealthChecks]);
    // The number of lines that precede the last `tail` ones. It is negative if there are fewer.
    const surplus = stored.reduce((sum, { count }) => sum + count, 0) - tail;
    this.isCut = surplus > 0;
    const logs = [
      ...stored.map(({ lines }) => lines),
      ...streamed.map((task) => this.#read(task, Number.POSITIVE_INFINITY)),
    ];
    yield* skipping(surplus, merged(logs));
  }

  /**
   * Spools a task's whole log, or at least its last `tail` + 1 lines. In the second case the first line may be truncated, but that line is
   * beyond `tail`, so it is never printed.
   */
  async #store(task: LogTask, spool: Spool): Promise<StoredLog> {
    const { source, tail } = this.#options;
    const hasEnd = Number.isFinite(source.period.until);
    // The engine's tail counts pieces, not lines, so the request grows until it yields enough lines. With `--until`, the wanted lines
    // may be anywhere in the log, so it is read from its start.
    for (let pieces = hasEnd ? Number.POSITIVE_INFINITY : tail + tailMargin; ; pieces *= 8) {
      let isWhole = true;
      const lines = this.#read(task, pieces, (count) => (isWhole = count < pieces));
      const log = await spool.store(lines);
      if (isWhole || log.count > tail) return log;
    }
  }

  /** Yields a task's lines within the period, from its last `tail` pieces. Calls `onEnd` only if the log was read to its end. */
  async *#read(
    task: LogTask,
    tail: number,
    onEnd?: (pieceCount: number) => unknown,
  ): AsyncGenerator<readonly TaskLine[]> {
    const { source, seen } = this.#options;
    const { until } = source.period;
    const fail = (reason: string): void =>
      source.noteFailure(task, reason, this.#mayHaveLines(task));
    // An unavailable node is not tried again, because each request to it would take seconds.
    if (source.unavailable.has(task.NodeID)) return fail(nodeUnavailableText(task.NodeID));
    const stopTime = Number.isFinite(until) ? lineTimeAt(until + disorderMs) : undefined;
    const done = new AbortController();
    // With `--follow`, a running task's incomplete last line is left out, because the following stream delivers it whole.
    const dropsUnfinished = seen !== undefined && !hasEnded(task);
    const log = await source.open({ of: task, tail, dropsUnfinished, signal: done.signal });
    if (log === undefined) {
      if (endOf(task) >= source.period.since)
        showWarning(`task ${task.ID} was deleted before its log was read`);
      return;
    }
    const startSilenceTimer = (): NodeJS.Timeout =>
      setTimeout(() => {
        if (!source.unavailable.has(task.NodeID))
          showStatus(`… waiting for node ${printableLine(task.host)}`);
      }, silenceMs);
    let timer = startSilenceTimer();
    try {
      for await (const lines of log) {
        clearTimeout(timer);
        if (seen !== undefined) for (const line of lines) seen.add(line);
        yield lines.filter(source.isInPeriod);
        if (stopTime !== undefined && (lines.at(-1)?.time ?? '') > stopTime) return;
        timer = startSilenceTimer();
      }
    } finally {
      clearTimeout(timer);
      done.abort();
    }
    if (log.failure === undefined) onEnd?.(log.pieceCount);
    else fail(log.failure);
  }

  /** Reports whether the task's lifetime overlaps the requested period, allowing for clock skew. */
  #mayHaveLines(task: LogTask): boolean {
    const { since, until } = this.#options.source.period;
    const isEarlier = hasEnded(task) && Date.parse(task.Status.Timestamp ?? '') < since - skewMs;
    const isLater = Date.parse(task.CreatedAt) > until + skewMs;
    return !isEarlier && !isLater;
  }
}

const mayHaveFailedCheck = ({ Status }: LogTask): boolean =>
  Status.Reason === 'unhealthy' || Status.State === 'starting';
