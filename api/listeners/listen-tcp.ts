import { createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, TLSSocket } from 'node:tls';
import { limits } from '../../domain/common/limits.ts';
import { printableLine } from '../../domain/common/printable.ts';
import type { Report } from '../../lib/report.ts';
import { boundConnections } from '../../sockets/connection-limit.ts';
import { forward } from './relay.ts';

/** The TLS files of the TCP listener, PEM-encoded. */
export interface ServerTls {
  /** Clients need a certificate that this root has issued. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface TcpListenerOptions {
  readonly host: string;
  readonly port: number;
  /** If it is undefined, every client is admitted. */
  readonly tls: ServerTls | undefined;
  /** The Unix socket of the API's relay. */
  readonly socketPath: string;
  readonly log: Report;
}

/** Limit for a TLS handshake, ms. */
const handshakeMs = 10_000;

/**
 * Serves the API over TCP. Each connection is forwarded to the API's Unix socket, so the same rules and limits apply. Rejects if the port
 * is taken.
 * @returns closes the listener and all connections
 */
export async function listenTcp(options: TcpListenerOptions): Promise<() => void> {
  const { host, port, tls, socketPath, log } = options;
  const forwardClient = (client: Socket): void => forward(client, senderOf(client), socketPath);
  const common = { allowHalfOpen: true, noDelay: true };
  const server: Server =
    tls === undefined
      ? createServer(common, forwardClient)
      : createTlsServer(
          {
            ...common,
            ...tls,
            requestCert: true,
            rejectUnauthorized: true,
            minVersion: 'TLSv1.2',
            handshakeTimeout: handshakeMs,
          },
          forwardClient,
        );
  server.on('tlsClientError', (error: Error, { remoteAddress }: Socket) =>
    log('api_handshake_failed', { peer: remoteAddress, error: error.message }, 'warn'),
  );
  const closeConnections = boundConnections(server, limits.apiConnectionsMax, (onEstablished) =>
    server.on(tls === undefined ? 'connection' : 'secureConnection', onEstablished),
  );
  await new Promise<void>((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) =>
      reject(new Error(`cannot listen on tcp://${host}:${port}: ${error.code ?? error.message}`)),
    );
    server.listen({ host, port, backlog: limits.listenBacklog }, resolve);
  });
  return () => {
    server.close();
    closeConnections();
  };
}

/** Identifies a client as `certificate FINGERPRINT NAME`, with the certificate's SHA-256 and common name, or as `tcp ADDRESS`. */
function senderOf(client: Socket): string {
  const certificate = client instanceof TLSSocket ? client.getPeerX509Certificate() : undefined;
  if (certificate === undefined) return `tcp ${client.remoteAddress}`;
  const [, name = ''] = /^CN=(.*)$/m.exec(certificate.subject) ?? [];
  const fingerprint = certificate.fingerprint256.replaceAll(':', '').toLowerCase();
  return `certificate ${fingerprint} ${printableLine(name).slice(0, limits.nameLengthMax)}`.trim();
}
