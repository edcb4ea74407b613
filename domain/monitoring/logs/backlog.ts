/** The amount of unread output from which the engine's reader counts as being behind the task. */
const behindBytes = 64 * 1_024;
/** No engine fills a log file of 1 MB in less time, ms. */
const fileMsMin = 5;
/** The rate of writing is measured over this much output, which is less than a log file of 1 MB holds. */
const sampleBytes = 128 * 1_024;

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
  /** How many bytes the task had written by the time `at` that were not read yet. */
  #unread = { at: Number.NEGATIVE_INFINITY, bytes: 0 };
  /** The final size of the backlog that was measured before `#unread`. */
  #previousBytes = 0;
  /** The output that is being collected to measure the rate of writing. */
  #sample: { readonly since: number; bytes: number } | undefined;
  /** How long the last two complete samples took to write. One of them may include a pause of the task. */
  #samplesMs: readonly number[] = [];

  /** The time of the newest line. */
  get lastTime(): number {
    return this.#lastTime;
  }

  /** Records a line that the task wrote at `time`, and that the node sent at `sentAt`. */
  add(time: number, bytes: number, { sentAt }: Delivery): void {
    // All lines up to `#unread.at` have been counted, so a new measurement begins: of the lines written before this one was sent.
    if (time > this.#unread.at) {
      this.#previousBytes = this.#unread.bytes;
      this.#unread = { at: sentAt, bytes: 0 };
    }
    this.#unread.bytes += bytes;
    this.#sample ??= { since: time, bytes: 0 };
    this.#sample.bytes += bytes;
    if (this.#sample.bytes >= sampleBytes) {
      this.#samplesMs = [...this.#samplesMs.slice(-1), time - this.#sample.since];
      this.#sample = undefined;
    }
    this.#lastTime = Math.max(this.#lastTime, time);
    this.#lastSentAt = sentAt;
  }

  /** Reports whether the engine may have skipped files between the last line and the next, which has this time. */
  maySkipTo(time: number, { openedAt }: Delivery): boolean {
    const isBehind = Math.max(this.#unread.bytes, this.#previousBytes) >= behindBytes;
    const isPause = time - this.#lastTime >= fileMsMin;
    // The engine opens all files that exist at the start, and so skips none of those.
    const isFollowed = time >= openedAt;
    // An engine that has sent the last line before the next one was written has not been behind.
    const wasWaiting = time <= this.#lastSentAt;
    return isBehind && isPause && isFollowed && wasWaiting;
  }

  /** Guesses whether the task, at its recent rate, has filled a file between the last line and this time. */
  fitsFileBefore(time: number): boolean {
    const incompleteMs = this.#lastTime - (this.#sample?.since ?? this.#lastTime);
    const sampleMs = this.#samplesMs.length > 0 ? Math.min(...this.#samplesMs) : incompleteMs;
    return time - this.#lastTime >= Math.max(fileMsMin, sampleMs);
  }
}
