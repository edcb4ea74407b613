import type { Server as HttpServer } from 'node:http';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { limits } from '../../domain/common/limits.ts';
import { pipeStreams } from '../../sockets/pipe.ts';

/** Passes TCP connections to the API server through a private Unix socket. Each begins with one line that identifies the remote client. */

/** Longest first line of a forwarded connection, bytes. */
const lineMax = 1_024;
/** Timeout for the first line, ms. The same process sends it. */
const lineMs = 10_000;

/** The senders of forwarded connections. */
const senders = new WeakMap<Socket, string>();

/** Returns who opened this connection over TCP, or undefined for a client of a Unix socket. */
export const remoteSenderOf = (socket: Socket): string | undefined => senders.get(socket);

/** Hands connections of `forward` to the API's server. The first line names the sender, so the socket must be private. */
export function createRelay(front: HttpServer, connectionsMax: number): Server {
  const relay = createServer({ allowHalfOpen: true, highWaterMark: limits.streamBufferBytes });
  relay.maxConnections = connectionsMax;
  return relay.on('connection', (socket) =>
    readSender(socket, () => front.emit('connection', socket)),
  );
}

function readSender(socket: Socket, accept: () => void): void {
  let line = Buffer.alloc(0);
  const drop = (): void => {
    socket.destroy();
  };
  const read = (chunk: Buffer): void => {
    line = Buffer.concat([line, chunk]);
    if (line.length > lineMax) drop();
    if (line.at(-1) !== newline || socket.destroyed) return;
    socket.pause().off('data', read).off('error', drop).setTimeout(0).off('timeout', drop);
    senders.set(socket, line.subarray(0, -1).toString());
    // The sender waits for this acknowledgement, so that its requests do not arrive together with the first line.
    socket.write('\n');
    accept();
    socket.resume();
  };
  socket.on('data', read).on('error', drop).setTimeout(lineMs, drop);
}

const newline = 0x0a;

/** Forwards a connection to the relay behind `socketPath`. */
export function forward(client: Socket, sender: string, socketPath: string): void {
  const toApi = connect({ path: socketPath, allowHalfOpen: true });
  const hangUp = (): void => {
    client.destroy();
  };
  // the pipelines handle later errors
  client.on('error', () => toApi.destroy());
  toApi.on('error', hangUp).once('close', hangUp);
  toApi.once('data', () => {
    toApi.off('close', hangUp);
    // an early end also ends the other side
    pipeStreams(client, toApi);
    pipeStreams(toApi, client);
  });
  toApi.write(`${sender}\n`);
}
