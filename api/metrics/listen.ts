import { once } from 'node:events';
import { createServer, get, type IncomingMessage, type ServerResponse } from 'node:http';
import { limits } from '../../domain/common/limits.ts';
import { pipeStreams } from '../../sockets/pipe.ts';

/** Timeout for a scrape, ms. */
const scrapeTimeoutMs = 15_000;
const connectionsMax = 32;

/**
 * Serves only `GET /metrics` over TCP, without certificates, like dockerd's `metrics-addr`, so that scrapers need no access to the API.
 * Rejects if the port is taken.
 * @param socketPath where the API listens
 * @returns closes the listener
 */
export async function listenMetrics(
  { host, port }: { readonly host: string; readonly port: number },
  socketPath: string,
): Promise<() => void> {
  const respond = (req: IncomingMessage, res: ServerResponse): void => {
    if (req.method !== 'GET' || req.url !== '/metrics') {
      res
        .writeHead(404, { 'Content-Type': 'text/plain' })
        .end('only GET /metrics is served here\n');
      return;
    }
    const fail = (): void => {
      if (!res.headersSent) res.writeHead(503);
      res.end();
    };
    const headers = { accept: req.headers.accept ?? '' };
    const request = get(
      { socketPath, path: '/metrics', headers, timeout: scrapeTimeoutMs },
      (from) => {
        res.writeHead(from.statusCode ?? 502, { 'Content-Type': from.headers['content-type'] });
        pipeStreams(from, res);
      },
    );
    request.on('timeout', () => request.destroy(new Error('no answer')));
    request.on('error', fail);
  };
  const server = createServer(
    { maxHeaderSize: limits.requestHeaderBytesMax, requestTimeout: scrapeTimeoutMs },
    respond,
  );
  server.maxConnections = connectionsMax;
  server.listen(port, host);
  await once(server, 'listening');
  return () => {
    server.close();
    server.closeAllConnections();
  };
}
