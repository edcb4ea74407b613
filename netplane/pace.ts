import { setTimeout as sleep } from 'node:timers/promises';

interface PaceClock {
  /** Monotonic, ms. */
  now(): number;
  sleep(ms: number): Promise<void>;
}

/** A round reserves this multiple of its duration. In the long run, each round is thus followed by a pause of three times its length. */
const stretch = 4;
/** How far the reserved time may reach into the future without causing a pause, ms. Single changes therefore never wait. */
const creditMs = 1_000;
const pauseMsMax = 400;

/**
 * Limits how much time is spent in rounds, which are the updates of the kernel's network settings. Each round starts programs, and in a
 * large deployment these would take a quarter of the CPU from the containers. During a pause, changes accumulate for the next round.
 *
 * For example, a round of 100 ms reserves 400 ms, which is within the credit, so the next one starts at once. After four such rounds in a
 * row, the reserved time reaches 1,200 ms into the future, and the fifth round waits for 200 ms.
 */
export class Pace {
  readonly #clock: PaceClock;
  /** The end of the time that past rounds have reserved. */
  #reservedUntil = 0;

  constructor(clock: PaceClock = { now: () => performance.now(), sleep }) {
    this.#clock = clock;
  }

  /** Resolves when the next round may begin. */
  async ready(): Promise<void> {
    const ms = this.#reservedUntil - creditMs - this.#clock.now();
    if (ms > 0) await this.#clock.sleep(ms);
  }

  /** Runs a round, and reserves time in proportion to its duration. */
  async count<T>(round: () => Promise<T>): Promise<T> {
    const began = this.#clock.now();
    const result = await round();
    const now = this.#clock.now();
    const reservedUntil = Math.max(this.#reservedUntil, began) + stretch * (now - began);
    this.#reservedUntil = Math.min(reservedUntil, now + creditMs + pauseMsMax);
    return result;
  }
}
