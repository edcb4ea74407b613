import { limits } from '../common/limits.ts';

/**
 * Tells a manager when to write a checkpoint, and how many of the newest records (the "tail") stay in the log afterwards as history.
 * Both are limited in records and in bytes, because the size of records varies.
 */
export class LogWeight {
  /** The number of records after which a checkpoint is due. */
  readonly #everyRecords: number;
  #recordsSinceCheckpoint = 0;
  #bytesSinceCheckpoint = 0;
  #lastCheckpointBytes = 0;
  /** Sizes of the newest records, bytes, oldest first. Those from `#tailStart` on are the tail, and `#tailBytes` is their sum. */
  #recordSizes: number[] = [];
  #tailStart = 0;
  #tailBytes = 0;

  constructor(everyRecords: number) {
    this.#everyRecords = everyRecords;
  }

  /** Counts a new log record of this size. */
  add(bytes: number): void {
    this.#recordsSinceCheckpoint += 1;
    this.#bytesSinceCheckpoint += bytes;
    this.#recordSizes.push(bytes);
    this.#tailBytes += bytes;
    this.#trimTail();
  }

  /**
   * Whether a checkpoint is due. A large state is written only after the log has grown by the same size, so checkpoints at most
   * double the amount written.
   */
  get isDue(): boolean {
    const bytes = Math.max(limits.checkpointEveryBytes, this.#lastCheckpointBytes);
    return (
      this.#recordsSinceCheckpoint >= this.#everyRecords || this.#bytesSinceCheckpoint >= bytes
    );
  }

  /** Restarts the count after a checkpoint of this size was written. */
  begin(bytes: number): void {
    this.#recordsSinceCheckpoint = 0;
    this.#bytesSinceCheckpoint = 0;
    this.#lastCheckpointBytes = bytes;
  }

  /** How many of the newest records stay in the log after a checkpoint. */
  get tailRecords(): number {
    return this.#recordSizes.length - this.#tailStart;
  }

  /** Drops the oldest records from the tail until it is within its limits. */
  #trimTail(): void {
    while (this.tailRecords > limits.logTailRecordsRetained || this.#isTailLarge) {
      this.#tailBytes -= this.#recordSizes[this.#tailStart] ?? 0;
      this.#tailStart += 1;
    }
    // Dropped sizes leave the array in batches, so that adding a record does not copy it each time.
    if (this.#tailStart < limits.logTailRecordsRetained) return;
    this.#recordSizes = this.#recordSizes.slice(this.#tailStart);
    this.#tailStart = 0;
  }

  get #isTailLarge(): boolean {
    return this.#tailBytes > limits.logTailBytesRetained && this.tailRecords > 0;
  }
}
