import type { IncomingMessage, ServerResponse } from 'node:http';
import { promisify } from 'node:util';
import { constants, createGzip, type Gzip, gzip } from 'node:zlib';
import { readAtMost } from '../../domain/common/read-at-most.ts';
import { Lag } from '../../api/watch/lag.ts';
import { isRecord } from '../../domain/common/same-data.ts';
import { HttpError } from '../../lib/http-error.ts';

const compress = promisify(gzip);
/** Shorter bodies are not worth compressing, bytes. */
const compressedBytesMin = 1_024;
const bodyBytesMax = 64 * 1024;

const takesGzip = ({ headers }: IncomingMessage): boolean =>
  /\bgzip\b/.test(String(headers['accept-encoding'] ?? ''));

export async function send(
  req: IncomingMessage,
  res: ServerResponse,
  status: number,
  type: string,
  body: Buffer | string,
): Promise<void> {
  const bytes = Buffer.from(body);
  const isCompressed = bytes.length >= compressedBytesMin && takesGzip(req);
  const sent = isCompressed ? await compress(bytes) : bytes;
  res.writeHead(status, {
    'content-type': type,
    'content-length': sent.length,
    ...(isCompressed && { 'content-encoding': 'gzip' }),
  });
  res.end(req.method === 'HEAD' ? undefined : sent);
}

export const sendJson = (
  req: IncomingMessage,
  res: ServerResponse,
  status: number,
  body: object,
): Promise<void> => send(req, res, status, 'application/json', JSON.stringify(body));

/** Reads the JSON object in a request's body. Rejects with an `HttpError`. */
export async function readBody(req: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  if (!/^application\/json\b/.test(req.headers['content-type'] ?? ''))
    throw new HttpError(415, 'the body must be application/json');
  const tooLarge = new HttpError(413, `the body is larger than ${bodyBytesMax} bytes`);
  const body = await readAtMost(req, bodyBytesMax, tooLarge);
  try {
    const value: unknown = JSON.parse(body.toString());
    if (isRecord(value)) return value;
  } catch {
    // refused below
  }
  throw new HttpError(400, 'the body must be a JSON object');
}

/** How long a browser may lag, and how many bytes it may leave unread, before it is disconnected. */
const behindMsMax = 30_000;
const unreadBytesMax = 32 * 1024 * 1024;

/** An endless response: lines of JSON, each sent at once. A page that does not read is disconnected. */
export class LineStream {
  readonly #res: ServerResponse;
  readonly #gzip: Gzip | undefined;
  readonly #lag = new Lag(() => performance.now(), behindMsMax);

  constructor(req: IncomingMessage, res: ServerResponse) {
    this.#res = res;
    const isCompressed = takesGzip(req);
    res.writeHead(200, {
      'content-type': 'application/x-ndjson',
      ...(isCompressed && { 'content-encoding': 'gzip' }),
    });
    // a log may have no lines yet
    res.flushHeaders();
    // each line must reach the page before the next one comes
    if (isCompressed) this.#gzip = createGzip({ flush: constants.Z_SYNC_FLUSH, level: 4 });
    this.#gzip?.pipe(res);
    (this.#gzip ?? res).on('drain', () => this.#lag.end());
  }

  write(lines: string): void {
    const sink = this.#gzip ?? this.#res;
    if (lines === '' || this.#res.destroyed) return;
    if (sink.write(lines)) return;
    if (this.#lag.isTooLong() || sink.writableLength > unreadBytesMax) this.#res.destroy();
  }

  /** Resolves when the page keeps up, or has disconnected. */
  async drained(): Promise<void> {
    const sink = this.#gzip ?? this.#res;
    if (!sink.writableNeedDrain || this.#res.destroyed) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        sink.off('drain', done);
        this.#res.off('close', done);
        resolve();
      };
      sink.on('drain', done);
      this.#res.on('close', done);
    });
  }

  end(): void {
    (this.#gzip ?? this.#res).end();
  }
}
