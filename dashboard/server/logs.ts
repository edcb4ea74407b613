import { frameHeaderBytes } from '../../domain/logs/frames.ts';
import { printableText, withoutEscapes } from '../../domain/printable.ts';
import type { PageLogLine } from '../model/protocol.ts';

/** Limit for the text of a line, characters. */
const textLengthMax = 10_000;
const lineBytesMax = 1024 * 1024;
/** The time and the details with which a frame begins. */
const linePrefix = /^\S+Z \S* /;
const prefixBytesMax = 4_096;
const taskId = /(?:^|,)com\.docker\.swarm\.task\.id=(\w+)/;

/** A line as the engine sent it, with its time and details. */
export interface RawLine {
  readonly isError: boolean;
  readonly text: string;
}

/** Lines of Docker's log stream, with or without frames. Longer lines than `lineBytesMax` are truncated. */
export async function* rawLines(
  stream: AsyncIterable<Buffer>,
  isFramed: boolean,
): AsyncGenerator<RawLine> {
  /** Unfinished lines, by stream and task: the pieces of long lines from several tasks alternate. */
  const rests = new Map<string, { readonly isError: boolean; readonly bytes: Buffer }>();
  const split = function* (kind: number, data: Buffer): Generator<RawLine> {
    const [prefix = ''] =
      (isFramed && linePrefix.exec(data.toString('latin1', 0, prefixBytesMax))) || [];
    const key = `${kind} ${taskId.exec(prefix.split(' ')[1] ?? '')?.[1]}`;
    const [isError, begun] = [kind > 1, rests.get(key)?.bytes];
    // each piece repeats the time and the details
    let rest = begun ? Buffer.concat([begun, data.subarray(prefix.length)]) : data;
    for (let end = rest.indexOf(newline); end >= 0; end = rest.indexOf(newline)) {
      yield { isError, text: rest.toString('utf8', 0, end) };
      rest = rest.subarray(end + 1);
    }
    if (rest.length === 0) rests.delete(key);
    else rests.set(key, { isError, bytes: rest.subarray(0, lineBytesMax) });
  };
  let held: Buffer = empty;
  for await (const chunk of stream) {
    if (!isFramed) {
      yield* split(1, chunk);
      continue;
    }
    held = Buffer.concat([held, chunk]);
    for (;;) {
      if (held.length < frameHeaderBytes) break;
      const end = frameHeaderBytes + held.readUInt32BE(4);
      if (held.length < end) break;
      yield* split(held[0] ?? 1, held.subarray(frameHeaderBytes, end));
      held = held.subarray(end);
    }
  }
  for (const { isError, bytes } of rests.values()) yield { isError, text: bytes.toString() };
}
const empty = Buffer.alloc(0);
const newline = 0x0a;

/** Parses a line of a log that was requested with `timestamps=1&details=1`. */
export function logLine({ isError, text }: RawLine, task: string): PageLogLine {
  const [, time = '', rest = text] = /^(\S+Z) \S* ?(.*)/s.exec(text) ?? [];
  const at = Date.parse(time);
  const whole = printableText(withoutEscapes(rest).replace(/\r$/, ''));
  return {
    ...(Number.isFinite(at) && { at }),
    task,
    ...(isError && { isError }),
    text: whole.slice(0, textLengthMax),
    ...(whole.length > textLengthMax && { isCut: true }),
  };
}

export const taskIn = ({ text }: RawLine): string =>
  taskId.exec(text.split(' ', 2)[1] ?? '')?.[1] ?? '';
