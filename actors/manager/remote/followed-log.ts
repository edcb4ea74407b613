import { Fault } from '../../../domain/common/errors.ts';
import { limits } from '../../../domain/common/limits.ts';
import { Backlog, type Delivery } from '../../../domain/monitoring/logs/backlog.ts';
import { DeletedSpan } from '../../../domain/monitoring/logs/deleted-span.ts';
import type { LogChunk } from '../../../domain/monitoring/logs/frames.ts';
import type { LogQuery } from '../../../domain/monitoring/logs/options.ts';
import { LogPosition, timeOf } from '../../../domain/monitoring/logs/place.ts';
import { isLines, type LogItem } from './log-items.ts';

/** One read of a log on its node. */
export interface LogRead {
  readonly items: AsyncGenerator<LogItem, void>;
  /** Describes the item that was yielded last. */
  readonly delivery: Delivery;
}

/** A read whose first lines have arrived. */
interface Reopened {
  readonly read: LogRead;
  readonly lines: readonly LogChunk[];
}

/** The time between two consecutive lines, in which lines may have been lost. */
type Pause = Parameters<DeletedSpan['add']>[0];

/** What reopening the log has revealed about a suspected gap. */
interface GapVerdict {
  /** The next line's file is deleted, so only the current read still has that line. */
  readonly isDeleted: boolean;
  /** A line existed at the end of the deleted span, but both reads are already past its time. */
  readonly isPassedOver: boolean;
  readonly isLossCertain: boolean;
  /** The pause that is probably a gap, if any. */
  readonly guess: Pause | undefined;
}

/** The `tail` values to try when reopening a log, until one includes the last line. Without a tail, the engine scans the whole log. */
const tails = [16_384, 65_536, 262_144, limits.logTailLinesMax, 'all'].map(String);

/**
 * Follows a container's log (`docker service logs --follow`) without the gaps that the engine leaves when the log files rotate ahead of a
 * slow reader. The only trace of a gap is a pause between two lines' timestamps. Where `Backlog` suspects a gap, the log is reopened at
 * the last line that was read. The earlier read stays open meanwhile, because it may still have lines of deleted files.
 * - A "deleted span" is a run of lines that the current read still delivers although rotation has deleted their files. The span lasts
 * `until` the time of the oldest line that was still stored when the span began.
 * - A "notice", `{ deletedAfter }`, tells the client that lines are lost. It has `isGuess` if the loss is only likely.
 */
export class FollowedLog {
  readonly #open: (options: LogQuery) => LogRead;
  readonly #position: LogPosition;
  readonly #backlog = new Backlog();
  /** The reads that are not closed. */
  readonly #reads = new Set<LogRead>();
  #read: LogRead;
  /** Set while the read delivers lines that reopening the log cannot return. */
  #deletedSpan: DeletedSpan | undefined;
  /** After a notice, only confirmed gaps are reported until the reader is back at stored lines. */
  #hasWarned = false;

  constructor(options: LogQuery, open: (options: LogQuery) => LogRead) {
    this.#open = open;
    this.#position = new LogPosition(options);
    this.#read = this.#begin(this.#position.begin());
  }

  async *run(): AsyncGenerator<LogItem, void> {
    try {
      for (;;) {
        const { done, value } = await this.#read.items.next();
        if (done) return;
        if (isLines(value)) yield* this.#yieldBatch(value);
        else yield value;
      }
    } finally {
      for (const read of this.#reads) await this.#close(read);
    }
  }

  /** Yields a batch's lines, and checks each suspected gap before it continues. */
  async *#yieldBatch(batch: readonly LogChunk[]): AsyncGenerator<LogItem, void> {
    let unread = batch;
    let isChecked = false;
    while (unread.length > 0) {
      const { lines, remaining } = this.#takeUntilSuspect(unread, isChecked);
      if (lines.length > 0) yield lines;
      if (remaining.length === 0) return;
      unread = yield* this.#resolveGap(remaining);
      isChecked = true;
    }
  }

  /**
   * Splits a batch before the first line that may follow a gap.
   * @param isChecked whether the first line is known to be the next available one
   */
  #takeUntilSuspect(
    batch: readonly LogChunk[],
    isChecked: boolean,
  ): { readonly lines: readonly LogChunk[]; readonly remaining: readonly LogChunk[] } {
    const { delivery } = this.#read;
    const lines: LogChunk[] = [];
    let parsedPrefix = 'none';
    let time = Number.NaN;
    for (const [at, chunk] of batch.entries()) {
      const text = timeOf(chunk.data);
      // Parsing each line's time would slow down a busy log, so it is parsed only if its first 23 characters (up to the ms) have changed.
      if (text?.startsWith(parsedPrefix) === false) {
        parsedPrefix = text.slice(0, 23);
        time = Date.parse(text);
      }
      const needsCheck = at > 0 || !isChecked;
      const endsSpan = this.#deletedSpan !== undefined && time >= this.#deletedSpan.until;
      if (needsCheck && (endsSpan || this.#backlog.maySkipTo(time, delivery)))
        return { lines, remaining: batch.slice(at) };
      const line = this.#position.take(chunk, text);
      if (line === undefined) continue;
      if (!Number.isNaN(time)) this.#backlog.add(time, chunk.data.length, delivery);
      lines.push(line);
    }
    return { lines, remaining: [] };
  }

  /**
   * Checks a suspected gap before `remaining`, the current read's next lines, and returns the lines with which the log continues. Inside a
   * deleted span, the pause is only remembered. Otherwise the log is reopened, and the first line of the new read decides:
   * - If it is earlier than `remaining`, the current read has skipped lines. The log continues with the new read.
   * - If it has the same time, the new read has nothing more. The log continues with `remaining`.
   * - If it is later, the file of `remaining` is deleted. The log continues with `remaining`, and a deleted span begins.
   * - If the log cannot be reopened, it continues with `remaining`. The lines that exist by now are treated as a deleted span.
   * Before returning, this yields a notice if lines are certainly or probably lost.
   */
  async *#resolveGap(remaining: readonly LogChunk[]): AsyncGenerator<LogItem, readonly LogChunk[]> {
    const { lastTime } = this.#backlog;
    const nextLineTime = firstTimeOf(remaining);
    const pause: Pause = {
      after: lastTime,
      ms: nextLineTime - lastTime,
      fitsFile: this.#backlog.fitsFileBefore(nextLineTime),
    };
    // These lines are already known to be deleted, so reopening cannot help. The pause is only remembered as a possible gap.
    const span = this.#deletedSpan;
    if (span && nextLineTime < span.until) {
      span.add(pause);
      return remaining;
    }
    const reopened = yield* this.#reopen();
    const reopenedTime = reopened ? firstTimeOf(reopened.lines) : nextLineTime;
    const { isDeleted, isPassedOver, isLossCertain, guess } = this.#judgeGap(
      pause,
      span,
      nextLineTime,
      reopenedTime,
    );
    if (isLossCertain) yield { deletedAfter: lastTime };
    else if (guess && !this.#hasWarned) yield { deletedAfter: guess.after, isGuess: true };
    const isLossReported = this.#hasWarned || isPassedOver || guess !== undefined;
    this.#hasWarned = isDeleted && isLossReported;
    // A log that cannot be reopened is not tried again for the lines that exist by now.
    const until = reopened ? reopenedTime : this.#read.delivery.sentAt;
    this.#deletedSpan = until > nextLineTime ? new DeletedSpan(until) : undefined;
    if (isDeleted && !isPassedOver) this.#deletedSpan?.add(pause);
    if (reopened === undefined) return remaining;
    // Switch to the new read only if it has lines that the current one has skipped.
    if (reopenedTime >= nextLineTime) {
      await this.#close(reopened.read);
      return remaining;
    }
    await this.#close(this.#read);
    this.#read = reopened.read;
    this.#position.begin();
    return reopened.lines;
  }

  /** Compares the time of the current read's next line with that of the reopened log's first line. */
  #judgeGap(
    pause: Pause,
    span: DeletedSpan | undefined,
    nextLineTime: number,
    reopenedTime: number,
  ): GapVerdict {
    const isDeleted = reopenedTime > nextLineTime;
    const hasSkippedLines = reopenedTime < nextLineTime;
    const isPassedOver = span !== undefined && span.until < Math.min(reopenedTime, nextLineTime);
    // A pause before the oldest stored line alone proves little: the read may have skipped to that line, but a rotation also causes a
    // pause. So it counts only if it is long enough for the task to have filled a whole log file.
    const mayHaveMissedFile = !isDeleted && this.#backlog.fitsFileBefore(reopenedTime);
    return {
      isDeleted,
      isPassedOver,
      isLossCertain: isPassedOver || (mayHaveMissedFile && hasSkippedLines),
      guess: mayHaveMissedFile ? pause : span?.likelyGap(isDeleted),
    };
  }

  /** Opens the log at the last line, or at its start if that line is deleted. Returns undefined if the node cannot read it any more. */
  async *#reopen(): AsyncGenerator<LogItem, Reopened | undefined> {
    for (const tail of tails) {
      const read = this.#begin({ ...this.#position.atLastLines(), tail });
      const lines = yield* firstLines(read);
      if (lines === undefined) {
        await this.#close(read);
        break;
      }
      const [first] = lines;
      if (tail === 'all' || (first && this.#position.isReachedFrom(first))) return { read, lines };
      await this.#close(read);
    }
    return undefined;
  }

  #begin(options: LogQuery): LogRead {
    const read = this.#open(options);
    this.#reads.add(read);
    return read;
  }

  async #close(read: LogRead): Promise<void> {
    this.#reads.delete(read);
    await read.items.return();
  }
}

const firstTimeOf = ([line]: readonly LogChunk[]): number =>
  Date.parse((line && timeOf(line.data)) ?? '');

/** Returns a read's first batch, or undefined if the read ends or fails before. Yields its notices. */
async function* firstLines({
  items,
}: LogRead): AsyncGenerator<LogItem, readonly LogChunk[] | undefined> {
  try {
    for (let item = await items.next(); !item.done; item = await items.next()) {
      if (isLines(item.value)) return item.value;
      yield item.value;
    }
  } catch (error) {
    if (!(error instanceof Fault)) throw error;
  }
  return undefined;
}
