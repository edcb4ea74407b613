import type { IncomingMessage } from 'node:http';
import { TokenBucket } from '../../domain/common/bucket.ts';
import { limits } from '../../domain/common/limits.ts';
import { depthMax, tooDeepAt } from '../../lib/json-depth.ts';
import { HttpError } from './errors.ts';
import { hasBody } from './headers.ts';
import { endOfFirstValue } from './json-syntax.ts';

/** Reads a JSON body by Docker's rules (swarm-compat §2.1): an absent body and `null` both become `{}`. Throws `HttpError`s. */
export async function readJson(req: IncomingMessage): Promise<unknown> {
  checkContentType(req);
  if (!hasBody(req)) return {};
  return parseJson(await readRequestBody(req)) ?? {};
}

/** Throws Docker's 400 for a body that is not declared as JSON. */
export function checkContentType(req: IncomingMessage): void {
  const header = req.headers['content-type'] ?? '';
  if (header === '' && !hasBody(req)) return;
  const type = (header.split(';')[0] ?? '').trim().toLowerCase();
  if (type === '')
    throw new HttpError(400, `malformed Content-Type header (${header}): mime: no media type`);
  if (type !== 'application/json')
    throw new HttpError(
      400,
      `unsupported Content-Type header (${header}): must be 'application/json'`,
    );
}

/** Parses a JSON body as Docker's daemon does. Throws a 400 if it is invalid or nested too deeply. */
export function parseJson(body: Buffer): unknown {
  if (tooDeepAt(body) !== undefined)
    throw new HttpError(400, `invalid JSON: exceeded max depth of ${depthMax} levels`);
  return firstValue(body.toString());
}

/** Parses the text as JSON. If that fails, it is scanned again to produce Go's error message, or to accept what Go accepts. */
function firstValue(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    if (text.trim() === '')
      throw new HttpError(400, 'invalid JSON: got EOF while reading request body');
  }
  const end = endOfFirstValue(text);
  // Go's decoder ignores a superfluous closing bracket
  if (!/^[ \t\r\n]*(?:$|[\]}])/.test(text.slice(end, end + 4096)))
    throw new HttpError(400, 'unexpected content after JSON');
  return JSON.parse(text.slice(0, end)) as unknown;
}

/**
 * Returns a body's fields by their lower-case names, because Go matches names case-insensitively. The map is empty if the body is not a
 * JSON object. Depth is not limited, because a limit would hide fields that the engine still accepts.
 */
export function fieldsOfBody(body: Buffer): ReadonlyMap<string, unknown> {
  try {
    return fieldsByName(firstValue(body.toString()));
  } catch {
    return new Map();
  }
}

/** Returns the fields of a parsed JSON object by their lower-case names. */
export function fieldsByName(json: unknown): ReadonlyMap<string, unknown> {
  const fields = typeof json === 'object' && json !== null ? Object.entries(json) : [];
  return new Map(fields.map(([name, value]) => [name.toLowerCase(), value]));
}

/** Bodies that are being received. */
const openBodies = new Set<Incoming>();
/** The total size of the buffers of `openBodies`. */
let heldBytes = 0;
/** Rate limit for large bodies. Without it, one client could keep the daemon busy with reading and garbage collection. */
const largeBodyRate = new TokenBucket(
  { burst: limits.largeBodiesBurstBytes, perS: limits.largeBodiesBytesPerS },
  performance.now(),
);

/**
 * Reads a whole body of at most `limits.requestBodyBytesMax`, within `limits.requestBodyMs`. If all bodies together exceed their limit, the
 * largest is refused, so that one client cannot block the commands of others.
 */
export function readRequestBody(req: IncomingMessage): Promise<Buffer> {
  if (Number(req.headers['content-length'] ?? 0) > limits.requestBodyBytesMax)
    return Promise.reject(tooLarge());
  return new Promise((resolve, reject) => {
    const body = new Incoming((error) => {
      clearTimeout(timer);
      req.off('data', onData).off('end', onEnd).off('close', onClose);
      if (error === undefined) resolve(body.bytes);
      else reject(error);
    });
    const onData = (chunk: Buffer): void => body.add(chunk);
    const onEnd = (): void => body.end();
    const onClose = (): void => body.end(new HttpError(400, 'the request was interrupted'));
    const timer = setTimeout(
      () => body.end(new HttpError(408, 'the request body did not arrive in time')),
      limits.requestBodyMs,
    );
    req.on('data', onData).on('end', onEnd).on('close', onClose);
  });
}

/** Collects a body in one growing buffer, because a list of one-byte chunks would take a hundred times the memory. */
class Incoming {
  #buffer: Buffer = Buffer.alloc(0);
  #size = 0;
  readonly #done: (error?: Error) => void;

  constructor(done: (error?: Error) => void) {
    this.#done = done;
    openBodies.add(this);
  }

  get size(): number {
    return this.#size;
  }
  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#size);
  }

  /**
   * Appends a chunk, and enforces three limits:
   * - A body above the maximum size is refused.
   * - Bytes beyond `requestBodySmallBytes` count against the shared rate limit, and the body is refused if that limit is exceeded.
   * - While all open bodies together hold too much memory, the largest body is refused, which may belong to another request.
   */
  add(chunk: Buffer): void {
    const size = this.#size + chunk.length;
    if (size > limits.requestBodyBytesMax) {
      this.end(tooLarge());
      return;
    }
    const excessBytes = Math.min(chunk.length, size - limits.requestBodySmallBytes);
    if (excessBytes > 0 && !largeBodyRate.spend(excessBytes, performance.now())) {
      this.end(tooFast());
      return;
    }
    if (size > this.#buffer.length) this.#grow(size);
    chunk.copy(this.#buffer, this.#size);
    this.#size = size;
    while (heldBytes > limits.requestBodiesBytesMax) largest().end(tooMany());
  }

  end(error?: Error): void {
    if (!openBodies.delete(this)) return;
    heldBytes -= this.#buffer.length;
    this.#done(error);
  }

  #grow(size: number): void {
    const most = limits.requestBodyBytesMax;
    const buffer = Buffer.allocUnsafeSlow(Math.min(most, Math.max(size, 2 * this.#buffer.length)));
    heldBytes += buffer.length - this.#buffer.length;
    this.#buffer.copy(buffer);
    this.#buffer = buffer;
  }
}

const largest = (): Incoming =>
  [...openBodies].reduce((most, one) => (one.size > most.size ? one : most));

const tooMany = (): HttpError =>
  new HttpError(
    503,
    `request bodies of ${limits.requestBodiesBytesMax} bytes are being received already; try again`,
  );
const tooFast = (): HttpError =>
  new HttpError(503, 'large request bodies arrive faster than they can be read; try again');
const tooLarge = (): HttpError =>
  new HttpError(413, `the request body is larger than ${limits.requestBodyBytesMax} bytes`);
