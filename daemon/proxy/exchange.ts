/** Single requests on connections that are open already. */
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { connect as connectTls, type TLSSocket } from 'node:tls';

/** Servers refuse a request without a Host header before the application sees it. */
export const malformed = 'OPTIONS * HTTP/1.1\r\n\r\n';
export const http2Preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';

export const headRequest = (host: string, path: string): string =>
  `HEAD ${path} HTTP/1.1\r\nHost: ${host}\r\nUser-Agent: natswarm\r\nConnection: close\r\n\r\n`;

/** The first bytes of the response: '' if the peer closes the connection, undefined if it is silent until the scope ends. */
export function responseTo(
  socket: Duplex,
  request: string,
  scope: AbortSignal,
): Promise<string | undefined> {
  return new Promise<string | undefined>((resolve) => {
    scope.addEventListener('abort', () => resolve(undefined));
    socket.on('data', (data: Buffer) => resolve(data.toString('latin1')));
    socket.on('close', () => resolve('')).write(request, 'latin1');
  }).finally(() => socket.destroy());
}

/** The caller compares the certificate itself. */
export async function handshake(
  plain: Duplex,
  servername: string,
  signal: AbortSignal,
  ALPNProtocols: string[] = [],
): Promise<TLSSocket> {
  const socket = connectTls({
    socket: plain,
    servername,
    ALPNProtocols,
    rejectUnauthorized: false,
  });
  await once(
    socket.on('error', () => undefined),
    'secureConnect',
    { signal },
  );
  return socket;
}
