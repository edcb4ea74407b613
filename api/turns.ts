interface Waiting {
  readonly begin: () => void;
  readonly signal: AbortSignal | undefined;
}

/**
 * A queue that starts one expensive request per turn of the event loop, so that other messages, above all commands, are handled in between.
 * Each is followed by a pause of `pauseFactor` times its duration, which limits their share of a busy process. A client that sends a
 * thousand at once waits longer itself.
 */
export class Turns {
  readonly #pauseFactor: number;
  readonly #waiting: Waiting[] = [];
  #isBusy = false;
  #begunAt = 0;

  constructor(pauseFactor = 0) {
    this.#pauseFactor = pauseFactor;
  }

  /** Resolves when it is the caller's turn. Callers that have given up are skipped. */
  next(signal?: AbortSignal): Promise<void> {
    return new Promise((begin) => {
      this.#waiting.push({ begin, signal });
      if (!this.#isBusy) setImmediate(this.#begin);
      this.#isBusy = true;
    });
  }

  readonly #begin = (): void => {
    this.#isBusy = false;
    while (!this.#isBusy) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      next.begin();
      this.#isBusy = next.signal?.aborted !== true;
    }
    this.#begunAt = performance.now();
    setImmediate(this.#pauseFactor === 0 ? this.#begin : this.#pause);
  };

  readonly #pause = (): void => {
    setTimeout(this.#begin, this.#pauseFactor * (performance.now() - this.#begunAt));
  };
}
