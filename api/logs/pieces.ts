import type { IncomingMessage } from 'node:http';
import { limits } from '../../domain/common/limits.ts';
import { frameHeaderBytes, type LogChunk } from '../../domain/monitoring/logs/frames.ts';
import { lineTime } from '../../domain/monitoring/logs/merge.ts';
import { incompleteLogPrefix } from '../../domain/monitoring/logs/notices.ts';
import { pieceBytes } from '../../domain/monitoring/logs/place.ts';

/** A line of a task, or one of the pieces into which the engine splits a long one. */
export interface Piece extends LogChunk {
  readonly task: string;
  readonly time: string;
  readonly data: Buffer;
}

/** Splits a response of Docker's log routes, requested with `timestamps=1`. */
export interface PieceParser {
  push(bytes: Buffer): Piece[];
  /** Whether the parser is holding back data, because only later data can show where the current piece ends. */
  readonly isHolding: boolean;
  /** Returns the held data as pieces, without waiting for more. */
  release(): Piece[];
  /** Why the log is incomplete. Valid at the end of the response. */
  readonly failure: string | undefined;
}

/**
 * Returns the parser for a log response: terminal output has no frames, all other output does.
 * @param task the ID of the only task, if it is the log of one
 */
export const parserFor = (
  { headers }: Pick<IncomingMessage, 'headers'>,
  task?: string,
): PieceParser =>
  headers['content-type'] === 'application/vnd.docker.raw-stream'
    ? new TerminalPieces(task)
    : new FramedPieces(task);

const space = 0x20;
const taskIn = (details: string): string =>
  /(?:^|,)com\.docker\.swarm\.task\.id=(\w+)/.exec(details)?.[1] ?? '';

/** Parses Docker's multiplexed stream. A frame's header has its type (1 stdout, 2 stderr, 3 daemon error) and, from byte 4, its size. */
export class FramedPieces implements PieceParser {
  readonly isHolding = false;
  failure: string | undefined;
  readonly #task: string | undefined;
  #rest: Buffer = Buffer.alloc(0);

  /** @param task the ID of the only task. Without it, the log must have been requested with `details=1`. */
  constructor(task?: string) {
    this.#task = task;
  }

  push(more: Buffer): Piece[] {
    const bytes = this.#rest.length === 0 ? more : Buffer.concat([this.#rest, more]);
    const pieces: Piece[] = [];
    let at = 0;
    while (at + frameHeaderBytes <= bytes.length) {
      const size = bytes.readUInt32BE(at + 4);
      if (size > 2 * limits.logFrameBytesMax) throw new Error('the daemon sent an invalid log');
      const [start, end] = [at + frameHeaderBytes, at + frameHeaderBytes + size];
      if (end > bytes.length) break;
      if (bytes[at] === 3)
        this.failure = bytes.toString('utf8', start, end).replace(incompleteLogPrefix, '').trim();
      else pieces.push(this.#piece(bytes, bytes[at] === 2 ? 'stderr' : 'stdout', start, end));
      at = end;
    }
    this.#rest = bytes.subarray(at);
    return pieces;
  }

  release(): Piece[] {
    return [];
  }

  #piece(bytes: Buffer, stream: Piece['stream'], start: number, end: number): Piece {
    const timeEnd = wordEnd(bytes, start, end);
    const headEnd = this.#task === undefined ? wordEnd(bytes, timeEnd + 1, end) : timeEnd;
    return {
      task: this.#task ?? taskIn(bytes.toString('latin1', timeEnd + 1, headEnd)),
      time: lineTime(bytes.toString('latin1', start, timeEnd)),
      stream,
      data: bytes.subarray(headEnd + 1, end),
    };
  }
}

function wordEnd(bytes: Buffer, start: number, end: number): number {
  const at = bytes.indexOf(space, start);
  return at < 0 ? end : Math.min(at, end);
}

const headLengthMax = 16_384;
const head =
  /(\d{4}-\d\d-\d\dT[\d:.]{8,18}(?:Z|[+-]\d\d:\d\d)) ((?:\S{1,8000},)?com\.docker\.swarm\.node\.id=\S{1,8000}) /g;

/**
 * Parses the log of containers with a terminal. It has no frames, so only the prefix of time and attributes (the head) shows where a piece
 * begins. It needs `details=1`.
 */
export class TerminalPieces implements PieceParser {
  failure: string | undefined;
  readonly #task: string | undefined;
  /** Latin-1, so that each character is a byte. */
  #rest = '';
  #head: Pick<Piece, 'task' | 'time'> | undefined;

  /** @param task the ID of the only task */
  constructor(task?: string) {
    this.#task = task;
  }

  get isHolding(): boolean {
    return this.#rest !== '' && this.#head !== undefined;
  }

  push(bytes: Buffer): Piece[] {
    const text = this.#rest + bytes.toString('latin1');
    const pieces: Piece[] = [];
    let at = 0;
    for (const { 0: all, 1: time = '', 2: details = '', index } of text.matchAll(head)) {
      this.#take(text.slice(at, index), pieces);
      this.#head = { task: this.#task ?? taskIn(details), time: lineTime(time) };
      at = index + all.length;
    }
    // Text after the last line break is held back, because it may end with a part of the next head. At most one piece and one head wait.
    const end = Math.max(at, text.lastIndexOf('\n') + 1, text.length - pieceBytes - headLengthMax);
    this.#take(text.slice(at, end), pieces);
    this.#rest = text.slice(end);
    return pieces;
  }

  release(): Piece[] {
    const pieces: Piece[] = [];
    this.#take(this.#rest, pieces);
    this.#rest = '';
    return pieces;
  }

  /** Adds the text after the current head as a piece, up to its line break, and records a daemon error in it as `failure`. */
  #take(text: string, pieces: Piece[]): void {
    if (text === '') return;
    const lineEnd = text.indexOf('\n') + 1;
    // The daemon's error comes last in the response, and has no head. It may follow an unfinished line, but never directly follows a head.
    const errorAt = text.indexOf(incompleteLogPrefix, this.#head === undefined ? 0 : 1);
    this.failure =
      errorAt < 0 ? undefined : text.slice(errorAt + incompleteLogPrefix.length).trim();
    if (this.#head === undefined) return;
    const data = Buffer.from(text.slice(0, lineEnd || undefined), 'latin1');
    pieces.push({ ...this.#head, stream: 'stdout', data });
    if (lineEnd > 0) this.#head = undefined;
  }
}
