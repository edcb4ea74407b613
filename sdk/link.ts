import { errors, type Msg, type NatsConnection, type Subscription } from '@nats-io/nats-core';
import { background } from '../lib/report.ts';
import { SwarmError } from './errors.ts';

interface Reply extends Partial<BusAnswer> {
  readonly ok: boolean;
  readonly error?: { readonly code: string; readonly message: string; readonly reason?: string };
}

export interface BusAnswer {
  readonly result: unknown;
  /** The response reflects at least this log index. */
  readonly index: number;
  /** The cursor for the next page, if the request set a `limit`. */
  readonly next?: string;
  /** About unknown fields of the request, which were ignored. */
  readonly warnings?: readonly string[];
}

/** @internal */
type Hearer = (message: Msg) => void;

interface Open {
  readonly subject: string;
  /** There will be no reply. */
  readonly fail: (error: Error) => void;
}

/** Requests to actors are forwarded by managers: the server changes their subject. */
const actors = 'natswarm.v1.actor.';
const asked = 'natswarm.v1.ask.';

/** Programs do not have natswarm's log. */
export const untold = (): void => undefined;

const answerMs = 15_000;
const retryMs = 500;
/** Limit for concurrent requests: managers refuse more than 64 of one client, which may have several connections. */
const inFlightMax = 32;

/** Options for every platform. */
export const connectionOptions = (id: string) =>
  ({
    name: `client ${id}`,
    inboxPrefix: `_INBOX_${id}`,
    maxReconnectAttempts: -1,
    // managers that restart may refuse connections for a while
    ignoreAuthErrorAbort: true,
    pingInterval: 5_000,
    ignoreClusterUpdates: true,
  }) as const;

/** A client's bus connection. Reconnects automatically. */
export class ClientLink {
  readonly #id: string;
  readonly #connection: NatsConnection;
  /** One subscription for each subject, for any number of listeners: a connection may have 256. */
  readonly #heard = new Map<string, { readonly on: Subscription; readonly by: Set<Hearer> }>();
  readonly #onReturn = new Set<() => void>();
  readonly #onClose = new Set<() => void>();
  /** Requests without a reply. */
  readonly #open = new Set<Open>();
  #inFlight = 0;
  /** Requests that wait for others to end. */
  readonly #waiting: (() => void)[] = [];

  /**
   * @internal The types of NATS' client restrict a program's own settings more than the SDK does.
   * @param id of the client
   */
  constructor(id: string, connection: NatsConnection) {
    this.#id = id;
    this.#connection = connection;
    background(this.#follow(), untold, 'connection_not_followed');
  }

  async #follow(): Promise<void> {
    for await (const status of this.#connection.status()) {
      const { type } = status;
      // messages that were sent without a connection are lost as well
      if (type === 'disconnect' || type === 'reconnect')
        for (const { fail } of this.#open) fail(new Error('the connection was lost'));
      if (type === 'error') this.#refuse(status.error);
      if (type === 'reconnect') for (const listener of this.#onReturn) listener();
    }
    await this.#connection.closed();
    for (const listener of this.#onClose) listener();
  }

  /** The server changes the subject of a request, so the library cannot match it. */
  #refuse(error: Error): void {
    if (!(error instanceof errors.PermissionViolationError)) return;
    for (const { subject, fail } of this.#open)
      if (subject.replace(actors, asked) === error.subject) fail(error);
  }

  /** Calls the listener when the connection closes permanently. Returns an unsubscribe function. */
  onClose(listener: () => void): () => void {
    if (this.#connection.isClosed()) listener();
    this.#onClose.add(listener);
    return () => this.#onClose.delete(listener);
  }

  /**
   * Sends a request to the managers without retrying. Rejects with a `SwarmError`; `Unavailable` means that no response arrived and the
   * outcome is unknown.
   */
  async ask(operation: string, body: object): Promise<BusAnswer> {
    if (this.#inFlight >= inFlightMax)
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#inFlight += 1;
    try {
      return await this.request(`natswarm.v1.client.${this.#id}.${operation}`, body);
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#inFlight -= 1;
      else next();
    }
  }

  /**
   * Like `ask`, for any subject that the client may publish to. It does not count in `inFlightMax`: a slow actor must not delay requests
   * to managers.
   */
  async request(subject: string, body: object): Promise<BusAnswer> {
    const text = JSON.stringify(body);
    let open: Open = { subject, fail: () => undefined };
    const failed = new Promise<never>((_, fail) => {
      open = { subject, fail };
    });
    this.#open.add(open);
    const options = { timeout: answerMs };
    const answered = this.#connection.request(subject, text, options);
    const reply = await Promise.race([answered, failed])
      .then((message) => message.json<Reply>())
      .catch((error: unknown) => {
        throw asSwarmError(subject, error);
      })
      .finally(() => this.#open.delete(open));
    const { result, index = 0, next, warnings } = reply;
    if (reply.ok)
      return { result, index, ...(next !== undefined && { next }), ...(warnings && { warnings }) };
    const { code = 'Unknown', message = 'no reason given', reason } = reply.error ?? {};
    throw new SwarmError(code, message, reason);
  }

  /**
   * Retries until a response arrives. Use it only for reads and requests with an idempotency key. Rejects if the signal aborts, the
   * connection closes or `patienceMs` elapses.
   */
  askAgain(
    operation: string,
    body: object,
    signal?: AbortSignal,
    patienceMs?: number,
  ): Promise<BusAnswer> {
    return this.again(() => this.ask(operation, body), signal, patienceMs);
  }
  /** Retries an arbitrary request, like `askAgain`. */
  async again(
    request: () => Promise<BusAnswer>,
    signal?: AbortSignal,
    patienceMs = Number.POSITIVE_INFINITY,
  ): Promise<BusAnswer> {
    const end = performance.now() + patienceMs;
    for (;;) {
      signal?.throwIfAborted();
      try {
        return await request();
      } catch (error) {
        const isPassing =
          error instanceof SwarmError &&
          (error.code === 'Unavailable' || error.reason === 'too-fast');
        if (!isPassing || this.#connection.isClosed() || performance.now() > end) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
  }

  /** @internal Calls `hearer` with each message, in the order in which they arrive over all subjects. Returns how to unsubscribe. */
  hear(subject: string, hearer: Hearer): () => void {
    let heard = this.#heard.get(subject);
    if (heard === undefined) {
      const by = new Set<Hearer>();
      const callback = (error: Error | null, message: Msg): void => {
        if (error === null) for (const one of by) heed(one, message);
      };
      heard = { on: this.#connection.subscribe(subject, { callback }), by };
      this.#heard.set(subject, heard);
    }
    const { on, by } = heard;
    by.add(hearer);
    return () => {
      by.delete(hearer);
      if (by.size > 0) return;
      on.unsubscribe();
      this.#heard.delete(subject);
    };
  }

  /** Answers requests at the subject with the result or the error of `answerer`. `name` is the fifth token of the subject. */
  answer(subject: string, answerer: (name: string, body: unknown) => unknown): void {
    const callback = (error: Error | null, message: Msg): void => {
      if (error === null) message.respond(replyOf(message, answerer));
    };
    this.#connection.subscribe(subject, { callback });
  }

  /** Resolves when the server has received all messages and subscriptions so far, or the connection has ended. */
  async flush(): Promise<void> {
    await Promise.race([this.#connection.flush(), this.#connection.closed()]);
  }

  say(subject: string, body: object): void {
    this.#connection.publish(subject, JSON.stringify(body));
  }

  /** Calls the listener after each reconnect. Returns an unsubscribe function. */
  onReturn(listener: () => void): () => void {
    this.#onReturn.add(listener);
    return () => this.#onReturn.delete(listener);
  }

  close(): Promise<void> {
    return this.#connection.close();
  }
}

/** Malformed messages are ignored: an error would stop the library's reading. */
function heed(hearer: Hearer, message: Msg): void {
  try {
    hearer(message);
  } catch {
    // sent by another program
  }
}

function asSwarmError(subject: string, error: unknown): SwarmError {
  // the library wraps errors that occur while it waits for a reply
  const cause = error instanceof errors.RequestError ? error.cause : error;
  if (cause instanceof errors.PermissionViolationError)
    return new SwarmError('PermissionDenied', `${subject}: ${cause.message}`);
  // refused before it was sent, most likely because it is too large
  if (cause instanceof errors.InvalidArgumentError)
    return new SwarmError('InvalidArgument', `${subject}: ${cause.message}`);
  return new SwarmError('Unavailable', `${subject}: no answer (${String(error)})`);
}

function replyOf(message: Msg, answerer: (name: string, body: unknown) => unknown): string {
  try {
    const result = answerer(message.subject.split('.')[4] ?? '', bodyOf(message));
    return JSON.stringify({ ok: true, result });
  } catch (error) {
    const code = error instanceof SwarmError ? error.code : 'Unknown';
    const text = error instanceof Error ? error.message : String(error);
    return JSON.stringify({ ok: false, error: { code, message: text } });
  }
}

/** Undefined if it is not JSON: managers send msgpack, and nothing that matters here. */
function bodyOf(message: Msg): unknown {
  try {
    return message.json();
  } catch {
    return undefined;
  }
}
