import { Heap } from '../../common/heap.ts';
import { compareText } from '../../common/ids.ts';
import { logNanosOf } from './place.ts';

export interface TaskLine {
  /** The task's ID. */
  readonly task: string;
  /** The line's time by the node's clock, in the format of `lineTime`, which sorts as text. */
  readonly time: string;
  readonly stream: 'stdout' | 'stderr' | 'healthcheck';
  /** The line's text, without the line break. */
  readonly text: string;
  /** The line has not ended: it is too long, or its rest has not arrived. */
  readonly isPartial?: true;
}

/** Lines in batches, because a promise for each line would take most of the time. */
export type Lines = AsyncIterable<readonly TaskLine[]> | Iterable<readonly TaskLine[]>;

/** Converts an RFC 3339 time to UTC with nine decimals. Anything else becomes the start of 1970. */
export function lineTime(time: string): string {
  if (/^[\dT:.-]{29}Z$/.test(time)) return time;
  const parsed = logNanosOf(time);
  const nanos = parsed < 0n ? 0n : parsed;
  const seconds = new Date(Number(nanos / 1_000_000n)).toISOString().slice(0, -4);
  return `${seconds}${String(nanos % 1_000_000_000n).padStart(9, '0')}Z`;
}

export const lineTimeAt = (ms: number): string => lineTime(new Date(ms).toISOString());

/** A merged batch ends at this many characters. */
const batchLength = 65_536;
/** What a line counts besides its text, so that empty lines fill a batch too. */
const lineOverhead = 64;

/** The read position in one of the merged logs. `rank` is the index of its source, which orders lines with the same time. */
class Cursor {
  readonly rank: number;
  readonly #batches: AsyncIterator<readonly TaskLine[]> | Iterator<readonly TaskLine[]>;
  #batch: readonly TaskLine[] = [];
  #at = 0;

  constructor(source: Lines, rank: number) {
    this.rank = rank;
    this.#batches =
      Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
  }

  get line(): TaskLine {
    return this.#batch[this.#at] as TaskLine;
  }

  /** Moves to the next line of the batch. Returns false if there is none. */
  advance(): boolean {
    return ++this.#at < this.#batch.length;
  }

  /** Moves to the next batch with a line. Resolves with false at the end. */
  async refill(): Promise<boolean> {
    for (this.#at = 0; ;) {
      const { done, value } = await this.#batches.next();
      this.#batch = done ? [] : value;
      if (done || this.#batch.length > 0) return !done;
    }
  }
}

/**
 * Merges logs by time, and holds one batch of each. A log's lines keep their order even if its clock steps back. Of lines with the same
 * time, those of an earlier source come first. It waits for the slowest source, whose next line may be the oldest.
 */
export async function* merged(sources: readonly Lines[]): AsyncGenerator<readonly TaskLine[]> {
  const cursors = sources.map((source, rank) => new Cursor(source, rank));
  const hasLines = await Promise.all(cursors.map((cursor) => cursor.refill()));
  const heap = new Heap(
    cursors.filter(({ rank }) => hasLines[rank]),
    (a, b) => compareText(a.line.time, b.line.time) || a.rank - b.rank,
  );
  let batch: TaskLine[] = [];
  let length = 0;
  for (let oldest = heap.top; oldest !== undefined; oldest = heap.top) {
    batch.push(oldest.line);
    length += lineOverhead + oldest.line.text.length;
    const hasNext = oldest.advance();
    // The lines merged so far are passed on before waiting for a source's next batch.
    if (!hasNext || length >= batchLength) {
      yield batch;
      batch = [];
      length = 0;
    }
    if (hasNext || (await oldest.refill())) heap.siftTop();
    else heap.drop();
  }
}

/** Leaves out the first `count` lines. */
export async function* skipping(count: number, lines: Lines): AsyncGenerator<readonly TaskLine[]> {
  let left = count;
  for await (const batch of lines) {
    if (left < batch.length) yield left > 0 ? batch.slice(left) : batch;
    left -= batch.length;
  }
}
