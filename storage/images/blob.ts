import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import {
  pieceBytesOf,
  type PieceRun,
  pieceStates,
} from '../../domain/orchestration/images/pieces.ts';
import { limits } from '../../domain/common/limits.ts';

/** Bytes from `start` to before `end`. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

const { missing, arriving, here } = pieceStates;

/**
 * A manifest, configuration or layer on this disk. It may still be incomplete, because its parts arrive in any order.
 * - A piece is the unit of transfer. The piece size (`pieceBytes`) grows with the blob's size.
 * - A run is a range of consecutive pieces that one request fetches.
 * - A chunk has the largest piece size, whatever the blob's size. Chunks are a coarser way to report which bytes are present.
 */
export class Blob {
  /** The content digest, `sha256:…`. */
  readonly digest: string;
  readonly size: number;
  readonly file: string;
  readonly pieceBytes: number;
  readonly #pieces: string[];
  #left: number;
  /** The running hash of the bytes before `#hashedTo`. */
  #hash = createHash('sha256');
  #hashedTo = 0;
  #hashing: Promise<void> | undefined;
  /** True once the bytes are known to match the digest. Until then, only the pieces' senders vouch for them. */
  isVerified = false;

  constructor(digest: string, size: number, file: string) {
    this.digest = digest;
    this.size = size;
    this.file = file;
    this.pieceBytes = pieceBytesOf(size);
    this.#left = Math.ceil(size / this.pieceBytes);
    this.#pieces = Array.from({ length: this.#left }, () => missing);
  }

  get isWhole(): boolean {
    return this.#left === 0;
  }

  /** The number of pieces that have not arrived. */
  get left(): number {
    return this.#left;
  }

  /** One character for each piece: `0` missing, `1` present, `2` being fetched. Nodes report their pieces to each other in this form. */
  get pieces(): string {
    return this.#pieces.join('');
  }

  /** The state of each chunk (the largest piece size) as one character; `1` means that it is present. */
  get chunks(): string {
    const count = Math.ceil(this.size / limits.imageChunkBytes);
    return Array.from({ length: count }, (_, chunk) => {
      const start = chunk * limits.imageChunkBytes;
      const end = Math.min(start + limits.imageChunkBytes, this.size);
      return this.hasSpan({ start, end }) ? here : missing;
    }).join('');
  }

  has(piece: number): boolean {
    return this.#pieces[piece] === here;
  }

  hasSpan({ start, end }: Span): boolean {
    const first = Math.floor(start / this.pieceBytes);
    const last = Math.ceil(end / this.pieceBytes);
    return this.#pieces.slice(first, last).every((state) => state === here);
  }

  spanOf({ first, count }: PieceRun): Span {
    const start = first * this.pieceBytes;
    return { start, end: Math.min(start + count * this.pieceBytes, this.size) };
  }

  /** Marks these pieces as being fetched, until `endRun`. */
  beginRun({ first, count }: PieceRun): void {
    this.#pieces.fill(arriving, first, first + count);
  }

  /** Marks the run's pieces that have not arrived as missing again. Returns the number of bytes that did arrive. */
  endRun({ first, count }: PieceRun): number {
    let bytes = 0;
    for (let piece = first; piece < first + count; piece++) {
      const { start, end } = this.spanOf({ first: piece, count: 1 });
      if (this.has(piece)) bytes += end - start;
      else this.#pieces[piece] = missing;
    }
    return bytes;
  }

  add(piece: number): void {
    if (this.has(piece)) return;
    this.#pieces[piece] = here;
    this.#left -= 1;
  }

  /** Marks all pieces as present, after the caller has written the whole file. */
  fill(): void {
    this.#pieces.fill(here);
    this.#left = 0;
  }

  /** Discards all pieces, because what arrived did not match the digest. */
  empty(): void {
    this.#pieces.fill(missing);
    this.#left = this.#pieces.length;
    this.#hash = createHash('sha256');
    this.#hashedTo = 0;
  }

  /** Hashes what has arrived so far, so that there is little to do when the rest is here. */
  hash(): Promise<void> {
    this.#hashing ??= this.#hashNewPieces().finally(() => {
      this.#hashing = undefined;
    });
    return this.#hashing;
  }

  /** Resolves with whether the blob is complete and matches its digest, and stores the result in `isVerified`. */
  async verify(): Promise<boolean> {
    while (this.isWhole && this.#hashedTo < this.size) await this.hash();
    const found = `sha256:${this.#hash.copy().digest('hex')}`;
    this.isVerified = this.isWhole && found === this.digest;
    return this.isVerified;
  }

  /** Extends the hash up to the first piece that has not arrived, because SHA-256 needs the bytes in order. */
  async #hashNewPieces(): Promise<void> {
    const hash = this.#hash;
    const gap = this.#pieces.findIndex((state) => state !== here);
    const end = gap === -1 ? this.size : gap * this.pieceBytes;
    if (end <= this.#hashedTo) return;
    const part = Buffer.allocUnsafe(Math.min(end - this.#hashedTo, limits.imageReadBytes));
    await using file = await open(this.file);
    while (this.#hashedTo < end) {
      const length = Math.min(part.length, end - this.#hashedTo);
      const { bytesRead } = await file.read(part, 0, length, this.#hashedTo);
      // `empty` has replaced the hash during the read, so these bytes are obsolete.
      if (hash !== this.#hash) return;
      if (bytesRead === 0) throw new Error(`the file of ${this.digest} is too short`);
      hash.update(part.subarray(0, bytesRead));
      this.#hashedTo += bytesRead;
    }
  }
}
