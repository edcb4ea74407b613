import { LogPage, piecesMax, type ReadLine } from './page.ts';
import { pieceBytes } from './place.ts';

/** The pieces before the tail, with a margin for their timestamps. */
const earlierBytesMax = (piecesMax + 2) * pieceBytes;

/**
 * Collects a tail that may begin within a long line. A mark numbers equal pieces from the start of their line, so the pieces before the
 * tail are read too. Only the end of the log shows how many those are.
 */
export class LogTail {
  readonly #tail: number;
  readonly #room: number;
  readonly #first: ReadLine[] = [];
  #count = 0;
  #bytes = 0;

  constructor(tail: number, room: number) {
    this.#tail = tail;
    this.#room = room;
  }

  /** How many lines the engine is to send at most. */
  get searched(): number {
    return this.#tail + piecesMax;
  }

  add(line: ReadLine): boolean {
    if (this.#bytes <= earlierBytesMax + this.#room) this.#first.push(line);
    this.#bytes += line.bytes;
    this.#count += 1;
    return this.#count < this.searched;
  }

  firstPage(): LogPage {
    const start = Math.max(0, this.#count - this.#tail);
    const page = new LogPage(undefined, this.#room, this.#first.slice(0, start));
    for (const line of this.#first.slice(start)) if (!page.add(line)) break;
    return page;
  }
}
