import { limits } from '../common/limits.ts';

/**
 * Measures the log since the last checkpoint, in records and in bytes, because the size of records varies.
 */
export class LogWeight {
  readonly #everyRecords: number;
  #records = 0;
  #bytes = 0;
  /** Size of the last checkpoint, bytes. */
  #stateBytes = 0;
  /** Sizes of the newest records, bytes, oldest first. Those before `#first` no longer count. */
  #tail: number[] = [];
  #first = 0;
  #tailBytes = 0;

  constructor(everyRecords: number) {
    this.#everyRecords = everyRecords;
  }

  /** Counts a new log record of this size. */
  add(bytes: number): void {
    this.#records += 1;
    this.#bytes += bytes;
    this.#tail.push(bytes);
    this.#tailBytes += bytes;
    while (this.tailRecords > limits.logTailRecordsRetained || this.#isTailLarge)
      this.#tailBytes -= this.#tail[this.#first++] ?? 0;
    if (this.#first < limits.logTailRecordsRetained) return;
    this.#tail = this.#tail.slice(this.#first);
    this.#first = 0;
  }

  /**
   * Whether a checkpoint is due. A large state is written only after the log has grown by the same size, so checkpoints at most
   * double the amount written.
   */
  get isDue(): boolean {
    const bytes = Math.max(limits.checkpointEveryBytes, this.#stateBytes);
    return this.#records >= this.#everyRecords || this.#bytes >= bytes;
  }

  /** Restarts the count after a checkpoint of this size was written. */
  begin(bytes: number): void {
    this.#records = 0;
    this.#bytes = 0;
    this.#stateBytes = bytes;
  }

  /** How many of the newest records stay in the log after a checkpoint. */
  get tailRecords(): number {
    return this.#tail.length - this.#first;
  }

  get #isTailLarge(): boolean {
    return this.#tailBytes > limits.logTailBytesRetained && this.tailRecords > 0;
  }
}
