import { type Checkpoint, type Journal, JournalError, type LogRecord } from '../bus/ports.ts';
import { assert } from '../domain/common/assert.ts';
import type { Random } from './random.ts';
import type { SimProcess } from './process.ts';

/** How many records the journal buffers while the disk is failing. */
const bufferedMax = 20;

/** A simulated disk for a manager's journal. It separates synced records from buffered ones, which a crash may lose. */
export class JournalDisk {
  readonly #random: Random;
  #checkpoint: Checkpoint | undefined;
  #durable: LogRecord[] = [];
  #buffered: LogRecord[] = [];
  /** Share of the writes that fail. */
  failureRate = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns the last sequence that is durable on this disk. */
  get end(): number {
    return this.#durable.at(-1)?.seq ?? this.#checkpoint?.seq ?? 0;
  }
  /** Returns a new disk with this one's durable content. */
  copy(): JournalDisk {
    const copy = new JournalDisk(this.#random);
    copy.#checkpoint = this.#checkpoint;
    copy.#durable = [...this.#durable];
    return copy;
  }

  /** Simulates writing some file: it throws with the probability `failureRate`. */
  touch(): void {
    if (this.#random.chance(this.failureRate)) throw new Error('ENOSPC: no space left on device');
  }

  /** Opens the journal for one run of the manager's process. It checks its use as strictly as the real one. */
  open(process: SimProcess): Journal {
    let closed = false;
    let last = this.#durable.at(-1)?.seq ?? this.#checkpoint?.seq;
    process.onDeath(() => this.#crash());
    return {
      load: () => Promise.resolve(this.#load()),
      append: (record) => {
        if (!process.alive) return;
        assert(!closed, 'the journal is not open');
        assert(
          last === undefined || record.seq === last + 1,
          `record ${record.seq} does not follow ${last}`,
        );
        if (this.failureRate > 0 && this.#buffered.length >= bufferedMax)
          throw new JournalError('the journal write buffer is full: the disk is too slow');
        last = record.seq;
        this.#buffered.push(record);
      },
      flush: () => this.#write(process, () => this.#sync(this.#buffered.length)),
      checkpoint: (checkpoint) =>
        this.#write(process, () => {
          this.#replace(checkpoint);
          // A checkpoint from another manager may be ahead of the appended records.
          last = Math.max(last ?? 0, checkpoint.seq);
        }),
      close: () => {
        closed = true;
        return this.#write(process, () => this.#sync(this.#buffered.length));
      },
    };
  }

  #write(process: SimProcess, run: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      process.clock.setTimeout(
        () => {
          if (this.#random.chance(this.failureRate))
            return reject(new JournalError('the journal cannot be written: no space left'));
          run();
          resolve();
        },
        this.#random.between(0.2, 20),
      );
    });
  }

  #load(): { checkpoint?: Checkpoint; records: readonly LogRecord[] } {
    const records = [...this.#durable];
    return this.#checkpoint === undefined ? { records } : { checkpoint: this.#checkpoint, records };
  }

  #sync(count: number): void {
    this.#durable.push(...this.#buffered.splice(0, count));
  }

  #replace(checkpoint: Checkpoint): void {
    this.#checkpoint = checkpoint;
    this.#sync(this.#buffered.length);
    this.#durable = this.#durable.filter((record) => record.seq > checkpoint.seq);
  }

  /** Simulates a crash: a random prefix of the unsynced records reaches the disk, and the rest is lost. */
  #crash(): void {
    this.#sync(this.#random.int(0, this.#buffered.length));
    this.#buffered = [];
  }
}
