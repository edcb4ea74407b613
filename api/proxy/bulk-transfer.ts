import type { IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import type { EngineClient } from '../../engine/engine-client.ts';
import { parseResponseHead } from './response-head.ts';
import { hasBody, requestHeaders } from '../http/headers.ts';
import { type BodyReader, bodyOf, ChunkedBody } from './hijack-body.ts';
import { pump, reread, type Write } from '../../sockets/pump.ts';

/**
 * Copies large transfers (image save and load, builds, container archives) directly between the client's and the engine's sockets, without
 * Node's HTTP streams.
 */

const download = /^\/(?:images\/(?:.+\/)?get|containers\/[^/]+\/(?:export|archive))$/s;
const upload = /^(?:POST \/(?:images\/(?:load|create)|build)|PUT \/containers\/[^/]+\/archive)$/;

/** Reports whether a request uploads or downloads bulk data, such as an image or a container's files. */
export function isBulk(req: IncomingMessage, path: string): boolean {
  const { method, httpVersion, headers } = req;
  if (httpVersion !== '1.1' || headers.upgrade !== undefined || headers.expect !== undefined)
    return false;
  return hasBody(req) ? upload.test(`${method} ${path}`) : method === 'GET' && download.test(path);
}

/** Sends the client an error when the engine has not responded. */
type Refuse = (client: Socket, error: unknown) => void;

/**
 * Forwards a request and its response between the two connections, parsing only enough to find their ends. Both connections close after the
 * response. `first` has the bytes that were read after the request's head. A client detects a truncated response by its framing.
 */
export function forwardBulk(
  engine: EngineClient,
  req: IncomingMessage,
  path: string,
  client: Socket,
  first: Buffer,
  refuse: Refuse,
): void {
  new BulkTransfer(engine, req, client, refuse).begin(requestHead(req, path), first);
}

/**
 * One request and its response. The request's body is copied to the engine while the response is copied to the client. The response has
 * two phases: `#head` collects its head, and then `#framing` follows its body. The transfer ends once, by `#finish` or `#fail`.
 * A "pump" copies one socket's data to the other through a reused buffer; its writer calls `sent` when the buffer is free again.
 */
class BulkTransfer {
  readonly #engine: EngineClient;
  readonly #refuse: Refuse;
  readonly #toEngine: Socket;
  readonly #toClient: Socket;
  readonly #send: (data: Buffer) => boolean;
  /** The response's head, while it is incomplete. */
  #head: Buffer | undefined = Buffer.alloc(0);
  /** Finds the end of the response body. Undefined if the body ends with the connection. */
  #framing: BodyReader | undefined;
  #isOver = false;

  constructor(engine: EngineClient, req: IncomingMessage, client: Socket, refuse: Refuse) {
    this.#engine = engine;
    this.#refuse = refuse;
    // The sockets and their pumps, which copy data from one to the other, refer to each other, so the pumps get the sockets lazily.
    const toEngine = (): Socket => this.#toEngine;
    const toClient = (): Socket => this.#toClient;
    const engineUnavailable = (): unknown => engine.unavailableError();
    const onResponse = this.#guard(
      (data, sent) => this.#takeResponse(data, sent),
      engineUnavailable,
    );
    const onBody = this.#guard(bodyWriter(req, toEngine), (error) => error);
    const body = pump(toClient, toEngine, onBody);
    this.#send = body.send;
    this.#toEngine = connect({
      path: engine.socketPath,
      onread: pump(toEngine, toClient, onResponse),
    });
    // The client's connection is wrapped in a new socket that reads straight into the pump's buffer.
    this.#toClient = reread(client, body);
  }

  begin(head: string, first: Buffer): void {
    const [toEngine, toClient] = [this.#toEngine, this.#toClient];
    toEngine.on('error', () => this.#fail(this.#engine.unavailableError()));
    toEngine.on('end', () => this.#onEnd());
    toClient.on('error', () => toClient.destroy()).on('end', () => toClient.destroy());
    toClient.on('close', () => toEngine.destroy());
    toEngine.resume().write(head, 'latin1');
    this.#send(first);
    toClient.resume();
  }

  /** Wraps a writer so that it ignores data after the transfer's end, and so that an exception fails the transfer with `asError`. */
  #guard(write: Write, asError: (error: unknown) => unknown): Write {
    return (data, sent) => {
      if (this.#isOver) return;
      try {
        write(data, sent);
      } catch (error) {
        this.#fail(asError(error));
      }
    };
  }

  #takeResponse(data: Buffer, sent: () => void): void {
    let body = data;
    if (this.#head !== undefined) {
      const received = Buffer.concat([this.#head, data]);
      this.#head = received;
      const read = parseResponseHead(received);
      if (read === undefined) return;
      this.#toClient.write(read.text, 'latin1');
      this.#framing = read.body;
      this.#head = undefined;
      body = received.subarray(read.length);
    }
    this.#framing?.read(body);
    if (body.length > 0) this.#toClient.write(body, sent);
    if (this.#framing?.isDone === true) this.#finish();
  }

  /** Handles the engine closing its connection. That is an error, unless the response's head has arrived and declares no body length. */
  #onEnd(): void {
    const endsWithConnection = this.#head === undefined && this.#framing === undefined;
    if (endsWithConnection) this.#finish();
    else this.#fail(this.#engine.unavailableError());
  }

  /** Ends both connections after the response. Any part of the request body that the engine did not read is discarded. */
  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#toEngine.destroy();
    this.#toClient.end();
    this.#toClient.resume();
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#toEngine.destroy();
    // Once the response's head was forwarded, it is too late to send an error.
    if (this.#head === undefined) this.#toClient.destroy();
    else this.#refuse(this.#toClient, error);
  }
}

const lineEnd = Buffer.from('\r\n');

/** Returns a writer that sends the request body up to its end. A chunked body is encoded in new chunks. */
function bodyWriter(req: IncomingMessage, to: () => Socket): Write {
  const body = bodyOf(req);
  const isChunked = body instanceof ChunkedBody;
  return (data, sent) => {
    if (body.isDone) return;
    const pieces = body.read(data).body;
    const parts = isChunked ? asChunk(pieces) : [...pieces];
    if (isChunked && body.isDone) parts.push(Buffer.from(`0\r\n${body.trailers}\r\n`, 'latin1'));
    to().cork();
    for (const [i, part] of parts.entries())
      to().write(part, i === parts.length - 1 ? sent : undefined);
    to().uncork();
  };
}

/** Frames data as one HTTP chunk. Empty data is not framed, because an empty chunk would end the body. */
function asChunk(pieces: readonly Buffer[]): Buffer[] {
  const size = pieces.reduce((sum, { length }) => sum + length, 0);
  if (size === 0) return [...pieces];
  return [Buffer.from(`${size.toString(16)}\r\n`), ...pieces, lineEnd];
}

/** Serializes the request's head. It needs no escaping, because Node's parser refuses a target or value that would break it. */
function requestHead(req: IncomingMessage, path: string): string {
  const fields = Object.entries(requestHeaders(req)).flatMap(([name, value]) =>
    [value].flat().map((one) => `${name}: ${one}`),
  );
  return [`${req.method} ${path} HTTP/1.1`, 'host: docker', ...fields, '', ''].join('\r\n');
}
