/** Helpers for the proxy's probes, which send single raw HTTP requests on connections that are already open. */
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { connect as connectTls, type TLSSocket } from 'node:tls';

/** The bytes that open an HTTP/2 connection: the client preface and an empty SETTINGS frame. */
export const http2Preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';

/** Returns the headers that Traefik adds to each request, which applications rely on. `from` is the proxy's address. */
export const proxyHeaders = (host: string, from = ''): Readonly<Record<string, string>> => ({
  'User-Agent': 'natswarm',
  Accept: '*/*',
  'Accept-Encoding': 'gzip',
  'X-Forwarded-For': from,
  'X-Forwarded-Host': host,
  'X-Forwarded-Port': '443',
  'X-Forwarded-Proto': 'https',
  'X-Forwarded-Server': 'natswarm-proxy',
  'X-Real-Ip': from,
});

export const requestText = (start: string, headers: object): string =>
  [`${start} HTTP/1.1`, ...Object.entries(headers).map((one) => one.join(': ')), '\r\n'].join(
    '\r\n',
  );

/** Returns a request without a Host header, which servers reject before the application sees it. */
export const malformedRequest = (host: string, from?: string): string =>
  requestText('OPTIONS *', proxyHeaders(host, from));

/** The first bytes of a response, or why there are none: the peer closed the connection, or was silent until the scope aborted. */
export type RawResponse = 'closed' | 'silent' | { readonly head: string };

/** Reports whether the peer responded, and its response begins with `prefix`. */
export const beginsWith = (response: RawResponse, prefix: string): boolean =>
  typeof response === 'object' && response.head.startsWith(prefix);

/** Sends a request, waits for the first bytes of the response, and closes the connection. */
export function responseTo(
  socket: Duplex,
  request: string,
  scope: AbortSignal,
): Promise<RawResponse> {
  return new Promise<RawResponse>((resolve) => {
    scope.addEventListener('abort', () => resolve('silent'));
    socket.on('data', (data: Buffer) => resolve({ head: data.toString('latin1') }));
    socket.on('close', () => resolve('closed')).write(request, 'latin1');
  }).finally(() => socket.destroy());
}

/** Starts TLS on a connection without verifying the certificate. A caller that cares compares it itself. */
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
