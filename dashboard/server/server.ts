import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { errorText } from '../../domain/common/errors.ts';
import { HttpError } from '../../lib/http-error.ts';
import type { Report } from '../../lib/report.ts';
import { LineStream, readBody, send, sendJson } from './response.ts';
import { hasToken, isKnownHost, safeHeaders } from './guard.ts';
import { sendLogs } from './log-route.ts';
import type { PageFile } from './page-files.ts';
import type { Access, Line } from '../model/protocol.ts';
import type { DaemonApi } from './ports.ts';
import { Relay } from './relay.ts';
import { readRoutes, writeRoutes } from './routes.ts';

export interface DashboardOptions {
  readonly daemon: DaemonApi;
  readonly files: ReadonlyMap<string, PageFile>;
  readonly token: string;
  /** The host names that this server accepts, besides the loopback names. */
  readonly names: readonly string[];
  readonly mayWrite: boolean;
  readonly hasLogs: boolean;
  /** The certificate and key for HTTPS, PEM-encoded. */
  readonly tls?: { readonly cert: string; readonly key: string };
  readonly log: Report;
}

/** Limit for open streams, including logs. */
const streamsMax = 64;
const connectionsMax = 512;
const headBytesMax = 16 * 1024;
/** Limit for receiving a request, ms. */
const arrivalMs = 30_000;

/** Creates the server for the dashboard's files and the routes of `protocol.ts`. It exposes nothing else of the daemon's API. */
export function createDashboard(options: DashboardOptions): Server {
  const { tls, log } = options;
  const relay = new Relay(options);
  const api = apiOf(options, relay);
  const handleRequest = (req: IncomingMessage, res: ServerResponse): void => {
    for (const [name, value] of Object.entries(safeHeaders)) res.setHeader(name, value);
    respond(options, api, req, res).catch((error: unknown) => {
      if (res.headersSent) return res.destroy();
      const status = error instanceof HttpError ? error.status : 500;
      if (status === 500) log('dashboard_request_failed', { error: errorText(error) }, 'warn');
      return sendJson(req, res, status, { message: errorText(error) }).catch(() => res.destroy());
    });
  };
  const bounds = { maxHeaderSize: headBytesMax, requestTimeout: arrivalMs };
  const server =
    tls === undefined
      ? createServer(bounds, handleRequest)
      : createTlsServer({ ...bounds, ...tls, minVersion: 'TLSv1.2' }, handleRequest);
  server.maxConnections = connectionsMax;
  server.once('close', () => relay.close());
  return server;
}

type Respond = (req: IncomingMessage, res: ServerResponse, path: string) => Promise<void>;

async function respond(
  { files, names, token }: DashboardOptions,
  api: Respond,
  req: IncomingMessage,
  res: ServerResponse,
): Promise<void> {
  if (!isKnownHost(req.headers.host, names))
    throw new HttpError(421, 'unknown host name: start the dashboard with --name NAME');
  const path = (req.url ?? '').split('?', 1)[0] ?? '';
  if (path.startsWith('/api/')) {
    if (!hasToken(req.headers, token))
      throw new HttpError(
        401,
        'the token is missing or wrong: open the address that the dashboard printed',
      );
    return api(req, res, path.slice('/api/'.length));
  }
  const file = files.get(path);
  if (file === undefined) throw new HttpError(404, 'page not found');
  if (req.method !== 'GET' && req.method !== 'HEAD') throw new HttpError(405, 'GET only');
  return send(req, res, 200, file.type, file.content);
}

function apiOf({ daemon, mayWrite, hasLogs }: DashboardOptions, relay: Relay): Respond {
  const reads = readRoutes(daemon, { hasLogs });
  const writes = writeRoutes(daemon, { mayWrite });
  const access: Access = { kind: 'access', mayWrite, hasLogs };
  let streams = 0;
  const stream = async (res: ServerResponse, run: () => Promise<void>): Promise<void> => {
    if (streams >= streamsMax) throw new HttpError(429, `${streamsMax} streams are open already`);
    streams += 1;
    res.once('close', () => (streams -= 1));
    await run();
  };
  return async (req, res, path) => {
    const query = new URL(req.url ?? '', 'http://dashboard').searchParams;
    // A path such as `services/abc/logs` becomes the route `services/ID/logs`.
    const [, noun = path, id = '', verb = ''] = /^(\w+)\/(\w{1,64})(\/\w+)?$/.exec(path) ?? [];
    const route = id === '' ? noun : `${noun}/ID${verb}`;
    if (req.method === 'POST') {
      const write = rowOf(writes, route);
      if (write === undefined) throw new HttpError(404, 'page not found');
      return sendJson(req, res, 200, await write(await readBody(req)));
    }
    if (req.method !== 'GET') throw new HttpError(405, 'GET and POST only');
    if (route === 'watch') return stream(res, async () => watch(relay, access, query, req, res));
    if (route === 'services/ID/logs' || route === 'tasks/ID/logs') {
      if (!hasLogs) throw new HttpError(403, 'the dashboard was started with --no-logs');
      return stream(res, () => sendLogs(daemon, { kind: noun, id, query }, req, res));
    }
    const read = rowOf(reads, route);
    if (read === undefined) throw new HttpError(404, 'page not found');
    return sendJson(req, res, 200, await read({ id, query }));
  };
}

/** Looks up a route. Inherited properties are ignored, because the path comes from the client. */
const rowOf = <T>(table: Readonly<Record<string, T>>, name: string): T | undefined =>
  Object.hasOwn(table, name) ? table[name] : undefined;

/** Streams the state and its changes until the page disconnects. */
function watch(
  relay: Relay,
  access: Access,
  query: URLSearchParams,
  req: IncomingMessage,
  res: ServerResponse,
): void {
  // A page that reconnects names the stream and the index that it last saw. Without `after`, the index is NaN, and it gets everything.
  const stream = query.get('stream') ?? '';
  const index = Number(query.get('after') ?? 'none');
  const lines = new LineStream(req, res);
  lines.write(`${JSON.stringify(access satisfies Line)}\n`);
  const close = relay.open(lines, Number.isSafeInteger(index) ? { stream, index } : undefined);
  res.once('close', close);
}
