import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { limits } from '../../domain/common/limits.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { detectPeerClose } from '../../sockets/peer-close.ts';
import { pipeStreams } from '../../sockets/pipe.ts';
import { listenUnix } from './listen.ts';

/** How long a connection waits for the daemon, and the pause between attempts, ms. */
const waitMs = { longest: 60_000, pause: 100 } as const;

/** Listens on a Unix socket that survives restarts of the daemon, and forwards its connections. Returns a function that closes it. */
export async function holdSocket(path: string, daemon: string): Promise<() => void> {
  const clients = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (client) => {
    clients.add(client);
    const gone = new AbortController();
    client.on('error', () => undefined);
    client.on('close', () => {
      clients.delete(client);
      gone.abort();
    });
    connectWhenBack(daemon, gone.signal).then(
      (toDaemon) => {
        // an early end also ends the other side
        pipeStreams(client, toDaemon, () => detectPeerClose(client));
        pipeStreams(toDaemon, client);
      },
      () => client.destroy(),
    );
  });
  server.maxConnections = limits.apiConnectionsMax;
  await listenUnix(server, path, {});
  return () => {
    server.close();
    for (const client of clients) client.destroy();
  };
}

async function connectWhenBack(path: string, scope: AbortSignal): Promise<Socket> {
  const end = systemClock.now() + waitMs.longest;
  for (;;)
    try {
      return await connected(path);
    } catch (error) {
      await pause(systemClock, waitMs.pause, scope);
      if (scope.aborted || systemClock.now() > end) throw error;
    }
}

async function connected(path: string): Promise<Socket> {
  const socket = connect({ path, allowHalfOpen: true });
  await once(socket, 'connect');
  return socket;
}
