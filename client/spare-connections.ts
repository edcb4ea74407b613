import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import type { DaemonHost } from './host.ts';
import { isForwarded } from './tunnel.ts';

const sparesMax = 2;
/** How long an unused connection stays open, ms. It is shorter than the time that the daemon waits for a first request. */
const spareMs = 20_000;

/**
 * Runs work with a tunnel whose connections are opened in advance. Opening one costs a round trip, and a build opens about ten, one after
 * the other.
 */
export async function withSpareConnections<T>(
  host: DaemonHost,
  work: (host: DaemonHost) => Promise<T>,
): Promise<T> {
  if (!isForwarded(host)) return work(host);
  const open = (): Socket => {
    const socket = connect({ path: host.tunnel, allowHalfOpen: true });
    return socket.on('error', () => undefined).setTimeout(spareMs, () => socket.destroy());
  };
  const spares = Array.from({ length: sparesMax }, open);
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const spare = spares.shift();
    const upstream = (spare?.readable ? spare : open()).setTimeout(0);
    spares.push(open());
    client.on('error', () => upstream.destroy()).pipe(upstream);
    upstream.on('error', () => client.destroy()).pipe(client);
  });
  const tunnel = `${host.tunnel}.spare`;
  await once(server.listen(tunnel), 'listening');
  try {
    return await work({ ...host, tunnel });
  } finally {
    server.close();
    for (const spare of spares) spare.destroy();
  }
}
