// The applications' visitors, one for each protocol.

import { type EventEmitter, once } from 'node:events';
import { connect } from 'node:http2';
import { Agent, type RequestOptions } from 'node:https';
import { createRequire } from 'node:module';
import { buffer } from 'node:stream/consumers';
import { until } from '../engine.ts';
import { visit } from '../https.ts';
import { tools } from '../real-apps.ts';

/** Resolves with the application's version. Any other result is a failed request. */
export type Client = (target: RequestOptions) => Promise<string>;

/** Longer than the proxy holds a request during an update. */
const timeoutMs = 100_000;
const load = createRequire(`${tools}/node-servers/package.json`);

/** Sends POST, which no proxy repeats. */
export const httpClient: Client = async (target) =>
  (await visit(target, timeoutMs)).replace(/^200 /, '');

export const webSocketClient: Client = async ({ host, servername, headers, ca }) => {
  const WebSocket = load('ws') as new (
    url: string,
    options: object,
  ) => EventEmitter & { close(): void };
  const socket = new WebSocket(`wss://${host}/`, { servername, headers, ca });
  try {
    const [message] = await once(socket, 'message', { signal: AbortSignal.timeout(timeoutMs) });
    return String(message);
  } finally {
    socket.on('error', () => {}).close();
  }
};

export const grpcClient: Client = async ({ host, servername, ca }) => {
  const prefixBytes = 5;
  // The call fails with its session's error.
  const session = connect(`https://${host}`, { servername, ca }).on('error', () => {});
  try {
    const call = session.request(
      {
        ':method': 'POST',
        ':authority': servername,
        ':path': '/App/Version',
        'content-type': 'application/grpc',
        te: 'trailers',
      },
      { signal: AbortSignal.timeout(timeoutMs) },
    );
    let status: unknown;
    call.on('trailers', (trailers) => (status = trailers['grpc-status']));
    const body = await buffer(call.end(Buffer.alloc(prefixBytes)));
    return status === '0'
      ? String(body.subarray(prefixBytes))
      : `gRPC status ${String(status)}: ${String(body)}`;
  } finally {
    session.destroy();
  }
};

/** Visitors that stay connected, and reconnect by themselves. */
export interface Sessions {
  untilConnectedTo(version: string): Promise<void>;
  close(): void;
}

/** A poll lasts until the server's next ping, 25 s later. The clients start 5 s apart, so one poll always has 20 s left. */
export function longPolls({ host, servername, ca }: RequestOptions): Sessions {
  const { io } = load('socket.io-client') as {
    io: (url: string, options: object) => EventEmitter & { connect(): void; close(): void };
  };
  const options = {
    transports: ['polling'],
    agent: new Agent({ host: host as string, ca }),
    forceNew: true,
    autoConnect: false,
  };
  const versions = Array<string>(5).fill('');
  const clients = versions.map((_, index) => {
    const socket = io(`https://${servername}`, options);
    socket.on('version', (version: string) => (versions[index] = version));
    return { socket, timer: setTimeout(() => socket.connect(), index * 5_000) };
  });
  return {
    untilConnectedTo: (version) =>
      until(
        () => versions.every((one) => one === version),
        10_000,
        `sessions with version ${version}`,
      ),
    close(): void {
      for (const { socket, timer } of clients) {
        clearTimeout(timer);
        socket.close();
      }
    },
  };
}
