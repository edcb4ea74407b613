import type { ServerResponse } from 'node:http';
import type { Readers } from './readers.ts';

/** Merges several sources into one HTTP response, at the client's pace. */
export class Sink {
  readonly #res: ServerResponse;
  readonly #readers: Readers;
  #drained: Promise<void> | undefined;

  constructor(res: ServerResponse, readers: Readers) {
    this.#res = res;
    this.#readers = readers;
  }

  /** Writes data. Returns a promise if the client is behind, which the caller awaits before it writes more. */
  write(data: Uint8Array | string): Promise<void> | undefined {
    if (this.#res.destroyed || this.#readers.write(this.#res, data)) return this.#drained;
    // The write itself may have disconnected this client as the slowest one.
    if (this.#res.destroyed) return this.#drained;
    this.#drained ??= new Promise((resolve) => {
      const done = (): void => {
        this.#res.off('drain', done).off('close', done);
        this.#drained = undefined;
        resolve();
      };
      this.#res.on('drain', done).on('close', done);
    });
    return this.#drained;
  }
}

/** Returns a signal that aborts when the client disconnects, or when `others` aborts. */
export function disconnectSignal(res: ServerResponse, others: AbortSignal): AbortSignal {
  const gone = new AbortController();
  const abort = (): void => {
    others.removeEventListener('abort', abort);
    gone.abort();
  };
  res.once('close', abort);
  if (res.destroyed || others.aborted) abort();
  else others.addEventListener('abort', abort, { once: true });
  return gone.signal;
}
