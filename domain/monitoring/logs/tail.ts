import { LogPage, piecesMax, type ReadLine } from './page.ts';
import { pieceBytes } from './place.ts';

/** The most bytes that the pieces before the tail can have, with a margin for their timestamps. */
const earlierBytesMax = (piecesMax + 2) * pieceBytes;

/**
 * Collects the last lines of a log, which may begin within a long line that the engine has split into pieces. A reader's mark (see
 * `LogPlace`) numbers equal pieces from the start of their line, so the pieces before the tail are read too. Only the end of the log
 * shows how many those are.
 */
export class LogTail {
  readonly #tail: number;
  readonly #maxBytes: number;
  /** The first lines from the engine: enough for the pieces before the tail, and one page. Later lines are only counted. */
  readonly #first: ReadLine[] = [];
  #count = 0;
  #bytes = 0;

  constructor(tail: number, maxBytes: number) {
    this.#tail = tail;
    this.#maxBytes = maxBytes;
  }

  /** Returns the number of lines to request from the engine. */
  get searched(): number {
    return this.#tail + piecesMax;
  }

  /** Adds a line from the engine, and returns whether more may follow. */
  add(line: ReadLine): boolean {
    if (this.#bytes <= earlierBytesMax + this.#maxBytes) this.#first.push(line);
    this.#bytes += line.bytes;
    this.#count += 1;
    return this.#count < this.searched;
  }

  /** Returns the page that begins `tail` lines before the end. Call it after all lines have been added. */
  firstPage(): LogPage {
    const start = Math.max(0, this.#count - this.#tail);
    const page = new LogPage(undefined, this.#maxBytes, this.#first.slice(0, start));
    for (const line of this.#first.slice(start)) if (!page.add(line)) break;
    return page;
  }
}
