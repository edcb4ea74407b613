import type { FeedResponse } from '../../bus/feed-bodies.ts';
import { wireFault } from '../../bus/wire-fault.ts';
import type { Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';

/**
 * Buffers a stream, such as a container's log, for a manager that pulls it. `fill` writes into the buffer, and `next` takes the next
 * numbered response out of it. The last response is kept for `repeat`, because it may have got lost.
 */
export class Feed {
  readonly #wallNow: () => number;
  #frames: Uint8Array[] = [];
  #bytes = 0;
  /** The state of the source: still open, ended normally, or failed with this fault. */
  #state: 'open' | 'ended' | Fault = 'open';
  /** The number of the last response, or 0 before the first one. */
  #seq = 0;
  #lastResponse: FeedResponse | undefined;
  /** Resumes `fill`, which pauses while the buffer is full. */
  #resumeFilling: (() => void) | undefined;
  /** Set while `whole` waits. Called after each piece and at the end. */
  #onProgress: (() => void) | undefined;

  constructor(wallNow: () => number) {
    this.#wallNow = wallNow;
  }

  /** Buffers `pieces` until they end. `onFirst` is called whenever data arrives in an empty buffer, and at the end. Never rejects. */
  async fill(
    pieces: AsyncIterable<Uint8Array>,
    failure: (error: unknown) => Fault,
    onFirst: () => void,
  ): Promise<void> {
    try {
      for await (const piece of pieces) {
        this.#frames.push(piece);
        this.#bytes += piece.length;
        if (this.#frames.length === 1) onFirst();
        this.#onProgress?.();
        if (this.#bytes >= limits.logResponseBytesMax)
          await new Promise<void>((resolve) => (this.#resumeFilling = resolve));
      }
      this.#state = 'ended';
    } catch (error) {
      this.#state = failure(error);
    }
    onFirst();
    this.#onProgress?.();
  }

  /** Resolves with the whole stream as one response, or with undefined as soon as it is larger or has failed. It consumes nothing. */
  whole(bytesMax: number): Promise<FeedResponse | undefined> {
    return new Promise((resolve) => {
      this.#onProgress = () => {
        const fits = this.#seq === 0 && this.#bytes < bytesMax;
        if (fits && this.#state === 'open') return;
        this.#onProgress = undefined;
        if (!fits || this.#state !== 'ended') return resolve(undefined);
        resolve({ ok: true, at: this.#wallNow(), frames: Buffer.concat(this.#frames), end: true });
      };
    });
  }

  /** Reports whether `seq` is the sequence number of the last response. */
  isRepeat(seq: number): boolean {
    return seq === this.#seq && this.#lastResponse !== undefined;
  }
  isNext(seq: number): boolean {
    return seq === this.#seq + 1;
  }
  get hasUpdate(): boolean {
    return this.#frames.length > 0 || this.#state !== 'open';
  }

  repeat(): FeedResponse {
    return this.#lastResponse ?? this.#response(new Uint8Array());
  }

  /** Returns the next response, with at most `bytesMax` bytes or one longer piece. */
  next(bytesMax: number): FeedResponse {
    this.#seq += 1;
    const frames = this.#take(bytesMax);
    const fault = typeof this.#state === 'object' ? this.#state : undefined;
    const isDrained = this.#frames.length === 0 && frames.length === 0;
    // A fault is sent only after all buffered data.
    if (fault !== undefined && isDrained)
      this.#lastResponse = { ok: false, error: wireFault(fault) };
    else this.#lastResponse = this.#response(frames);
    return this.#lastResponse;
  }

  #response(frames: Uint8Array): FeedResponse {
    const end = this.#state === 'ended' && this.#frames.length === 0;
    return { ok: true, at: this.#wallNow(), frames, end };
  }

  /** Removes the oldest pieces from the buffer, joins them, and lets `fill` continue. It takes at least one piece if there is any. */
  #take(bytesMax: number): Uint8Array {
    let count = 0;
    let size = 0;
    for (const { length } of this.#frames) {
      if (count > 0 && size + length > bytesMax) break;
      count += 1;
      size += length;
    }
    const out = new Uint8Array(size);
    let at = 0;
    for (const piece of this.#frames.splice(0, count)) {
      out.set(piece, at);
      at += piece.length;
    }
    this.#bytes = this.#frames.reduce((sum, { length }) => sum + length, 0);
    this.#resumeFilling?.();
    this.#resumeFilling = undefined;
    return out;
  }
}
