import { errors, type Msg, type NatsConnection, type Subscription } from '@nats-io/nats-core';
import { hasReason, isLeaderless } from '../domain/common/fault-reasons.ts';
import { Queue, within } from '../lib/async.ts';
import { type Clock, pause, systemClock } from '../lib/clock.ts';
import { background } from '../lib/report.ts';
import { inScope } from '../lib/scopes.ts';
import { ConnectionMonitor, type ConnectionPorts, type ConnectionState } from './connection.ts';
import { hasCode, isTransient, SwarmError } from './errors.ts';

export interface ConnectOptions {
  /**
   * Receives what a program's operator should know, such as a lost connection or a consumer's failing handler. By default it is printed
   * to standard error, which a browser does not have.
   */
  readonly onWarning?: ((message: string) => void) | undefined;
}

export interface LinkOptions extends ConnectOptions, Pick<ConnectionPorts, 'diagnose'> {
  readonly clock?: Clock;
  /** Makes a unique name for the holder of a lease. */
  readonly newHolder?: () => string;
}

interface Reply extends Partial<BusAnswer> {
  readonly ok: boolean;
  readonly error?: { readonly code: string; readonly message: string; readonly reason?: string };
}

/** A successful response on the bus. */
export interface BusAnswer {
  readonly result: unknown;
  /** The response reflects at least this log index. */
  readonly index: number;
  /** The cursor for the next page, if the request set a `limit`. */
  readonly next?: string;
  /** Warnings about unknown fields of the request, which were ignored. */
  readonly warnings?: readonly string[];
}

/** @internal */
type Subscriber = (message: Msg) => void;

interface SharedSubscription {
  readonly subscription: Subscription;
  readonly subscribers: Set<Subscriber>;
}

interface PendingRequest {
  readonly subject: string;
  /** Rejects the request, because no reply will come. */
  readonly fail: (error: Error) => void;
}

/** Requests to actors are forwarded by managers: the server changes their subject. */
const actorPrefix = 'natswarm.v1.actor.';
const forwardedPrefix = 'natswarm.v1.ask.';

/** A logger that discards everything, because programs that use the SDK have no natswarm log. */
export const discardLog = (): void => undefined;

const printWarning = (message: string): unknown =>
  globalThis.process?.stderr?.write(`natswarm: ${message}\n`);

/** A handler returns this if another copy of the program is to respond. */
export const noResponse = Symbol('no answer');

const responseTimeoutMs = 15_000;
const retryMs = 500;
/** Limit for concurrent requests: managers refuse more than 64 of one client, which may have several connections. */
const inFlightMax = 32;
const { signal: neverAborted } = new AbortController();

/**
 * Picks the next server in a browser. The one that was just lost comes last, because dialing a silent one takes 20 s. Ties keep the pool's
 * random order.
 */
const leastRecentlyDialed = <Server extends { readonly lastConnect: number }>(
  pool: readonly Server[],
): Server | null => [...pool].sort((a, b) => a.lastConnect - b.lastConnect)[0] ?? null;

/** Returns the NATS connection options that Node.js and browsers share. */
export const connectionOptions = (id: string) =>
  ({
    name: `client ${id}`,
    inboxPrefix: `_INBOX_${id}`,
    maxReconnectAttempts: -1,
    // managers that restart may refuse connections for a while
    ignoreAuthErrorAbort: true,
    pingInterval: 5_000,
    ignoreClusterUpdates: true,
    reconnectToServer: leastRecentlyDialed,
  }) as const;

/**
 * A client's bus connection. Reconnects automatically. Its request methods build on each other:
 * - `requestAt` sends one request to any subject, and `request` sends one to the managers.
 * - `queueRequest` adds a limit on concurrent requests.
 * - `requestWithRetry` adds retries after transient errors.
 * - `withLeader` can wrap any of them, to wait while the swarm has no leader.
 */
export class ClientLink {
  readonly clock: Clock;
  readonly warn: (message: string) => void;
  readonly newHolder: () => string;
  readonly monitor: ConnectionMonitor;
  readonly id: string;
  readonly #connection: NatsConnection;
  /** One NATS subscription for each subject, shared by its subscribers, because a connection may have only 256. */
  readonly #subscriptions = new Map<string, SharedSubscription>();
  readonly #reconnectListeners = new Set<() => void>();
  /** The requests that are waiting for a reply. */
  readonly #pendingRequests = new Set<PendingRequest>();
  readonly #inFlight = new Queue(inFlightMax);

  /**
   * @internal Hidden from the published types, because the NATS client's types would restrict a program's settings more than the SDK does.
   * @param id the client's ID
   */
  constructor(id: string, connection: NatsConnection, options: LinkOptions = {}) {
    this.id = id;
    this.#connection = connection;
    this.clock = options.clock ?? systemClock;
    this.warn = options.onWarning ?? printWarning;
    this.newHolder = options.newHolder ?? (() => crypto.randomUUID());
    this.monitor = new ConnectionMonitor({ ...options, clock: this.clock, warn: this.warn });
    this.onRefused((error) => this.#failAll(error));
    background(this.#follow(), discardLog, 'connection_not_followed');
  }

  /** Passes the NATS client's status changes on to the monitor and to the open requests, until the connection closes. */
  async #follow(): Promise<void> {
    for await (const status of this.#connection.status()) {
      if (status.type === 'error') this.#failForbiddenRequests(status.error);
      else if (status.type === 'disconnect') this.#handleDisconnect();
      else if (status.type === 'reconnect') this.#handleReconnect();
    }
    const cause = await this.#connection.closed();
    const error = cause && new SwarmError('Aborted', `the connection has ended: ${cause.message}`);
    this.monitor.settle({ status: 'closed', ...(error && { error }) });
  }

  #handleDisconnect(): void {
    this.#failAll(new Error('the connection was lost'));
    this.monitor.lost();
  }

  #handleReconnect(): void {
    // The requests that were sent during the outage are lost as well.
    this.#failAll(new Error('the connection was lost'));
    this.monitor.settle({ status: 'connected' });
    for (const listener of this.#reconnectListeners) listener();
  }

  #failAll(error: Error): void {
    for (const { fail } of this.#pendingRequests) fail(error);
  }

  /** Fails the requests that a permission error refers to. The library cannot match them, because the server changes their subject. */
  #failForbiddenRequests(error: Error): void {
    if (!(error instanceof errors.PermissionViolationError)) return;
    for (const { subject, fail } of this.#pendingRequests)
      if (subject.replace(actorPrefix, forwardedPrefix) === error.subject) fail(error);
  }

  /** Calls the listener when the connection closes permanently. Returns an unsubscribe function. */
  onClose(listener: () => void): () => void {
    return this.monitor.listen(({ status }) => {
      if (status === 'closed') listener();
    });
  }

  /** Calls the listener when the managers refuse this client, or at once if they do already. Returns an unsubscribe function. */
  onRefused(listener: (error: SwarmError) => void): () => void {
    return this.monitor.listen((state) => {
      const error = refusalIn(state);
      if (error !== undefined) listener(error);
    });
  }

  /**
   * Sends a request to the managers without retrying. Rejects with a `SwarmError`; `Unavailable` means that no response arrived and the
   * outcome is unknown.
   */
  queueRequest(operation: string, body: object, signal?: AbortSignal): Promise<BusAnswer> {
    return this.#inFlight.run(() => this.request(operation, body), signal);
  }

  /** Sends a request ahead of those that wait in the queue of `queueRequest`, because a lease must not expire behind them. */
  request(operation: string, body: object, timeoutMs?: number): Promise<BusAnswer> {
    return this.requestAt(`natswarm.v1.client.${this.id}.${operation}`, body, timeoutMs);
  }

  /**
   * Sends a request to any subject that the client may publish to. It does not count towards `inFlightMax`, because a slow actor must not
   * delay requests to managers.
   */
  async requestAt(subject: string, body: object, timeout = responseTimeoutMs): Promise<BusAnswer> {
    const refusal = refusalIn(this.monitor.state);
    if (refusal !== undefined) throw refusal;
    const text = JSON.stringify(body);
    // `failed` rejects as soon as it is known that no reply will come, so that the caller need not wait for the timeout.
    let pending: PendingRequest = { subject, fail: () => undefined };
    const failed = new Promise<never>((_, fail) => {
      pending = { subject, fail };
    });
    this.#pendingRequests.add(pending);
    const response = this.#connection.request(subject, text, { timeout });
    const reply = await Promise.race([response, failed])
      .then((message) => message.json<Reply>())
      .catch((error: unknown) => {
        throw asSwarmError(subject, error);
      })
      .finally(() => this.#pendingRequests.delete(pending));
    return answerIn(reply);
  }

  /**
   * Retries a request until a response arrives. Use it only for reads and requests with an idempotency key. Rejects if the signal aborts,
   * the connection closes or `timeoutMs` elapses.
   */
  requestWithRetry(
    operation: string,
    body: object,
    signal?: AbortSignal,
    timeoutMs?: number,
  ): Promise<BusAnswer> {
    return this.retry((scope) => this.queueRequest(operation, body, scope), signal, timeoutMs);
  }
  /** Retries an arbitrary request, like `requestWithRetry`. */
  async retry(
    request: (scope: AbortSignal) => Promise<BusAnswer>,
    signal: AbortSignal = neverAborted,
    timeoutMs = Number.POSITIVE_INFINITY,
  ): Promise<BusAnswer> {
    const deadline = this.clock.now() + timeoutMs;
    let mayBeApplied = false;
    for (;;) {
      signal.throwIfAborted();
      try {
        return await inScope([signal], (scope) => within(scope, request(scope)));
      } catch (error) {
        // The reason `no-leader` tells the caller that nothing was changed. But an earlier attempt without a response may have been
        // applied, so the error becomes `no-answer`, which means that the outcome is unknown.
        if (mayBeApplied && error instanceof SwarmError && hasReason(error, 'no-leader'))
          throw new SwarmError(error.code, error.message, 'no-answer');
        mayBeApplied ||= hasCode(error, 'Unavailable');
        if (!isTransient(error) || this.#connection.isClosed()) throw error;
        if (this.clock.now() > deadline) throw error;
      }
      await inScope([signal], (scope) => pause(this.clock, retryMs, scope));
    }
  }

  /**
   * Repeats `attempt` while the managers have no leader. It is for consumers, actors and running event streams. Calls report a missing
   * leader instead, as the docker CLI does, and programs rely on that.
   */
  async withLeader<T>(attempt: () => Promise<T>, signal: AbortSignal = neverAborted): Promise<T> {
    const since = this.clock.now();
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (!isLeaderless(error)) throw error;
      }
      this.monitor.stalled(since);
      await inScope([signal], (scope) => pause(this.clock, retryMs, scope));
      signal.throwIfAborted();
    }
  }

  /** @internal Calls `subscriber` with each message, in the order in which they arrive over all subjects. Returns how to unsubscribe. */
  subscribe(subject: string, subscriber: Subscriber): () => void {
    const { subscription, subscribers } =
      this.#subscriptions.get(subject) ?? this.#openSubscription(subject);
    subscribers.add(subscriber);
    return () => {
      subscribers.delete(subscriber);
      if (subscribers.size > 0) return;
      subscription.unsubscribe();
      this.#subscriptions.delete(subject);
    };
  }

  #openSubscription(subject: string): SharedSubscription {
    const subscribers = new Set<Subscriber>();
    const callback = (error: Error | null, message: Msg): void => {
      if (error === null) for (const subscriber of subscribers) deliver(subscriber, message);
    };
    const shared = { subscription: this.#connection.subscribe(subject, { callback }), subscribers };
    this.#subscriptions.set(subject, shared);
    return shared;
  }

  /** Responds to requests with the result or the error of `handler`. `name` is ACTOR in `natswarm.v1.actor.PROGRAM.ACTOR.VERB`. */
  serve(subject: string, handler: (name: string, body: unknown) => unknown): void {
    const callback = (error: Error | null, message: Msg): void => {
      const reply = error === null ? replyOf(message, handler) : undefined;
      if (reply !== undefined) message.respond(reply);
    };
    this.#connection.subscribe(subject, { callback });
  }

  /** Resolves when the server has received all messages and subscriptions so far, or the connection has ended. */
  async flush(): Promise<void> {
    await Promise.race([this.#connection.flush(), this.#connection.closed()]);
  }

  publish(subject: string, body: object): void {
    this.#connection.publish(subject, JSON.stringify(body));
  }

  /** Calls the listener after each reconnect. Returns an unsubscribe function. */
  onReconnect(listener: () => void): () => void {
    this.#reconnectListeners.add(listener);
    return () => this.#reconnectListeners.delete(listener);
  }

  close(): Promise<void> {
    return this.#connection.close();
  }
}

/** Returns the error with which requests fail at once, if any. While the client is reconnecting, they are still attempted. */
const refusalIn = ({ status, error }: ConnectionState): SwarmError | undefined =>
  status === 'reconnecting' ? undefined : error;

/** Passes a message to a subscriber and ignores its errors, because a malformed message must not stop the library's read loop. */
function deliver(subscriber: Subscriber, message: Msg): void {
  try {
    subscriber(message);
  } catch {
    // Another program sent a malformed message.
  }
}

/** Returns the result in a reply, or throws its error as a `SwarmError`. */
function answerIn(reply: Reply): BusAnswer {
  const { result, index = 0, next, warnings } = reply;
  if (reply.ok)
    return { result, index, ...(next !== undefined && { next }), ...(warnings && { warnings }) };
  const { code = 'Unknown', message = 'no reason given', reason } = reply.error ?? {};
  // A removed client is about to be disconnected. It gets `Unauthenticated` now, as it will for all requests after that.
  throw new SwarmError(reason === 'client-removed' ? 'Unauthenticated' : code, message, reason);
}

function asSwarmError(subject: string, error: unknown): SwarmError {
  if (error instanceof SwarmError) return error;
  // the library wraps errors that occur while it waits for a reply
  const cause = error instanceof errors.RequestError ? error.cause : error;
  if (cause instanceof errors.PermissionViolationError)
    return new SwarmError('PermissionDenied', `${subject}: ${cause.message}`);
  // refused before it was sent, most likely because it is too large
  if (cause instanceof errors.InvalidArgumentError)
    return new SwarmError('InvalidArgument', `${subject}: ${cause.message}`);
  return new SwarmError('Unavailable', `${subject}: no answer (${String(error)})`);
}

function replyOf(
  message: Msg,
  handler: (name: string, body: unknown) => unknown,
): string | undefined {
  try {
    const result = handler(message.subject.split('.')[4] ?? '', bodyOf(message));
    return result === noResponse ? undefined : JSON.stringify({ ok: true, result });
  } catch (error) {
    const code = error instanceof SwarmError ? error.code : 'Unknown';
    const text = error instanceof Error ? error.message : String(error);
    return JSON.stringify({ ok: false, error: { code, message: text } });
  }
}

/** Parses a message's JSON body, or returns undefined. Managers send msgpack, but nothing in it matters here. */
function bodyOf(message: Msg): unknown {
  try {
    return message.json();
  } catch {
    return undefined;
  }
}
