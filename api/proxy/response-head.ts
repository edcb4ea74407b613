import { limits } from '../../domain/common/limits.ts';
import { isHopByHop } from '../http/headers.ts';
import { type BodyReader, ChunkedBody, fieldLine, SizedBody } from './hijack-body.ts';

export interface ResponseHead {
  /** The head to send to the client, with `Connection: close`. The framing of the body is unchanged. */
  readonly text: string;
  /** The length of the original head, in bytes. */
  readonly length: number;
  /** Finds the end of the body; undefined where that is the connection's end. */
  readonly body: BodyReader | undefined;
}

const statusLine = /^HTTP\/1\.[01] [2-5][0-9][0-9](?: [\t\x20-\x7e\x80-\xff]*)?$/;

/** Parses the status line and headers of an engine response. Returns undefined while they are incomplete; throws for invalid input. */
export function parseResponseHead(data: Buffer): ResponseHead | undefined {
  const end = data.indexOf('\r\n\r\n');
  if (end === -1 && data.length <= limits.requestHeaderBytesMax) return undefined;
  if (end === -1 || end > limits.requestHeaderBytesMax) throw new Error('the head has no end');
  const [status = '', ...fields] = data.toString('latin1', 0, end).split('\r\n');
  if (!statusLine.test(status)) throw new Error('not an answer');
  const kept = fields.filter((line) => {
    const name = fieldLine.exec(line)?.[1]?.toLowerCase();
    if (name === undefined) throw new Error('not a header');
    return name === 'transfer-encoding' || !isHopByHop(name);
  });
  const text = `${[status, ...kept, 'Connection: close'].join('\r\n')}\r\n\r\n`;
  return { text, length: end + 4, body: bodyOf(status, kept) };
}

function bodyOf(status: string, fields: readonly string[]): BodyReader | undefined {
  const values = (name: string): readonly string[] =>
    fields
      .filter((line) => line.toLowerCase().startsWith(`${name}:`))
      .map((line) => line.slice(name.length + 1).trim());
  const [coding, ...moreCodings] = values('transfer-encoding');
  const [length, ...moreLengths] = values('content-length');
  const lengthHeaderCount = Number(coding !== undefined) + Number(length !== undefined);
  if (lengthHeaderCount > 1 || moreCodings.length > 0 || moreLengths.length > 0)
    throw new Error('two lengths of the body');
  if (/ (?:204|304)\b/.test(status)) return new SizedBody(0);
  if (coding?.toLowerCase() === 'chunked') return new ChunkedBody();
  if (coding !== undefined || (length !== undefined && !/^[0-9]{1,15}$/.test(length)))
    throw new Error('not a length of the body');
  return length === undefined ? undefined : new SizedBody(Number(length));
}
