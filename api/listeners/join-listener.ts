import { constants } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { SecureContextOptions } from 'node:tls';
import type { JoinHandler } from '../../actors/node/manager/ports.ts';
import { wireFault } from '../../bus/wire-fault.ts';
import { daemonFault, Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { jsonFrom } from '../../lib/parse-json.ts';
import type { Report } from '../../lib/report.ts';
import { boundConnections } from '../../sockets/connection-limit.ts';
import { routeJoinRequest } from './join-routes.ts';
import { readAtMost } from '../../domain/common/read-at-most.ts';

export interface JoinListenerOptions {
  readonly host: string;
  readonly port: number;
  /** Certificate and key of this manager, PEM; read at the start. */
  readonly tls: { readonly cert: string; readonly key: string; readonly ca: string };
  readonly handler: JoinHandler;
  readonly log: Report;
}

export interface JoinListener {
  readonly port: number;
  /** Replaces the certificate for new connections. */
  setCertificate(tls: JoinListenerOptions['tls']): void;
  /** Closes the listener and all connections. The nodes then try another manager. */
  close(): Promise<void>;
}

/** Timeouts for the TLS handshake, the request headers and the whole request, ms. */
const timeoutMs = { handshake: 10_000, head: 10_000, whole: 30_000 } as const;
/** How often Node checks connections for timeouts, ms. */
const timeoutCheckMs = 1_000;
/** A refusal may repeat what was sent, so it is truncated. */
const logTextMax = 300;

/**
 * Starts the HTTPS listener for joining nodes, on port 2377 (docs/internals/pki.md). Rejects with Docker's message if the port is taken.
 */
export async function listenForJoins(options: JoinListenerOptions): Promise<JoinListener> {
  const server = createServer(
    {
      ...joinContext(options.tls),
      // nodes without a certificate request one; `renew` checks those that have one
      requestCert: true,
      rejectUnauthorized: false,
      handshakeTimeout: timeoutMs.handshake,
      maxHeaderSize: 16 * 1024,
      headersTimeout: timeoutMs.head,
      requestTimeout: timeoutMs.whole,
      connectionsCheckingInterval: timeoutCheckMs,
      keepAliveTimeout: 1,
    },
    (req, res) => {
      respond(options, req, res).catch((error: unknown) =>
        options.log('join_not_answered', { error }, 'warn'),
      );
    },
  );
  const closeConnections = boundConnections(server, limits.joinConnectionsMax);
  server.on('tlsClientError', (error, socket) =>
    options.log(
      'join_handshake_failed',
      { peer: socket.remoteAddress, error: error.message },
      'warn',
    ),
  );
  const { port, host } = options;
  try {
    await once(server.listen({ port, host, backlog: limits.listenBacklog }), 'listening');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = code === 'EADDRINUSE' ? 'address already in use' : message;
    throw daemonFault('Unknown', `listen tcp ${host}:${port}: bind: ${why}`);
  }
  return {
    port: (server.address() as AddressInfo).port,
    setCertificate: (tls) => server.setSecureContext(joinContext(tls)),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        closeConnections();
      }),
  };
}

/** Returns the TLS options for the server's first or renewed certificate. Session tickets are off, because a node joins only once. */
const joinContext = (tls: JoinListenerOptions['tls']): SecureContextOptions => ({
  ...tls,
  minVersion: 'TLSv1.2',
  secureOptions: constants.SSL_OP_NO_TICKET,
});

async function respond(
  { handler, log }: JoinListenerOptions,
  req: IncomingMessage,
  res: ServerResponse,
): Promise<void> {
  try {
    const reply = await routeJoinRequest(handler, req, () => bodyOf(req));
    if (reply !== undefined) return send(res, 200, reply);
    send(res, 404, { error: wireFault(new Fault('NotFound', 'page not found')) });
  } catch (error) {
    const fault =
      error instanceof Fault ? error : new Fault('Internal', 'the manager failed; see its log');
    const text = error instanceof Error ? error.message : '';
    const fields = { peer: req.socket.remoteAddress ?? '', error: text.slice(0, logTextMax) };
    // a deferred node tries again
    if (fault.code === 'Unavailable') log('join_put_off', fields);
    else log('join_refused', fields, 'warn');
    send(res, fault.code === 'Internal' ? 500 : 400, { error: wireFault(fault) });
  }
}

function send(res: ServerResponse, status: number, body: object): void {
  if (res.headersSent || res.destroyed) return;
  const bytes = body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body));
  res.writeHead(status, {
    'content-type': body instanceof Uint8Array ? 'application/octet-stream' : 'application/json',
    'content-length': bytes.length,
    connection: 'close',
  });
  res.end(bytes);
}

async function bodyOf(req: IncomingMessage): Promise<unknown> {
  const { joinBodyBytesMax } = limits;
  const tooLarge = new Fault('InvalidArgument', 'request too large');
  if (Number(req.headers['content-length'] ?? 0) > joinBodyBytesMax) throw tooLarge;
  const body = jsonFrom(await readAtMost(req, joinBodyBytesMax, tooLarge));
  if (body === undefined) throw new Fault('InvalidArgument', 'the request is not JSON');
  return body;
}
