import type { Msg, MsgHdrs, NatsConnection, Subscription } from 'nats';
import { BusError, type Unsubscribe } from '../ports.ts';
import { Dialer, type DialOptions } from './dialer.ts';
import { toBusError } from './errors.ts';
import { watchForSilence } from './lifeline.ts';

export type { DialOptions as LinkOptions } from './dialer.ts';

export type LinkHandler = (error: Error | null, message: Msg) => void;

/** A subscription that is renewed on every new connection. */
interface Interest {
  readonly subject: string;
  readonly queue: string | undefined;
  readonly handler: LinkHandler;
  current: Subscription | undefined;
}

/** A connection to the bus that reconnects whenever it is lost, with its subscriptions. */
export class NatsLink {
  readonly closed: Promise<void>;
  readonly #dialer: Dialer;
  readonly #onError: (error: Error) => void;
  readonly #end = new AbortController();
  readonly #listeners = new Set<(connected: boolean) => void>();
  readonly #interests = new Set<Interest>();
  #connection: NatsConnection | undefined;
  /** True if the last connection was closed because it was silent while a server greeted a new connection. The reconnect does not pause. */
  #wasMute = false;

  constructor(connection: NatsConnection, dialer: Dialer, onError: (error: Error) => void) {
    this.#dialer = dialer;
    this.#onError = onError;
    this.closed = this.#keepConnected(connection);
  }

  isConnected(): boolean {
    return this.#connection?.isClosed() === false;
  }

  onConnection(listener: (connected: boolean) => void): Unsubscribe {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns the current connection, which callers must not store. Throws `BusError` `disconnected` if there is none. */
  connection(): NatsConnection {
    if (this.#connection === undefined || this.#connection.isClosed())
      throw new BusError('disconnected', 'no connection to the bus');
    return this.#connection;
  }

  /** Subscribes on this and every later connection. The handler receives an error if the server refuses the subscription. */
  subscribe(subject: string, handler: LinkHandler, queue?: string): Unsubscribe {
    const interest: Interest = { subject, queue, handler, current: undefined };
    this.#interests.add(interest);
    if (this.#connection !== undefined) subscribeOn(interest, this.#connection);
    return () => {
      this.#interests.delete(interest);
      interest.current?.unsubscribe();
    };
  }

  /** Sends a request and returns the response. Rejects with `BusError`, without waiting if the connection is missing or gets lost. */
  async request(
    subject: string,
    data: Uint8Array,
    timeoutMs: number,
    headers?: MsgHdrs,
  ): Promise<Msg> {
    try {
      return await this.connection().request(subject, data, {
        timeout: timeoutMs,
        ...(headers === undefined ? {} : { headers }),
      });
    } catch (error) {
      throw toBusError(error);
    }
  }

  /** Returns the responses that arrive within `timeoutMs`, in order and at most `responsesMax`. Rejects with `BusError`. */
  async requestMany(
    subject: string,
    data: Uint8Array,
    responsesMax: number,
    timeoutMs: number,
    isEnough: (responses: readonly Msg[]) => boolean = () => false,
  ): Promise<readonly Msg[]> {
    const responses: Msg[] = [];
    try {
      const options = { strategy: 'count', maxMessages: responsesMax, maxWait: timeoutMs } as const;
      for await (const response of await this.connection().requestMany(subject, data, options)) {
        responses.push(response);
        if (isEnough(responses)) break;
      }
    } catch (error) {
      const cause = toBusError(error);
      if (cause.code !== 'no-responder') throw cause;
    }
    return responses;
  }

  /** Sets the servers, as `host:port`, that later reconnects use. */
  setServers(servers: readonly string[]): void {
    this.#dialer.setServers(servers);
  }

  /** Closes the current connection. The link then reconnects automatically. */
  async reconnect(): Promise<void> {
    await this.#connection?.close();
  }

  /** Ends the connection for good; what is in flight is rejected. */
  async close(): Promise<void> {
    this.#end.abort();
    await this.#connection?.close();
    await this.closed;
  }

  /** Reconnects until the link is closed. */
  async #keepConnected(first: NatsConnection): Promise<void> {
    const { signal } = this.#end;
    this.#begin(first);
    for (let connection = first; ;) {
      const error = await connection.closed();
      this.#connection = undefined;
      this.#notify(false);
      if (error instanceof Error && !signal.aborted) this.#onError(error);
      const pauseFirst = !this.#wasMute;
      this.#wasMute = false;
      try {
        connection = await this.#dialer.connect(signal, pauseFirst);
      } catch {
        // only the signal ends the attempts
        return;
      }
      this.#begin(connection);
      this.#notify(true);
    }
  }

  #begin(connection: NatsConnection): void {
    this.#connection = connection;
    this.#reportStatusErrors(connection).catch(this.#onError);
    if (this.#dialer.isRemote) this.#watch(connection).catch(this.#onError);
    for (const interest of this.#interests) subscribeOn(interest, connection);
  }

  /** Closes the connection if it falls silent while a server still greets new connections. The reconnect then starts with that server. */
  async #watch(connection: NatsConnection): Promise<void> {
    await watchForSilence(
      connection,
      () => this.#dialer.servers,
      (server) => {
        this.#wasMute = true;
        this.#dialer.prefer(server);
        connection.close().catch(this.#onError);
      },
    );
  }

  async #reportStatusErrors(connection: NatsConnection): Promise<void> {
    for await (const status of connection.status())
      if (status.type === 'error') this.#onError(status.error);
  }

  #notify(connected: boolean): void {
    for (const listener of this.#listeners) listener(connected);
  }
}

function subscribeOn(interest: Interest, connection: NatsConnection): void {
  // If this connection is already lost, the next one takes over the subscription.
  if (connection.isClosed()) return;
  const { subject, queue, handler } = interest;
  interest.current = connection.subscribe(subject, {
    ...(queue === undefined ? {} : { queue }),
    callback: handler,
  });
}

/** Retries until the first connection is made, and returns a link that reconnects automatically. Rejects only with the signal's reason. */
export async function connectLink(
  options: DialOptions,
  onError: (error: Error) => void,
  signal: AbortSignal = new AbortController().signal,
): Promise<NatsLink> {
  const dialer = new Dialer(options, onError);
  const connection = await dialer.connect(signal, false);
  return new NatsLink(connection, dialer, onError);
}
