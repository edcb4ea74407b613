import { type ClientRequest, IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Deps } from '../call.ts';
import { forwardBulk, isBulk } from './bulk-transfer.ts';
import { describeError, HttpError } from '../http/errors.ts';
import { responseHeaders, hasOneLength, requestHeaders } from '../http/headers.ts';
import { type BodyReader, bodyOf } from './hijack-body.ts';
import { isOwnPath } from '../own-paths.ts';
import { parseTarget } from '../http/path.ts';
import { pump, reread, unread } from '../../sockets/pump.ts';
import { forwardPath, forwardToTask } from '../routes/forward.ts';
import { type StreamWatch, watchOutcome } from './stream-outcome.ts';
import { containerPlace, type EnginePlace, mayReferToTask } from './task-containers.ts';
import { RemoteEngine } from './tunnel-socket.ts';
import { splitVersion } from '../http/version.ts';

/**
 * Proxies requests whose connection turns into a raw byte stream (attach, exec, BuildKit sessions), which Docker calls hijacking.
 * 1. `FrontRequest` tells Node's HTTP server to hand over the connection after the request's head.
 * 2. `takeOver` finds the engine for the request. Port forwards and bulk transfers also arrive there, and are handled by other files.
 * 3. `hijack` sends the request to the engine. If the engine responds with a raw stream, bytes are then copied in both directions.
 */

/** Requests after which the engine may send raw bytes on the connection, with or without an `Upgrade` header. */
const hijacking = /^\/(?:containers\/.+\/attach|exec\/[^/]+\/start|session|grpc)$/s;

/**
 * A request that tells Node's server, through `upgrade`, whether to hand over the connection. That also depends on the path: older clients
 * send their standard input right after a plain POST, and Node would read it as the next request.
 */
export class FrontRequest extends IncomingMessage {
  #isUpgrade = false;
  #decision: boolean | undefined;

  get upgrade(): boolean {
    this.#decision ??= this.#isTakenOver();
    return this.#decision;
  }
  set upgrade(value: boolean) {
    // Node's constructor sets it before this class has its fields
    if (#isUpgrade in this) this.#isUpgrade = value;
  }

  /**
   * Decides whether natswarm takes the raw connection from Node's HTTP server. The body's length must be unambiguous, and:
   * - On natswarm's own paths, the request must be an upgrade to the route that forwards a connection to a task.
   * - On the engine's paths, the request must be an upgrade, a POST that may hijack, or a bulk transfer such as an image save.
   */
  #isTakenOver(): boolean {
    const target = parseTarget(this.url ?? '');
    if (target.kind !== 'ok') return false;
    const { path } = splitVersion(target.path);
    return this.#needsRawConnection(path) && hasOneLength(this);
  }

  #needsRawConnection(path: string): boolean {
    if (isOwnPath(path)) return this.#isUpgrade && forwardPath.test(path);
    if (this.#isUpgrade) return true;
    const mayHijack = this.method === 'POST' && hijacking.test(path);
    return mayHijack || isBulk(this, path);
  }
}

/** Takes over a request's connection. `head` has the bytes after the request's head. Rejects only with errors not sent to the client. */
export async function takeOver(
  deps: Pick<Deps, 'engine' | 'swarm' | 'runDir' | 'cutStreams' | 'accessLog'>,
  req: IncomingMessage,
  client: Socket,
  head: Buffer,
): Promise<void> {
  client.setTimeout(0).on('error', () => client.destroy());
  const target = parseTarget(req.url ?? '');
  if (target.kind !== 'ok')
    return writeError(client, new HttpError(400, 'malformed request target'));
  const { path: unversionedPath } = splitVersion(target.path);
  let place = { engine: deps.engine, path: target.raw };
  try {
    if (forwardPath.test(unversionedPath)) return await forwardToTask(deps, target, client, head);
    if (mayReferToTask(unversionedPath)) place = await containerPlace(deps, target);
  } catch (error) {
    return writeError(client, error);
  }
  if (client.destroyed) return;
  const { engine, path } = place;
  // The proxy reads the connection directly and bypasses the socket's buffer, so bytes that are already in it are taken out first.
  const first = Buffer.concat([head, unread(client)]);
  // A stream that is cut, as by a lost tunnel to another node, is recorded, so that the client's request for the exit code fails.
  const beginStream = (): StreamWatch => ({
    isEndGenuine: () => !(engine instanceof RemoteEngine) || engine.isOutputComplete(),
    onEnd: deps.cutStreams.begin(unversionedPath),
  });
  if (isBulk(req, unversionedPath)) forwardBulk(engine, req, path, client, first, writeError);
  else hijack(place, req, client, first, beginStream);
}

/** Sends the request to the engine. A protocol switch or a raw stream joins the two connections; any other response is relayed. */
function hijack(
  { engine, path }: EnginePlace,
  req: IncomingMessage,
  client: Socket,
  head: Buffer,
  beginStream: () => StreamWatch,
): void {
  const headers = requestHeaders(req);
  if (req.headers.upgrade !== undefined) {
    headers['connection'] = 'Upgrade';
    headers['upgrade'] = req.headers.upgrade;
  }
  delete headers['expect'];
  const toEngine = engine.open({ method: req.method ?? '', path, headers });
  let hasResponded = false;
  const refuse = (error: unknown): void => {
    toEngine.destroy();
    if (hasResponded) client.destroy();
    else writeError(client, error);
    hasResponded = true;
  };
  const input = clientInput(client, toEngine, bodyOf(req), refuse);
  client.on('close', () => toEngine.destroy());
  toEngine.on('error', () => refuse(engine.unavailableError()));
  toEngine.on('upgrade', (response, socket, first) => {
    hasResponded = true;
    const watch = beginStream();
    writeHead(client, response, [
      'Connection',
      'Upgrade',
      'Upgrade',
      response.headers.upgrade ?? 'tcp',
    ]);
    joinSockets(client, socket as Socket, input.release(), first, watch);
  });
  toEngine.on('response', (response) => {
    hasResponded = true;
    const watch = isRawStream(response) ? beginStream() : undefined;
    writeHead(client, response, watch ? [] : ['Connection', 'close']);
    const bytesAfterBody = input.release();
    if (watch) joinResponse(client, response, bytesAfterBody, watch);
    else relayResponse(client, response);
  });
  toEngine.flushHeaders();
  if (req.headers.expect !== undefined) client.write('HTTP/1.1 100 Continue\r\n\r\n');
  input.start(head);
}

/** Sends the request body to the engine, and holds back later bytes until the engine hijacks, so that no second request can be smuggled. */
function clientInput(
  client: Socket,
  toEngine: ClientRequest,
  body: BodyReader,
  refuse: (error: unknown) => void,
) {
  let bytesAfterBody: Buffer = Buffer.alloc(0);
  const onDrain = (): void => {
    if (!body.isDone) client.resume();
  };
  const onData = (data: Buffer): void => {
    try {
      const read = body.read(data);
      bytesAfterBody = Buffer.concat([bytesAfterBody, read.rest]);
      for (const piece of read.body) if (!toEngine.write(piece)) client.pause();
    } catch (error) {
      refuse(error);
      return;
    }
    if (!body.isDone) return;
    client.pause();
    if (!toEngine.writableEnded) toEngine.end();
  };
  const onEnd = (): void => {
    if (!body.isDone) client.destroy();
  };
  return {
    start(head: Buffer): void {
      client.on('data', onData).on('end', onEnd);
      toEngine.on('drain', onDrain);
      onData(head);
    },
    /** Stops reading the body and returns the bytes after it. */
    release(): Buffer {
      client.off('data', onData).off('end', onEnd);
      toEngine.off('drain', onDrain);
      return bytesAfterBody;
    },
  };
}

/**
 * Reports whether a response is a raw stream. Without an `Upgrade` header, the engine sends 200 and raw bytes until the connection ends.
 */
const isRawStream = (response: IncomingMessage): boolean =>
  response.statusCode === 200 &&
  response.headers['content-length'] === undefined &&
  response.headers['transfer-encoding'] === undefined &&
  /^application\/vnd\.docker\.(?:raw|multiplexed)-stream$/.test(
    response.headers['content-type'] ?? '',
  );

/** Copies raw bytes in both directions. The end of one direction is forwarded, and the other stays open. */
function joinSockets(
  client: Socket,
  engine: Socket,
  input: Buffer,
  output: Buffer,
  watch: StreamWatch,
): void {
  if (client.destroyed) {
    watch.onEnd(false);
    engine.destroy();
    return;
  }
  // A pump copies one direction through a reused buffer, and `reread` wraps a connection in a new socket that feeds its pump.
  const toEngine = pump(
    () => fromClient,
    () => fromEngine,
  );
  const toClient = pump(
    () => fromEngine,
    () => fromClient,
  );
  const pendingInput = Buffer.concat([input, unread(client.pause())]);
  const pendingOutput = Buffer.concat([output, unread(engine.pause())]);
  const fromClient = reread(client, toEngine);
  const fromEngine = reread(engine, toClient);
  fromClient.on('error', () => fromClient.destroy()).on('end', () => fromEngine.end());
  fromEngine.on('error', () => fromEngine.destroy());
  watchOutcome(fromClient, fromEngine, watch);
  if (pendingInput.length > 0) fromEngine.write(pendingInput);
  if (pendingOutput.length > 0) fromClient.write(pendingOutput);
  // The engine's connection is gone. Keep reading from the client, because only a read detects that the client has closed too.
  fromEngine.on('close', () => fromClient.resume());
  fromClient.on('close', () => fromEngine.destroy());
  fromClient.resume();
  fromEngine.resume();
}

/** Copies raw bytes in both directions when Node is already parsing the engine's response, as a body without a length. */
function joinResponse(
  client: Socket,
  response: IncomingMessage,
  input: Buffer,
  watch: StreamWatch,
): void {
  const { socket: toEngine } = response;
  if (input.length > 0) toEngine.write(input);
  client.pipe(toEngine);
  response.pipe(client, { end: false });
  watchOutcome(client, response, watch);
  response.on('error', () => client.destroy());
  toEngine.on('error', () => toEngine.destroy());
  toEngine.on('close', () => client.resume());
  client.on('close', () => toEngine.destroy());
}

/** Relays an ordinary response. The connection cannot carry another request, so it ends with the response. */
function relayResponse(client: Socket, response: IncomingMessage): void {
  client.resume();
  response.on('error', () => client.destroy());
  response.pipe(client);
}

function writeHead(client: Socket, response: IncomingMessage, more: readonly string[]): void {
  const headers = [...responseHeaders(response), ...more];
  let head = `HTTP/1.1 ${response.statusCode} ${response.statusMessage}\r\n`;
  for (let i = 0; i + 1 < headers.length; i += 2) head += `${headers[i]}: ${headers[i + 1]}\r\n`;
  client.write(`${head}\r\n`, 'latin1');
}

const reasons: Readonly<Record<number, string>> = {
  400: 'Bad Request',
  503: 'Service Unavailable',
};

function writeError(client: Socket, error: unknown): void {
  const { status, message } = describeError(error);
  const body = `${JSON.stringify({ message })}\n`;
  client.end(
    `HTTP/1.1 ${status} ${reasons[status] ?? ''}\r\nContent-Type: application/json\r\n` +
      `Content-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n${body}`,
  );
  client.resume();
}
