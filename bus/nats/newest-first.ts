export interface NewestFirstOptions {
  /** The queue's capacity. When it is full, the oldest item is dropped. */
  readonly itemsMax: number;
  /** Older items are dropped: their senders have stopped waiting. */
  readonly ageMsMax: number;
}

/** Longest time of work between two reads from the network. */
const turnMsMax = 5;

/** Handles items newest first. Under overload, first come first served would only reach senders that have stopped waiting. */
export class NewestFirst<T> {
  readonly #handle: (item: T) => void;
  readonly #options: NewestFirstOptions;
  #items: { readonly item: T; readonly at: number }[] = [];
  #scheduled = false;

  /** Creates a queue that passes each item to `handle`, which must not throw. */
  constructor(handle: (item: T) => void, options: NewestFirstOptions) {
    this.#handle = handle;
    this.#options = options;
  }

  add(item: T): void {
    if (this.#items.length >= this.#options.itemsMax) this.#items.shift();
    this.#items.push({ item, at: performance.now() });
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled || this.#items.length === 0) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      this.#turn();
      this.#schedule();
    });
  }

  #turn(): void {
    const start = performance.now();
    for (let next = this.#items.pop(); next !== undefined; next = this.#items.pop()) {
      if (next.at < start - this.#options.ageMsMax) {
        // The remaining items are even older, so all have expired.
        this.#items = [];
        return;
      }
      this.#handle(next.item);
      if (performance.now() - start > turnMsMax) return;
    }
  }
}
