import { within } from '../lib/async.ts';
import { SwarmError } from './errors.ts';
import type { BusAnswer, ClientLink } from './link.ts';
import type { CallOptions } from './types.ts';

/** An xstate event, sent over the bus as JSON. */
export interface ActorEvent {
  readonly type: string;
  readonly [field: string]: unknown;
}

/** An actor's state as other bus clients see it. */
export interface ActorView {
  /** xstate's status: `active`, `done`, `error`, `stopped`. */
  readonly status: string;
  /** The state machine's current state value. */
  readonly value?: unknown;
  /** The result of the actor's `show` option. */
  readonly shown?: unknown;
}

/** Makes a client's name one token of a NATS subject, in which dots separate tokens. */
const subjectTokenOf = (program: string): string => program.replaceAll('.', '+');
/** Returns the NATS subject `natswarm.v1.actor.PROGRAM.WORD…`. The words are usually an actor's name and a verb, such as `send`. */
export const subjectOf = (program: string, ...words: readonly string[]): string =>
  ['natswarm.v1.actor', subjectTokenOf(program), ...words].join('.');

/** A handle to an actor that runs in another bus client. */
export class RemoteActor {
  readonly #link: ClientLink;
  readonly #subject: (verb: string) => string;

  /** @param address `PROGRAM/ACTOR` */
  constructor(link: ClientLink, address: string) {
    const [program = '', name = ''] = address.split('/');
    this.#link = link;
    this.#subject = (verb) => subjectOf(program, name, verb);
  }

  /** Sends an event and resolves on delivery. Rejects with `NotFound` if the actor is not running. */
  async send(event: ActorEvent, { signal }: CallOptions = {}): Promise<void> {
    await this.#request('send', event, signal);
  }
  /** Requests the actor's current state once, without retries. */
  async view({ signal }: CallOptions = {}): Promise<ActorView> {
    return (await this.#request('get', {}, signal)).result as ActorView;
  }

  #request(verb: string, body: object, signal?: AbortSignal): Promise<BusAnswer> {
    signal?.throwIfAborted();
    const response = this.#link.requestAt(this.#subject(verb), body);
    return signal === undefined ? response : within(signal, response);
  }

  /**
   * Requests the actor's view, with retries. Returns undefined if an actor that was seen before is not running.
   * @param isKnown whether the caller has already seen this actor; if not, `NotFound` is thrown
   */
  async #fetchView(isKnown: boolean, signal?: AbortSignal): Promise<ActorView | undefined> {
    const send = () => this.#link.requestAt(this.#subject('get'), {});
    try {
      return (await this.#link.retry(send, signal)).result as ActorView;
    } catch (error) {
      if (isKnown && error instanceof SwarmError && error.code === 'NotFound') return undefined;
      throw error;
    }
  }

  /** Yields the current state, then the latest after each change, until the signal aborts. Waits if the actor's client has not started yet. */
  async *follow(signal?: AbortSignal): AsyncGenerator<ActorView, void> {
    // States arrive in two ways: the actor publishes each change, and this loop requests the state at the start and after a reconnect.
    /** The newest state that has not been yielded yet. */
    let pending: ActorView | undefined;
    /** Whether the state has to be requested, because published messages may have been lost. */
    let mustFetch = true;
    let lastYielded: ActorView | undefined;
    let isOver = signal?.aborted === true;
    let wake = (): void => undefined;
    const end = (): void => {
      isOver = true;
      wake();
    };
    const refetch = (): void => {
      mustFetch = true;
      wake();
    };
    signal?.addEventListener('abort', end, { once: true });
    const unsubscribes = [
      this.#link.subscribe(this.#subject('state'), (message) => {
        pending = message.json();
        wake();
      }),
      this.#link.onReconnect(refetch),
      // If the managers refuse this client, the repeated request fails with the cause, which ends the generator.
      this.#link.onRefused(refetch),
      this.#link.onClose(end),
    ];
    try {
      while (!isOver) {
        if (mustFetch) {
          mustFetch = false;
          const publishedBefore = pending;
          pending = undefined;
          const response = await this.#fetchView(lastYielded !== undefined, signal);
          // A state that was published during the request is already in `pending`, and takes precedence over the response.
          pending ??= response ?? finalViewOf(publishedBefore, lastYielded);
        }
        if (pending !== undefined) {
          lastYielded = pending;
          pending = undefined;
          yield lastYielded;
        } else if (!mustFetch && !isOver) {
          await new Promise<void>((resolve) => (wake = resolve));
        }
      }
    } finally {
      signal?.removeEventListener('abort', end);
      for (const stop of unsubscribes) stop();
    }
  }
}

/**
 * Returns the state to yield for an actor that no longer runs, if any. If it was last seen active, the message with its final state was
 * lost, so it is reported as `stopped`.
 * @param unyielded the last state that the actor has published, unless the caller already has it
 */
function finalViewOf(
  unyielded: ActorView | undefined,
  lastYielded: ActorView | undefined,
): ActorView | undefined {
  const wasActive = (unyielded ?? lastYielded)?.status === 'active';
  return wasActive ? { status: 'stopped' } : unyielded;
}
