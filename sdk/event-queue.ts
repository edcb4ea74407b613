import type { Clock } from '../lib/clock.ts';

/** After this much of a reader's work, timers and responses get their turn, ms. A burst would otherwise starve the renewal of leases. */
const sliceMs = 10;

/** Buffers events for one reader. When `max` are waiting, all are dropped, and the reader gets the marker `overflow` in their place. */
export class EventQueue<T> implements AsyncIterable<T> {
  readonly #clock: Clock;
  readonly #max: number;
  readonly #overflow: T;
  #waiting: T[] = [];
  #wake: () => void = () => undefined;
  #isEnded = false;
  #error: Error | undefined;

  constructor(clock: Clock, max: number, overflow: T) {
    this.#clock = clock;
    this.#max = max;
    this.#overflow = overflow;
  }

  add(item: T): void {
    if (this.#waiting.length === this.#max) this.#waiting = [this.#overflow];
    this.#waiting.push(item);
    this.#wake();
  }

  /** Ends the iteration. If an error is given, the reader throws it. */
  end(error?: Error): void {
    this.#error ??= error;
    this.#isEnded = true;
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, void> {
    for (let workedMs = 0; !this.#isEnded;) {
      const next = this.#waiting.shift();
      if (next === undefined) {
        await new Promise<void>((resolve) => (this.#wake = resolve));
        continue;
      }
      const since = this.#clock.now();
      yield next;
      workedMs += this.#clock.now() - since;
      if (workedMs < sliceMs) continue;
      workedMs = 0;
      await new Promise<void>((resolve) => this.#clock.setTimeout(resolve, 0));
    }
    if (this.#error !== undefined) throw this.#error;
  }
}
