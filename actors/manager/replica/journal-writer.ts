import { type Checkpoint, type Journal, JournalError, type LogRecord } from '../../../bus/ports.ts';
import { limits } from '../../../domain/common/limits.ts';

/** Writes applied records to the journal. After a record that the disk refuses, none follows until the next checkpoint. */
export class JournalWriter {
  readonly #journal: Journal;
  #isBehind = false;
  /** Records appended while a checkpoint is being written. */
  #buffered: LogRecord[] | undefined;

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  /** Reports whether the journal lacks records, so that a checkpoint is due. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  append(record: LogRecord): void {
    if (this.#isBehind) return this.#buffer(record);
    try {
      this.#journal.append(record);
    } catch (error) {
      if (!(error instanceof JournalError)) throw error;
      this.#isBehind = true;
    }
  }

  flush(): Promise<void> {
    return this.#journal.flush();
  }

  /** Writes a checkpoint, which must contain all records appended so far. If the journal was behind, appending then resumes. */
  async checkpoint(checkpoint: Checkpoint): Promise<void> {
    if (this.#isBehind) this.#buffered = [];
    try {
      await this.#journal.checkpoint(checkpoint);
      const buffered = this.#buffered;
      if (buffered === undefined) return;
      this.#isBehind = false;
      for (const record of buffered) this.append(record);
    } finally {
      this.#buffered = undefined;
    }
  }

  /** Buffers a record while a checkpoint is being written. If there are too many, they are left to the next checkpoint. */
  #buffer(record: LogRecord): void {
    this.#buffered?.push(record);
    if ((this.#buffered?.length ?? 0) > limits.checkpointEveryRecords) this.#buffered = undefined;
  }
}
