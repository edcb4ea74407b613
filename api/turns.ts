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
  /** Whether a turn or its pause is in progress, so that the start of the next turn is already scheduled. */
  #isBusy = false;
  #begunAt = 0;

  constructor(pauseFactor = 0) {
    this.#pauseFactor = pauseFactor;
  }

  /** Resolves when it is the caller's turn. Callers that have given up are skipped. */
  next(signal?: AbortSignal): Promise<void> {
    return new Promise((begin) => {
      this.#waiting.push({ begin, signal });
      if (!this.#isBusy) setImmediate(this.#startTurn);
      this.#isBusy = true;
    });
  }

  /** Starts the turn of the first caller that has not given up, and schedules the turn after it. */
  readonly #startTurn = (): void => {
    this.#isBusy = false;
    while (!this.#isBusy) {
      const caller = this.#waiting.shift();
      if (caller === undefined) return;
      caller.begin();
      // A caller that has given up is resolved too, but it does no work, so it does not use up the turn.
      const hasGivenUp = caller.signal?.aborted === true;
      this.#isBusy = !hasGivenUp;
    }
    this.#begunAt = performance.now();
    setImmediate(this.#pauseFactor === 0 ? this.#startTurn : this.#pauseAfterTurn);
  };

  readonly #pauseAfterTurn = (): void => {
    setTimeout(this.#startTurn, this.#pauseFactor * (performance.now() - this.#begunAt));
  };
}
