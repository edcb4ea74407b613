import { type Clock, pause } from '../supervisors/clock.ts';

/** In the long run, a round is followed by a pause of three times its duration. */
const stretch = 4;
/** No pause until rounds and their pauses add up to this, ms: single changes never wait. */
const creditMs = 1_000;
const pauseMsMax = 400;

/**
 * Lets changes accumulate while they keep coming. Each round starts programs, and in a large deployment these would take a
 * quarter of the CPU from the containers.
 */
export class Pace {
  readonly #clock: Clock;
  /** When all pauses would be over. */
  #paidAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the next round may begin. */
  async ready(): Promise<void> {
    const ms = this.#paidAt - creditMs - this.#clock.now();
    if (ms > 0) await pause(this.#clock, ms, new AbortController().signal);
  }

  async count<T>(round: () => Promise<T>): Promise<T> {
    const began = this.#clock.now();
    const result = await round();
    const now = this.#clock.now();
    const paidAt = Math.max(this.#paidAt, began) + stretch * (now - began);
    this.#paidAt = Math.min(paidAt, now + creditMs + pauseMsMax);
    return result;
  }
}
