export interface TaskLine {
  /** Time with nanoseconds. */
  readonly time: string;
  readonly stream: 'stdout' | 'stderr';
  readonly text: string;
}

/**
 * Where a reader continues. The engine can only seek to a time, which does not identify a line: the pieces of a long line share one, and
 * the lines of stdout and stderr are slightly out of order.
 */
export interface LogPlace {
  /** The newest time that the reader has seen, or its `since`. */
  readonly time: string;
  /**
   * How many lines the reader has, counted from the first one with that time; 0 for all until a newer one.
   * Undefined if no line is known to have that time.
   */
  readonly offset: number | undefined;
}

/** Each page reads the lines of its offset again. This many pieces are a line of 4 MiB. */
export const offsetMax = 256;

/** Collects one page of a task's log, from the lines that the engine sends for a place. */
export class LogPage {
  readonly #from: LogPlace | undefined;
  readonly #room: number;
  #lines: TaskLine[] = [];
  #bytes = 0;
  #skipped = 0;
  #isFull = false;

  /** @param room in bytes; the first line always fits */
  constructor(from: LogPlace | undefined, room: number) {
    this.#from = from;
    this.#room = room;
  }

  get lines(): readonly TaskLine[] {
    return this.#lines;
  }

  get isFull(): boolean {
    return this.#isFull;
  }

  /** The engine no longer has the reader's last line, so it may lack the next ones too. */
  get hasGap(): boolean {
    return this.#from?.offset !== undefined && this.#skipped === 0 && this.#lines.length > 0;
  }

  add(line: TaskLine, bytes: number): void {
    if (this.#isKnown(line)) {
      // A newer line that precedes it in the log was before the reader's tail.
      this.#lines = [];
      this.#bytes = 0;
      this.#skipped += 1;
      return;
    }
    this.#bytes += bytes;
    this.#isFull = this.#bytes > this.#room && this.#lines.length > 0;
    if (this.#isFull) this.#lines = wholeTimes(this.#lines);
    else this.#lines.push(line);
  }

  /** The place behind this page, of which the engine was to send at most `tail` lines. */
  next(tail: number): LogPlace | undefined {
    const from = this.#from;
    const { length } = this.#lines;
    const newest = newestIn(this.#lines);
    const time = this.#lines[newest]?.time;
    if (from?.offset !== undefined && (time === undefined || time <= from.time))
      return { time: from.time, offset: Math.max(from.offset, this.#skipped + length) };
    if (time === undefined) return from;
    // The tail may have begun within a long line, whose earlier pieces were not counted.
    return { time, offset: newest === 0 && length >= tail ? 0 : length - newest };
  }

  #isKnown({ time }: TaskLine): boolean {
    const from = this.#from;
    if (from?.offset === undefined) return false;
    if (this.#skipped === 0) return time === from.time;
    const isCounted = from.offset === 0 || this.#skipped < from.offset;
    return isCounted && this.#lines.length === 0 && time <= from.time;
  }
}

/** Index of the first line with the newest time, which need not be the last line. */
const newestIn = (lines: readonly TaskLine[]): number =>
  lines.reduce((newest, { time }, n) => (time > (lines[newest]?.time ?? '') ? n : newest), 0);

/** A reader that sends no offset continues behind a time. So a full page ends before its newest line, unless that is its first. */
function wholeTimes(lines: TaskLine[]): TaskLine[] {
  const end = newestIn(lines);
  return end === 0 ? lines : lines.slice(0, end);
}
