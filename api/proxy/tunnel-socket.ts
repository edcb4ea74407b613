import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { ByteStream } from '../../actors/byte-stream.ts';
import { limits } from '../../domain/common/limits.ts';
import { EngineClient } from '../../engine/engine-client.ts';

/** How long to wait for the connection, ms. */
const connectTimeoutMs = 10_000;

/** The engine of another node, for one connection. */
export class RemoteEngine extends EngineClient {
  /** Whether all of the engine's output has arrived. On a Unix socket, a lost tunnel looks like the regular end. */
  readonly isOutputComplete: () => boolean;

  constructor(path: string, nodeName: string, isOutputComplete: () => boolean) {
    super(path, `The connection to the Docker Engine of node ${nodeName} was lost.`);
    this.isOutputComplete = isOutputComplete;
  }
}

/**
 * Creates a Unix socket for one connection, which continues through a tunnel: so an engine of another node is reached like the local one.
 * @param dir a private folder of the daemon
 */
export async function engineThroughTunnel(
  dir: string,
  tunnel: ByteStream,
  nodeName: string,
): Promise<RemoteEngine> {
  const path = join(dir, `${randomUUID()}.sock`);
  const options = { allowHalfOpen: true, highWaterMark: limits.streamBufferBytes };
  let connection: Socket | undefined;
  const server = createServer(options, (client) => {
    server.close();
    connection = client;
    joinTo(client, tunnel);
  });
  const giveUp = (): void => {
    server.close();
    tunnel.close();
  };
  const unused = setTimeout(giveUp, connectTimeoutMs).unref();
  server.once('connection', () => clearTimeout(unused)).listen(path);
  await once(server, 'listening');
  return new RemoteEngine(path, nodeName, () => connection?.writableFinished === true);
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
