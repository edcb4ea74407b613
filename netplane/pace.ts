import { setTimeout as sleep } from 'node:timers/promises';

interface PaceClock {
  /** Monotonic, ms. */
  now(): number;
  sleep(ms: number): Promise<void>;
}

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
  readonly #clock: PaceClock;
  /** When all pauses would be over. */
  #paidAt = 0;

  constructor(clock: PaceClock = { now: () => performance.now(), sleep }) {
    this.#clock = clock;
  }

  /** Resolves when the next round may begin. */
  async ready(): Promise<void> {
    const ms = this.#paidAt - creditMs - this.#clock.now();
    if (ms > 0) await this.#clock.sleep(ms);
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
