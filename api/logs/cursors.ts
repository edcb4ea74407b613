import type { LogPlace } from '../../domain/monitoring/logs/page.ts';
import type { Clock } from '../../lib/clock.ts';
import type { OpenLog } from './open-log.ts';

/** An open log whose next line is the one after `place`. A place is a time, with a mark that identifies the line at that time. */
export interface LogCursor {
  readonly taskId: string;
  readonly place: LogPlace;
  readonly log: OpenLog;
}

export const cursorLimits = {
  /** The maximum for all clients together. Each cursor holds the lines that did not fit into a page, and one response of its node. */
  count: 64,
  idleMs: 10_000,
  /** How many line digests a cursor may remember. It needs them to tell apart lines with the same time, such as a long line's pieces. */
  digests: 10_000,
} as const;

/**
 * Keeps logs open between pages, because the engine scans a log whenever it is opened. This is only a cache: without a cursor, as after
 * the loss of a manager or for a repeated request, a page is found by its place.
 */
export class LogCursors {
  readonly #clock: Clock;
  readonly #closing: AbortSignal;
  /** Each cursor with its expiry timer. Several readers may be at the same place. */
  readonly #timers = new Map<LogCursor, number>();

  constructor(clock: Clock, closing: AbortSignal) {
    this.#clock = clock;
    this.#closing = closing;
  }

  /**
   * Keeps the cursor, or closes its log if a limit is reached. Older cursors are not evicted: with more readers than cursors, each would
   * evict the one that is needed next.
   */
  keep(cursor: LogCursor): void {
    const isFull = this.#timers.size >= cursorLimits.count;
    const isTooLarge = (cursor.place.counts?.size ?? 0) > cursorLimits.digests;
    if (isFull || isTooLarge || this.#closing.aborted) {
      cursor.log.close();
      return;
    }
    const timer = this.#clock.setTimeout(() => this.#close(cursor), cursorLimits.idleMs);
    this.#timers.set(cursor, timer);
    this.#closing.addEventListener('abort', this.#closeAll);
  }

  /** Removes and returns a cursor at this place. The caller must close its log, or keep it again. */
  take(taskId: string, { time, mark }: LogPlace): LogCursor | undefined {
    const cursor = [...this.#timers.keys()].find(
      (one) => one.taskId === taskId && one.place.time === time && one.place.mark === mark,
    );
    if (cursor !== undefined) this.#remove(cursor);
    return cursor;
  }

  readonly #closeAll = (): void => {
    for (const cursor of this.#timers.keys()) this.#close(cursor);
  };

  #close(cursor: LogCursor): void {
    this.#remove(cursor);
    cursor.log.close();
  }

  #remove(cursor: LogCursor): void {
    this.#clock.clearTimeout(this.#timers.get(cursor));
    this.#timers.delete(cursor);
    if (this.#timers.size === 0) this.#closing.removeEventListener('abort', this.#closeAll);
  }
}
