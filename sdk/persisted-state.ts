import { errorText } from '../domain/common/errors.ts';
import { pause, systemClock } from '../lib/clock.ts';
import { SwarmError } from './errors.ts';
import type { ClientLink } from './link.ts';

const pauseMs = 1_000;
/** How long the end of an actor waits until its last state is stored, ms. */
const lastMs = 5_000;

/** Identifies the lease under which an actor's state is stored. Nothing is stored once another copy of the program may have taken over. */
export interface Fence {
  readonly holder: string;
  readonly signal: AbortSignal;
}

/** Persists the state of one actor in the cluster. Only the newest value is sent, with a pause after each write. */
export class PersistedState {
  readonly #link: ClientLink;
  readonly #name: string;
  readonly #onFailure: ((error: unknown) => void) | undefined;
  readonly #holder: string | undefined;
  #value: object | undefined;
  /** The JSON of `#value`. A write is due while it differs from `#sent`. */
  #text: string | undefined;
  /** The JSON of the value that was last stored, or that has failed and will not be retried. */
  #sent: string | undefined;
  /** Why the latest attempt has stored nothing. */
  #failure: string | undefined;
  #isSending = false;
  #sending: Promise<void> | undefined;
  /** Aborts when the actor ends. The last value is then sent without a pause, and a failed write is no longer retried. */
  readonly #actorEnded = new AbortController();
  /** Aborts when no more writes may be tried: the lease is lost, or `end` has waited too long. */
  readonly #givenUp = new AbortController();

  private constructor(
    link: ClientLink,
    name: string,
    value: object | undefined,
    onFailure?: (error: unknown) => void,
    fence?: Fence,
  ) {
    this.#holder = fence?.holder;
    const lost = new Error('the actor has lost its lease before its state was saved');
    fence?.signal.addEventListener('abort', () => this.#givenUp.abort(lost), { once: true });
    this.#link = link;
    this.#name = name;
    this.#value = value;
    this.#text = value && JSON.stringify(value);
    this.#sent = this.#text;
    this.#onFailure = onFailure;
  }

  /**
   * Fetches the stored value.
   * @param onFailure receives the error of each failed write; later values are still sent
   */
  static async load(
    link: ClientLink,
    name: string,
    onFailure?: (error: unknown) => void,
    fence?: Fence,
  ): Promise<PersistedState> {
    const { result } = await link.requestWithRetry('actor.kept', { id: name });
    return new PersistedState(link, name, (result as object | null) ?? undefined, onFailure, fence);
  }

  get value(): object | undefined {
    return this.#value;
  }

  /** Sets the value to store. Throws if it is not JSON. */
  set(value: object): void {
    this.#text = JSON.stringify(value);
    this.#value = value;
    if (!this.#isSending) this.#sending = this.#send();
  }

  /** Flushes the newest value. Resolves when it is stored, cannot be stored, or has waited too long. */
  async end(): Promise<void> {
    this.#actorEnded.abort();
    const timer = setTimeout(() => this.#givenUp.abort(new Error('no manager answers')), lastMs);
    await this.#sending;
    clearTimeout(timer);
    // If the newest value is still unsent, writing was given up. Otherwise the result of the last attempt counts.
    const failure =
      this.#text === this.#sent ? this.#failure : errorText(this.#givenUp.signal.reason);
    if (failure !== undefined)
      this.#link.warn(`the last state of actor ${this.#name} may not be saved: ${failure}`);
  }

  /** Writes the newest value repeatedly, until no write is due or writing is given up. */
  async #send(): Promise<void> {
    this.#isSending = true;
    while (this.#text !== this.#sent && !this.#givenUp.signal.aborted) {
      const text = this.#text;
      try {
        const body = { id: this.#name, state: this.#value, holder: this.#holder };
        await this.#link.requestWithRetry('actor.keep', body, this.#givenUp.signal);
        this.#sent = text;
        this.#failure = undefined;
      } catch (error) {
        this.#failure = errorText(error);
        this.#onFailure?.(error);
        const isInvalid = error instanceof SwarmError && error.code === 'InvalidArgument';
        // The value is not retried if the managers reject it as invalid, or if the actor is ending.
        if (isInvalid || this.#actorEnded.signal.aborted) this.#sent = text;
      }
      await pause(systemClock, pauseMs, this.#actorEnded.signal);
    }
    this.#isSending = false;
  }
}
