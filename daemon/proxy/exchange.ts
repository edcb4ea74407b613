/** Single requests on connections that are open already. */
import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { connect as connectTls, type TLSSocket } from 'node:tls';

export const http2Preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0';

/** Applications rely on what Traefik adds to each request. @param from the proxy's address */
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

/** Servers refuse a request without a Host header before the application sees it. */
export const malformed = (host: string, from?: string): string =>
  requestText('OPTIONS *', proxyHeaders(host, from));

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
