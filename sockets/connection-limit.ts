import type { IncomingMessage } from 'node:http';
import type { Server, Socket } from 'node:net';
import { connectionToClose } from '../domain/common/fair-share.ts';

/**
 * Limits the connections of a server to `max`. When one more arrives, an idle one is closed: the oldest one of the address that has the
 * most connections without a complete request. So a client that holds connections open, or sends slowly, does not block others. When all
 * connections have requests, the new one is closed.
 * @param watchRequests receives a function to call for each connection whose request is complete
 * @returns a function that closes every connection. Node's own function leaves out those whose TLS handshake is not complete.
 */
export function boundConnections(
  server: Server,
  max: number,
  watchRequests: (onComplete: (socket: Socket) => void) => void = (onComplete) =>
    watchHttpRequests(server, onComplete),
): () => void {
  /**
   * The connections without a complete request, oldest first. The key is the peer's address and port, because TLS and HTTP use other
   * socket objects for the same connection.
   */
  const waiting = new Map<string, Waiting>();
  const open = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    const key = peerOf(socket);
    open.add(socket);
    const newcomer = { address: socket.remoteAddress ?? '', key, socket };
    waiting.set(key, newcomer);
    socket.once('close', () => {
      open.delete(socket);
      if (waiting.get(key)?.socket === socket) waiting.delete(key);
    });
    if (open.size <= max) return;
    const toClose = connectionToClose(waiting.values()) ?? newcomer;
    waiting.delete(toClose.key);
    toClose.socket.destroy();
  });
  watchRequests((socket) => waiting.delete(peerOf(socket)));
  return () => {
    for (const socket of open) socket.destroy();
  };
}

/** Calls `onComplete` whenever an HTTP server has received a request with its body. */
function watchHttpRequests(server: Server, onComplete: (socket: Socket) => void): void {
  // Node accepts upgrades as soon as there is any 'upgrade' listener, so one is added only if the server already has one.
  if (server.listenerCount('upgrade') > 0)
    server.prependListener('upgrade', (req: IncomingMessage) => onComplete(req.socket));
  server.prependListener('request', (req: IncomingMessage) => {
    if (req.method === 'GET') onComplete(req.socket);
    else req.once('end', () => onComplete(req.socket));
  });
}

interface Waiting {
  readonly address: string;
  readonly key: string;
  readonly socket: Socket;
}

const peerOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
