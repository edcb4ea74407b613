import type { ClientRequest, IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { type EngineClient, isRepeatable } from '../../engine/engine-client.ts';
import type { Deps, RouteCall } from '../call.ts';
import { HttpError } from '../http/errors.ts';
import { responseHeaders, hasBody, hasOneLength, requestHeaders } from '../http/headers.ts';
import { bodyWithClusterIds, namesNetworks, withClusterIds } from '../networks/network-ids.ts';
import { sendError } from '../http/reply.ts';

/**
 * Forwards a request to the engine and its response to the client, streaming both ways, as builds, logs and image loads need. If either
 * side closes the connection, the other one is closed. `raw` is the path for the engine, and `body` is the request body if it has already
 * been read. `mayReuse` allows a kept-alive connection to the engine, which is used only for requests that can safely be retried.
 */
export function passThrough(
  deps: Pick<Deps, 'engine' | 'identity'>,
  call: Pick<RouteCall, 'req' | 'res' | 'raw'>,
  body?: Buffer,
  mayReuse = true,
): undefined {
  const { engine, identity } = deps;
  const { req, res, raw: path } = call;
  if (!hasOneLength(req)) {
    sendError(req, res, identity.headers, new HttpError(400, 'ambiguous length of the body'));
    return;
  }
  const headers = requestHeaders(req);
  if (body !== undefined) {
    delete headers['transfer-encoding'];
    delete headers['expect'];
    headers['content-length'] = String(body.length);
  }
  const method = req.method ?? 'GET';
  const reuse = mayReuse && isRepeatable(method) && !hasBody(req);
  const toEngine = engine.open({ method, path, headers, reuse });
  // In responses that list containers' networks, the engine's network IDs are replaced with the swarm's.
  const isEdited = namesNetworks(method, path);
  // By the next tick, the parser has seen all that arrived with the head.
  toEngine.on('response', (response) =>
    process.nextTick(relay, response, res, isEdited ? engine : undefined),
  );
  toEngine.on('continue', () => res.writeContinue());
  toEngine.on('error', () => {
    if (res.writableEnded) return;
    // An error on a reused connection means that the engine has just closed it as idle. Retry once on a new connection.
    if (toEngine.reusedSocket && !res.headersSent) passThrough(deps, call, body, false);
    else sendError(req, res, identity.headers, engine.unavailableError());
  });
  // the rest of a body that the engine does not read is discarded
  toEngine.on('close', () => req.resume());
  res.on('close', () => {
    if (!res.writableFinished) toEngine.destroy();
  });
  if (body === undefined && hasBody(req)) sendBody(req, toEngine);
  else toEngine.end(body);
}

function sendBody(req: IncomingMessage, toEngine: ClientRequest): void {
  req.on('end', () => {
    if (req.rawTrailers.length > 0) toEngine.addTrailers(pairs(req.rawTrailers));
  });
  req.pipe(toEngine);
}

/**
 * Sends the engine's response to the client.
 * @param engine if given, this engine's network IDs in the response are replaced with the swarm's network IDs
 */
function relay(response: IncomingMessage, res: ServerResponse, engine?: EngineClient): void {
  if (res.headersSent || res.destroyed) {
    response.destroy();
    return;
  }
  res.sendDate = false;
  try {
    const headers = responseHeaders(response, engine !== undefined);
    res.writeHead(response.statusCode ?? 502, response.statusMessage ?? '', headers);
  } catch {
    // Node refuses to write this head; there is nothing useful to tell the client
    res.destroy();
    return;
  }
  if (response.complete && response.rawTrailers.length === 0) {
    sendWhole(response, res, engine).catch(() => res.destroy());
    return;
  }
  // A stream may send no data for a long time, so the client must receive the headers now.
  res.flushHeaders();
  const body = engine === undefined ? response : Readable.from(withClusterIds(engine, response));
  body.on('error', () => res.destroy());
  response.on('end', () => {
    if (response.rawTrailers.length > 0) res.addTrailers(pairs(response.rawTrailers));
  });
  body.pipe(res);
}

/** Sends a response that has arrived completely, as most do. A single write is much cheaper than a stream. */
async function sendWhole(
  response: IncomingMessage,
  res: ServerResponse,
  engine?: EngineClient,
): Promise<void> {
  const chunks: Buffer[] = [];
  for (let chunk = response.read(); chunk !== null; chunk = response.read()) chunks.push(chunk);
  const body = Buffer.concat(chunks);
  res.end(engine === undefined ? body : await bodyWithClusterIds(engine, body.toString('latin1')));
}

function pairs(raw: readonly string[]): [string, string][] {
  const out: [string, string][] = [];
  for (let i = 0; i + 1 < raw.length; i += 2) out.push([raw[i] ?? '', raw[i + 1] ?? '']);
  return out;
}
