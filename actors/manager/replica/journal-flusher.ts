import type { Journal, StateLog } from '../../../bus/ports.ts';
import type { Runtime } from '../../../lib/runtime.ts';
import type { Replica } from './replica.ts';

export interface JournalFlusherPorts extends Pick<Runtime, 'clock' | 'report'> {
  readonly journal: Journal;
  readonly stateLog: StateLog;
  readonly replica: Replica;
  /** Returns the first record that any manager may still need from the log. */
  readonly neededFrom: () => number;
}

/** Interval between flushes of the journal, ms. It is a cache of the durable log, so it is written in the background. */
const flushEveryMs = 500;
/** Time until a failed flush is repeated, ms. */
const retryMs = 5_000;

/** Flushes the journal, and purges records that no manager needs from the log. Nothing here rejects. */
export class JournalFlusher {
  readonly #ports: JournalFlusherPorts;
  #timer: number | undefined;
  #isClosed = false;

  constructor(ports: JournalFlusherPorts) {
    this.#ports = ports;
  }

  flushSoon(ms = flushEveryMs): void {
    this.#timer ??= this.#ports.clock.setTimeout(() => {
      this.#timer = undefined;
      this.#flush().catch((error: unknown) => {
        this.#failed(error);
        if (!this.#isClosed) this.flushSoon(retryMs);
      });
    }, ms);
  }

  async #flush(): Promise<void> {
    const { replica, stateLog, neededFrom } = this.#ports;
    await Promise.all([replica.flush(), replica.compact(stateLog, neededFrom)]);
  }

  /** Closes the journal. A failure is only logged, because any records that the journal lacks are in the log. */
  async close(): Promise<void> {
    const { clock, journal } = this.#ports;
    this.#isClosed = true;
    clock.clearTimeout(this.#timer);
    await journal.close().catch(this.#failed);
  }

  readonly #failed = (error: unknown): void =>
    this.#ports.report('journal_failed', { error: String(error) }, 'warn');
}
