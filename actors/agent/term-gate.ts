import { isNewer, type LeaderTerm } from '../../bus/protocol.ts';
import type { Report } from '../../lib/report.ts';

/** Stores the highest obeyed term across restarts of the daemon. Both calls are synchronous and durable. */
export interface LeaderTermStore {
  load(): LeaderTerm;
  save(epoch: LeaderTerm): void;
}

/** Rejects messages of deposed leaders, whose terms are older than the highest obeyed one. */
export class TermGate {
  readonly #store: LeaderTermStore;
  readonly #log: Report;
  readonly #onLeaderTerm: (epoch: LeaderTerm) => void;
  #highest: LeaderTerm;

  constructor(store: LeaderTermStore, log: Report, onLeaderTerm: (epoch: LeaderTerm) => void) {
    this.#store = store;
    this.#log = log;
    this.#onLeaderTerm = onLeaderTerm;
    this.#highest = store.load();
  }

  get highest(): LeaderTerm {
    return this.#highest;
  }

  isStale(epoch: LeaderTerm): boolean {
    return isNewer(this.#highest, epoch);
  }

  isNew(epoch: LeaderTerm): boolean {
    return isNewer(epoch, this.#highest);
  }

  /** If the disk cannot be written, the term is valid until the next restart. */
  obey(epoch: LeaderTerm): void {
    if (!this.isNew(epoch)) return;
    this.#highest = { generation: epoch.generation, epoch: epoch.epoch };
    try {
      this.#store.save(this.#highest);
    } catch (error) {
      this.#log('epoch_not_saved', { ...this.#highest, error: String(error) }, 'warn');
    }
    this.#onLeaderTerm(this.#highest);
  }
}
