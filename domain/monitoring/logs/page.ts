import type { LogChunk } from './frames.ts';
import { pieceBytes } from './place.ts';

/*
 * A task's log is read in pages, and each page must begin exactly after the last line of the previous one. The engine can only seek to a
 * time, so it may send lines again that the reader already has. A page therefore goes through up to three phases:
 *
 * 1. Searching: it looks for the reader's last line. If that line never comes, log rotation has deleted it, and all lines are new.
 * 2. Filling: it collects the lines after that line.
 * 3. Full: it has reached its size limit, and further lines belong to the next page.
 *
 * A "piece" is a part of a long line, which the engine splits. All pieces of a line have the same time, and may have the same text.
 */

/** A line or a piece of a long one. Its `data` has no timestamp. */
export interface ReadLine extends LogChunk {
  /** Time with nanoseconds. */
  readonly time: string;
  readonly bytes: number;
  /** Returns a digest of the line's time and text. Few lines need one, so it is computed on demand. */
  readonly digest: () => string;
}

/**
 * Where a reader continues. The engine can only seek to a time, which does not identify a line: the pieces of a long line share one, and
 * the lines of stdout and stderr are out of order. So the next page searches from that time for the reader's last line.
 */
export interface LogPlace {
  /** The newest time that the reader has seen. Before the first line, it is the `since` option of the reader's request. */
  readonly time: string;
  /** Identifies the reader's last line, as `digest.count`. Without a mark, the reader continues at the first line after `time`. */
  readonly mark: string | undefined;
  /** How often each digest has occurred since `time`. Set only while the log stays open; the next page then needs no search. */
  readonly counts?: ReadonlyMap<string, number>;
}

/** The most pieces of one long line that a search reads again. This many are 4 MiB. */
export const piecesMax = 256;

/** Collects one page of a task's log, from the lines that the engine sends for a place. */
export class LogPage {
  readonly #from: LogPlace | undefined;
  readonly #maxBytes: number;
  /** Returns a line's mark. It counts the lines that it is given, so the search calls it once for each line. */
  readonly #markOf = marker();
  /** All lines that were read: those before the page, the page's own, and those that did not fit. */
  #read: ReadLine[];
  /** The page's range in `#read`. It has an end once it is full. */
  #start: number;
  #end: number | undefined;
  #bytes = 0;
  /** The search for the reader's last line was given up, because a long line has more than `piecesMax` pieces. */
  #isTooLong = false;

  /**
   * Starts a page at the reader's place.
   * @param maxBytes The size of the page. The first line always fits.
   * @param earlier The lines before the tail that the reader has requested.
   */
  constructor(from: LogPlace | undefined, maxBytes: number, earlier: readonly ReadLine[] = []) {
    this.#read = [...earlier];
    this.#start = earlier.length;
    this.#from = from;
    this.#maxBytes = maxBytes;
  }

  /** The lines that were read before the page's first one. */
  get earlier(): readonly ReadLine[] {
    return this.#read.slice(0, this.#start);
  }

  /** The lines that were read, but did not fit. */
  get overflow(): readonly ReadLine[] {
    return this.isMore ? this.#read.slice(this.#end) : [];
  }

  get lines(): readonly ReadLine[] {
    return this.#read.slice(this.#start, this.#end);
  }

  /** Reports whether the page is full, so that more lines follow it. */
  get isMore(): boolean {
    return this.#end !== undefined;
  }

  /** Reports whether the page has only full pieces of one long line. */
  get isWithinLine(): boolean {
    const { lines } = this;
    const isFullPiece = ({ time, bytes }: ReadLine): boolean =>
      time === lines[0]?.time && bytes > pieceBytes;
    return lines.length > 0 && lines.every(isFullPiece);
  }

  /**
   * Returns why the reader's last line was not found. `gone`: log rotation has deleted it, so all lines that remain are new.
   * `too-long`: it is part of a line with too many pieces to search.
   */
  get gap(): 'gone' | 'too-long' | undefined {
    if (this.#isTooLong) return 'too-long';
    return this.#isSearching && this.#read.length > 0 ? 'gone' : undefined;
  }

  /** Returns the place at which the next page begins. */
  get next(): LogPlace | undefined {
    if (this.#from && this.#isTooLong) return { time: this.#from.time, mark: undefined };
    const linesSoFar = this.#read.slice(0, this.#end);
    const newestIndex = newestIn(linesSoFar);
    const time = linesSoFar[newestIndex]?.time;
    const from = this.#from;
    if (time === undefined) return from;
    // A mark counts equal lines since the place's time. The counts continue while that time stays the same, and restart at a newer one.
    if (from?.counts !== undefined && time <= from.time)
      return placeAfter(linesSoFar, from.time, new Map(from.counts));
    return placeAfter(linesSoFar.slice(newestIndex), time, new Map());
  }

  /**
   * Adds a line from the engine, and returns whether the caller should keep reading.
   * - If the line is the reader's last line, the search ends, and the page starts again after it.
   * - While the page is not full, reading continues.
   * - Once the page is full, reading stops, unless the search is still among lines no newer than the place's time.
   * - Such a search is given up after `piecesMax` lines, and its lines are discarded.
   */
  add(line: ReadLine): boolean {
    if (this.#isSearching && this.#markOf(line) === this.#from?.mark) {
      this.#restartAfter(line);
      return true;
    }
    this.#append(line);
    if (!this.isMore) return true;
    // The page is full. The reader's last line can only still come if the pieces of a long line have filled the page before it.
    const mayStillFindLastLine = this.#isSearching && line.time <= (this.#from?.time ?? '');
    if (!mayStillFindLastLine) return false;
    this.#isTooLong = this.#read.length > piecesMax;
    if (this.#isTooLong) this.#read = [];
    return !this.#isTooLong;
  }

  /** Ends the search. The reader already has everything up to its last line, so the page begins again with the next line. */
  #restartAfter(lastLineOfReader: ReadLine): void {
    this.#read.push(lastLineOfReader);
    this.#start = this.#read.length;
    this.#end = undefined;
    this.#bytes = 0;
  }

  /** Stores a line, and sets the page's end if the line does not fit. */
  #append(line: ReadLine): void {
    this.#bytes += line.bytes;
    const hasLines = this.#read.length > this.#start;
    if (this.#bytes > this.#maxBytes && hasLines && this.#end === undefined) {
      // A reader without a mark continues after the page's newest time, and would miss further lines with that time. So the page ends
      // before its newest line, unless that would leave it empty.
      const newestIndex = newestIn(this.lines);
      this.#end = this.#start + (newestIndex > 0 ? newestIndex : this.lines.length);
    }
    this.#read.push(line);
  }

  /** Handles a failed read. It discards the lines of an unfinished search, because it is unknown which of them are new. */
  interrupt(): void {
    if (!this.#isSearching) return;
    this.#read = [];
    this.#end = undefined;
  }

  /** Reports whether the reader's last line has yet to be found. `#start` stays 0 until then. */
  get #isSearching(): boolean {
    return this.#from?.mark !== undefined && this.#from.counts === undefined && this.#start === 0;
  }
}

function placeAfter(
  lines: readonly ReadLine[],
  time: string,
  counts: Map<string, number>,
): LogPlace {
  return { time, mark: lines.map(marker(counts)).at(-1), counts };
}

/** Returns a function that gives each line of a sequence its mark: its digest and a counter, because pieces of a long line may be equal. */
function marker(counts = new Map<string, number>()): (line: ReadLine) => string {
  return (line) => {
    const digest = line.digest();
    const count = (counts.get(digest) ?? 0) + 1;
    counts.set(digest, count);
    return `${digest}.${count}`;
  };
}

/** Returns the index of the first line with the newest time, which need not be the last line. */
const newestIn = (lines: readonly ReadLine[]): number =>
  lines.reduce((newest, { time }, n) => (time > (lines[newest]?.time ?? '') ? n : newest), 0);
