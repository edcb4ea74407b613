// The NATS client dials one server at a time, and cannot cancel an attempt: its socket stays open even after close(). So the SDK dials
// by itself, and gives the client an authenticated socket. This relies on classes that the pinned version exports as internal.

import {
  Connect,
  type ConnectionOptions,
  type NatsConnection,
  NatsConnectionImpl,
  ProtocolHandler,
} from '@nats-io/nats-core/internal';
import { pause, systemClock } from '../lib/clock.ts';
import { background } from '../lib/report.ts';
import type { Dialer } from './dialer.ts';
import { clientLibrary, SocketTransport } from './socket-transport.ts';

/** Prevents a busy loop if dialing fails at once, as it does without any address. */
const roundPauseMs = 100;

/** Opens a connection that reconnects until it is closed. The signal cancels only the opening. */
export async function openConnection(
  options: ConnectionOptions,
  dialer: Dialer,
  signal: AbortSignal,
): Promise<NatsConnection> {
  // The constructor is declared private.
  const connection = Reflect.construct(NatsConnectionImpl, [options]) as NatsConnectionImpl;
  const protocol = new DialingProtocol(connection, dialer);
  connection.protocol = protocol;
  await protocol.open(signal);
  return connection as NatsConnection;
}

class DialingProtocol extends ProtocolHandler {
  readonly #dialer: Dialer;
  readonly #closing = new AbortController();

  constructor(connection: NatsConnectionImpl, dialer: Dialer) {
    super(connection.options, connection);
    this.#dialer = dialer;
  }

  /** Dials, and leaves the client in the same state as its own `dial` does. */
  async open(signal: AbortSignal): Promise<void> {
    const hello = new Connect(clientLibrary, this.options);
    Object.assign(hello, { headers: true, no_responders: true });
    const { socket, received } = await this.#dialer.dial(
      `CONNECT ${JSON.stringify(hello)}`,
      signal,
    );
    const transport = new SocketTransport(socket);
    this.transport = transport;
    this.resetOutbound();
    // Otherwise the client would respond to the greeting with a second CONNECT.
    this.infoReceived = true;
    try {
      signal.throwIfAborted();
      this.parser.parse(received);
    } catch (error) {
      socket.destroy();
      throw error;
    }
    this.connected = true;
    this.sendSubscriptions();
    this.heartbeats.start();
    background(this.#read(transport), () => transport.disconnect(), 'connection_not_read');
    background(this.#reconnectAfter(transport), () => undefined, 'not_reconnected');
  }

  async #read(transport: SocketTransport): Promise<void> {
    for await (const chunk of transport) this.parser.parse(chunk);
  }

  async #reconnectAfter(transport: SocketTransport): Promise<void> {
    await transport.closed();
    this.connected = false;
    this.heartbeats.cancel();
    if (!this.isClosed()) await this.disconnected();
  }

  /** The client calls this to reconnect. */
  override async dialLoop(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      // Messages must not pile up during an outage.
      this.resetOutbound();
      try {
        return await this.open(signal);
      } catch {
        // ConnectionMonitor diagnoses and reports the cause.
        await pause(systemClock, roundPauseMs, signal);
      }
    }
  }

  override close(error?: Error): Promise<void> {
    this.#closing.abort();
    return super.close(error);
  }
}
