/** The engine buffers 4,096 lines for a reader before it has to wait. A quarter of that is noticed before those buffers are read. */
const behindLines = 1_024;
/** No engine fills a log file of 1 MB in less time, ms. */
const fileMsMin = 5;
/** The rate of writing is measured over this much output, which is less than a log file of 1 MB holds. */
const sampleBytes = 128 * 1_024;

/** A burst has at least this many lines, and the pauses between bursts vary by this factor. */
const burstLines = 100;
const pauseTolerance = 1.5;

/** When a node opened a log and when it sent the current line, by its clock, ms. */
export interface Delivery {
  readonly openedAt: number;
  readonly sentAt: number;
}

/**
 * Finds the places in a followed log at which the engine may have skipped lines. When the engine reaches the end of a rotated file, it
 * continues with the newest file, and reports nothing. It skips the files in between if its reader is that far behind.
 *
 * The only trace is a pause between two lines' times. All times are by the node's clock, ms.
 */
export class Backlog {
  #lastTime = Number.NEGATIVE_INFINITY;
  #lastSentAt = Number.NEGATIVE_INFINITY;
  /** The lines that were written, but unread, at this time. */
  #unread = { at: Number.NEGATIVE_INFINITY, count: 0 };
  #previousCount = 0;
  #sample: { readonly since: number; bytes: number } | undefined;
  /** How long the last complete sample took to write. */
  #sampleMs = 0;
  /** The last pause between two bursts of lines, and how many lines have followed it. */
  #rhythm = { pauseMs: 0, lines: 0 };

  /** The time of the newest line. */
  get lastTime(): number {
    return this.#lastTime;
  }

  add(time: number, bytes: number, { sentAt }: Delivery): void {
    if (time > this.#unread.at) {
      this.#previousCount = this.#unread.count;
      this.#unread = { at: sentAt, count: 0 };
    }
    this.#unread.count += 1;
    this.#sample ??= { since: time, bytes: 0 };
    this.#sample.bytes += bytes;
    if (this.#sample.bytes >= sampleBytes) {
      this.#sampleMs = time - this.#sample.since;
      this.#sample = undefined;
    }
    this.#noteLine(time - this.#lastTime);
    this.#lastTime = Math.max(this.#lastTime, time);
    this.#lastSentAt = sentAt;
  }

  /** Whether the engine may have skipped files between the last line and the next, which has this time. */
  maySkipTo(time: number, { openedAt }: Delivery): boolean {
    const isBehind = Math.max(this.#unread.count, this.#previousCount) >= behindLines;
    const isPause = time - this.#lastTime >= fileMsMin;
    // The engine opens all files that exist at the start, and so skips none of those.
    const isFollowed = time >= openedAt;
    // An engine that has sent the last line before the next one was written has not been behind.
    const wasWaiting = time <= this.#lastSentAt;
    return isBehind && isPause && isFollowed && wasWaiting;
  }

  /** Whether the pause between the last line and this time is clearly longer than those between the task's bursts. */
  isUnusualPauseTo(time: number): boolean {
    return time - this.#lastTime > pauseTolerance * this.#rhythm.pauseMs;
  }

  /** The pauses of a quiet task say nothing about its bursts. */
  #noteLine(pauseMs: number): void {
    const { pauseMs: usualMs, lines } = this.#rhythm;
    if (pauseMs >= Math.max(fileMsMin, usualMs / pauseTolerance))
      this.#rhythm = { pauseMs: lines >= burstLines ? pauseMs : 0, lines: 0 };
    this.#rhythm.lines += 1;
  }

  /** Guesses whether the task, at its recent rate, has filled a file between the last line and this time. */
  fitsFileBefore(time: number): boolean {
    const incompleteMs = this.#lastTime - (this.#sample?.since ?? this.#lastTime);
    return time - this.#lastTime >= Math.max(fileMsMin, this.#sampleMs, incompleteMs);
  }
}
