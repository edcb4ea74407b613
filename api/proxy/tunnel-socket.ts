import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { ByteStream } from '../../actors/byte-stream.ts';
import { limits } from '../../domain/limits.ts';

/** How long to wait for the connection, ms. */
const patienceMs = 10_000;

/**
 * Creates a Unix socket for one connection, which continues through a tunnel: so an engine of another node is reached like the local one.
 * Returns its path.
 * @param dir a private folder of the daemon
 */
export async function tunnelSocket(dir: string, tunnel: ByteStream): Promise<string> {
  const path = join(dir, `${randomUUID()}.sock`);
  const options = { allowHalfOpen: true, highWaterMark: limits.streamBufferBytes };
  const server = createServer(options, (client) => {
    server.close();
    joinTo(client, tunnel);
  });
  const giveUp = (): void => {
    server.close();
    tunnel.close();
  };
  const unused = setTimeout(giveUp, patienceMs).unref();
  server.once('connection', () => clearTimeout(unused)).listen(path);
  await once(server, 'listening');
  return path;
}

/** Forwards both ways until both have ended. A failure ends both. */
export function joinTo(client: Socket, tunnel: ByteStream): void {
  client.on('error', () => client.destroy()).on('close', () => tunnel.close());
  Promise.all([sendAll(client, tunnel), pipeline(tunnel.incoming, client)]).catch(() =>
    client.destroy(),
  );
}

export async function sendAll(from: Readable, tunnel: ByteStream): Promise<void> {
  const incoming = from.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
  for await (const data of incoming) await tunnel.write(data);
  await tunnel.end();
}
