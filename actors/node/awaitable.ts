import { daemonFault } from '../../domain/common/errors.ts';
import { ChangeSignal } from '../../lib/async.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { dockerTexts } from './membership/swarm-texts.ts';

/** Something that comes and goes, such as this node's manager, and the callers that wait for it. */
export class Awaitable<T> {
  readonly #clock: Clock;
  readonly #changes = new ChangeSignal();
  #current: T | undefined;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  get current(): T | undefined {
    return this.#current;
  }

  set(current: T | undefined): void {
    this.#current = current;
    this.#changes.notify();
  }

  /** Makes waiting callers read their timeout again, because it may have become shorter. */
  recheckTimeouts(): void {
    this.#changes.notify();
  }

  /** Rejects all waiting callers, because the value will not come. */
  refuse(error: unknown): void {
    this.#changes.notify(error);
  }

  /**
   * Resolves with the value as soon as there is one. Rejects with Docker's 503 text after the timeout.
   * @param timeoutMs returns the timeout; it is called again at the end, because a change that began meanwhile may take longer
   */
  async waitUntilSet(timeoutMs: () => number): Promise<T> {
    const began = this.#clock.now();
    while (this.#current === undefined) {
      const leftMs = timeoutMs() - (this.#clock.now() - began);
      if (leftMs <= 0) throw daemonFault('Unavailable', dockerTexts.preparing);
      await this.#changes.pause(this.#clock, leftMs);
    }
    return this.#current;
  }
}
