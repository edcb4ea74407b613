import { isNewer, type LeaderTerm } from '../../bus/protocol.ts';
import type { Report } from '../../lib/report.ts';

/** Stores the highest obeyed term across restarts of the daemon. */
export interface LeaderTermStore {
  load(): LeaderTerm;
  /** Stores a term. `load` returns it at once, so that heartbeats need not wait for the disk. */
  save(epoch: LeaderTerm): unknown;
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

  /** Accepts and stores a term if it is newer than the highest one. If the write fails, the term is remembered until the next restart. */
  obey(epoch: LeaderTerm): void {
    if (!this.isNew(epoch)) return;
    const term = { generation: epoch.generation, epoch: epoch.epoch };
    this.#highest = term;
    new Promise((saved) => saved(this.#store.save(term))).catch((error: unknown) =>
      this.#log('epoch_not_saved', { ...term, error: String(error) }, 'warn'),
    );
    this.#onLeaderTerm(term);
  }
}
