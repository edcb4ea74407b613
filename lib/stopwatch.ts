import type { Clock } from './clock.ts';

type Listener = (ms: number, kind: string) => void;

/** Measures how long work takes, ms, but only while it has a listener. */
class Stopwatch {
  readonly #listeners = new Set<Listener>();

  /** Calls `listener` from now on, whether the work succeeds or fails. */
  watch(listener: Listener): void {
    this.#listeners.add(listener);
  }

  async time<T>(clock: Pick<Clock, 'now'>, work: () => Promise<T>, kind = ''): Promise<T> {
    if (this.#listeners.size === 0) return work();
    const began = clock.now();
    try {
      return await work();
    } finally {
      const ms = clock.now() - began;
      for (const listener of this.#listeners) listener(ms, kind);
    }
  }
}

export const stopwatches = {
  /** The time to append a record to the state log. */
  append: new Stopwatch(),
  /** The time until a command has its response. */
  command: new Stopwatch(),
  /** The time of a reconciler's plan, until its changes are committed. */
  plan: new Stopwatch(),
} as const;
