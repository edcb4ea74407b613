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
    for (let unread = batch, isChecked = false; unread.length > 0; isChecked = true) {
      const { lines, rest } = this.#takeUntilSuspect(unread, isChecked);
      if (lines.length > 0) yield lines;
      unread = rest.length === 0 ? rest : yield* this.#resolveGap(rest);
    }
  }

  /**
   * Splits a batch before the first line that may follow a gap.
   * @param isChecked whether the first line is known to be the next available one
   */
  #takeUntilSuspect(
    batch: readonly LogChunk[],
    isChecked: boolean,
  ): { readonly lines: readonly LogChunk[]; readonly rest: readonly LogChunk[] } {
    const { delivery } = this.#read;
    const lines: LogChunk[] = [];
    let [millisecond, time] = ['none', Number.NaN];
    for (const [at, chunk] of batch.entries()) {
      const text = timeOf(chunk.data);
      // Parsing each line's time would slow down a busy log, so it is parsed only if its first 23 characters (up to the ms) have changed.
      if (text?.startsWith(millisecond) === false)
        [millisecond, time] = [text.slice(0, 23), Date.parse(text)];
      const needsCheck = at > 0 || !isChecked;
      const endsSpan = this.#deletedSpan !== undefined && time >= this.#deletedSpan.until;
      if (needsCheck && (endsSpan || this.#backlog.maySkipTo(time, delivery)))
        return { lines, rest: batch.slice(at) };
      const line = this.#position.take(chunk, text);
      if (line === undefined) continue;
      if (!Number.isNaN(time)) this.#backlog.add(time, chunk.data.length, delivery);
      lines.push(line);
    }
    return { lines, rest: [] };
  }

  /**
   * Checks a suspected gap before `rest`, the current read's next lines, and returns the lines with which the log continues. Inside a
   * deleted span, the pause is only remembered. Otherwise the log is reopened, and the first line of the new read decides:
   * - If it is earlier than `rest`, the current read has skipped lines. The log continues with the new read.
   * - If it has the same time, the new read has nothing more. The log continues with `rest`.
   * - If it is later, the file of `rest` is deleted. The log continues with `rest`, and a deleted span begins.
   * - If the log cannot be reopened, it continues with `rest`. The lines that exist by now are treated as a deleted span.
   * Before returning, this yields a notice if lines are certainly or probably lost.
   */
  async *#resolveGap(rest: readonly LogChunk[]): AsyncGenerator<LogItem, readonly LogChunk[]> {
    const { lastTime } = this.#backlog;
    const nextLineTime = firstTimeOf(rest);
    const pause = {
      after: lastTime,
      ms: nextLineTime - lastTime,
      fitsFile: this.#backlog.fitsFileBefore(nextLineTime),
    };
    // These lines are already known to be deleted, so reopening cannot help. The pause is only remembered as a possible gap.
    const span = this.#deletedSpan;
    if (span && nextLineTime < span.until) {
      span.add(pause);
      return rest;
    }
    const reopened = yield* this.#reopen();
    const reopenedTime = reopened ? firstTimeOf(reopened.lines) : nextLineTime;
    // The reopened log begins after the next line, so that line's file is deleted, and only the current read still has it.
    const isDeleted = reopenedTime > nextLineTime;
    // The line at `span.until` existed, but both reads are already past its time, so that line is certainly lost.
    const isPassedOver = span !== undefined && span.until < Math.min(reopenedTime, nextLineTime);
    // Whether the pause before the reopened log's first line is long enough for the task to have filled a whole log file.
    const fitsFile = !isDeleted && this.#backlog.fitsFileBefore(reopenedTime);
    // The pause that is probably a gap, if any. A pause before the oldest stored line alone proves little: the read may have skipped
    // to that line, but a rotation also causes a pause.
    const guess = fitsFile ? pause : span?.likelyGap(isDeleted);
    if (isPassedOver || (fitsFile && reopenedTime < nextLineTime)) yield { deletedAfter: lastTime };
    else if (guess && !this.#hasWarned) yield { deletedAfter: guess.after, isGuess: true };
    this.#hasWarned = isDeleted && (this.#hasWarned || isPassedOver || guess !== undefined);
    // A log that cannot be reopened is not tried again for the lines that exist by now.
    const until = reopened ? reopenedTime : this.#read.delivery.sentAt;
    this.#deletedSpan = until > nextLineTime ? new DeletedSpan(until) : undefined;
    if (isDeleted && !isPassedOver) this.#deletedSpan?.add(pause);
    if (reopened === undefined) return rest;
    // Switch to the new read only if it has lines that the current one has skipped.
    if (reopenedTime >= nextLineTime) {
      await this.#close(reopened.read);
      return rest;
    }
    await this.#close(this.#read);
    this.#read = reopened.read;
    this.#position.begin();
    return reopened.lines;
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
