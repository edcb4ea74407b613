import type { Socket } from 'node:net';
import type { Transport } from '@nats-io/nats-core/internal';

/** What the server shows in its list of connections. */
export const clientLibrary = { lang: 'nats.js', version: '3' };

/** Carries the NATS client's bytes over a TLS socket that is already authenticated. */
export class SocketTransport implements Transport {
  readonly lang = clientLibrary.lang;
  readonly version = clientLibrary.version;
  /** Set by the client when the server does not read any more. */
  stale = false;
  readonly #socket: Socket;
  readonly #closed: Promise<void>;

  constructor(socket: Socket) {
    this.#socket = socket;
    // 'close' follows each error, and the client then reconnects.
    socket.on('error', () => undefined);
    this.#closed = socket.closed
      ? Promise.resolve()
      : new Promise((resolve) => socket.once('close', () => resolve()));
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  connect(): Promise<void> {
    return Promise.resolve();
  }

  isEncrypted(): boolean {
    return true;
  }

  [Symbol.asyncIterator](): AsyncIterableIterator<Uint8Array> {
    return this.#socket[Symbol.asyncIterator]();
  }

  send(frame: Uint8Array): void {
    if (this.#socket.writable) this.#socket.write(frame);
  }

  /** Closes the socket. Pending data is sent first, unless the connection has failed. */
  close(error?: Error): Promise<void> {
    if (error === undefined && !this.stale) this.#socket.destroySoon();
    else this.#socket.destroy();
    return this.#closed;
  }

  disconnect(): void {
    this.#socket.destroy();
  }

  discard(): void {
    this.#socket.destroy();
  }

  closed(): Promise<void> {
    return this.#closed;
  }
}
