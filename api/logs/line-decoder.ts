import type { LogChunk } from '../../domain/monitoring/logs/frames.ts';

const statePattern = /^([0-9a-f]{0,6})\.([0-9a-f]{0,6})$/;

/**
 * Decodes the lines of one task. The engine may split a long line within a character, whose first bytes then wait for the next piece of
 * the same stream. Unlike a `StringDecoder`, it can pass these bytes on to the next page, which another manager may read.
 */
export class LineDecoder {
  readonly #waiting: Record<LogChunk['stream'], Buffer>;

  /**
   * Creates a decoder that continues where an earlier one stopped.
   * @param state an earlier decoder's state, which comes from a client; anything else is ignored
   */
  constructor(state: unknown) {
    const match = typeof state === 'string' ? statePattern.exec(state) : null;
    const [, stdout = '', stderr = ''] = match ?? [];
    this.#waiting = { stdout: Buffer.from(stdout, 'hex'), stderr: Buffer.from(stderr, 'hex') };
  }

  /** The waiting bytes of both streams, or undefined if there are none. */
  get state(): string | undefined {
    const { stdout, stderr } = this.#waiting;
    if (stdout.length + stderr.length === 0) return undefined;
    return `${stdout.toString('hex')}.${stderr.toString('hex')}`;
  }

  /** Returns the text of a line or piece, without its line break. */
  decode({ stream, data }: LogChunk): string {
    const waiting = this.#waiting[stream];
    const bytes =
      waiting.length > 0
        ? Buffer.concat([waiting, data])
        : Buffer.from(data.buffer, data.byteOffset, data.length);
    let end = bytes.length - incompleteBytes(bytes);
    this.#waiting[stream] = bytes.subarray(end);
    if (bytes[end - 1] === 0x0a) end -= 1;
    if (bytes[end - 1] === 0x0d) end -= 1;
    return bytes.toString('utf8', 0, end);
  }
}

/** Returns how many bytes at the end belong to a UTF-8 character that is not complete. */
function incompleteBytes(data: Uint8Array): number {
  for (let count = 1; count <= 3; count++) {
    const byte = data[data.length - count] ?? 0;
    if (byte < 0x80) return 0;
    const isContinuation = byte < 0xc0;
    if (isContinuation) continue;
    const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2;
    return count < length ? count : 0;
  }
  return 0;
}
