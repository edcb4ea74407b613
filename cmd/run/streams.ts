/** Connects this process's standard streams to a container, through the routes of the Docker API that `docker attach` uses. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { buffer, json } from 'node:stream/consumers';
import { type DaemonRequest, messageIn, openRequest } from '../../client/daemon-request.ts';
import type { DaemonHost } from '../../client/host.ts';
import { frameHeaderBytes } from '../../domain/monitoring/logs/frames.ts';

export interface StreamOptions {
  readonly stdin: boolean;
  readonly tty: boolean;
}

export interface Attachment {
  /** Resolves with the container's exit code. Rejects if the connection is cut, so that incomplete output is never a success. */
  readonly exit: Promise<number>;
  /** Resolves once all output of the container is written. */
  readonly output: Promise<void>;
}

/** The engine always has keys that detach a terminal. Nobody types these, unlike the Ctrl+P of the default. */
const detachKeys = 'ctrl-^,ctrl-],ctrl-^,ctrl-]';

/** Attaches to a container that has not started yet, so that no output and no exit is missed. */
export async function attach(
  host: DaemonHost,
  container: string,
  { stdin, tty }: StreamOptions,
): Promise<Attachment> {
  const query = new URLSearchParams({ stream: '1', stdout: '1', stderr: '1', detachKeys });
  if (stdin) query.set('stdin', '1');
  const headers = { connection: 'Upgrade', upgrade: 'tcp' };
  const path = `/containers/${container}`;
  const { socket } = await post(host, { path: `${path}/attach?${query.toString()}`, headers }, 101);
  // Reading the output reports the socket's errors.
  socket.on('error', () => undefined);
  const waiting = await post(host, { path: `${path}/wait?condition=next-exit` }, 200);
  if (stdin && tty) process.stdin.setRawMode(true);
  if (stdin) process.stdin.pipe(socket);
  return { exit: exitCodeIn(waiting), output: copyOutput(socket, tty) };
}

async function post(
  host: DaemonHost,
  request: Omit<DaemonRequest, 'method'>,
  status: number,
): Promise<IncomingMessage> {
  const response = await openRequest(host, { method: 'POST', ...request });
  if (response.statusCode !== status) throw new Error(messageIn(await buffer(response)));
  return response;
}

function connectionLost(cause: unknown): never {
  throw new Error(
    'the connection to the container was lost. Its input or output may be incomplete: check the effects of the command before you run it again',
    { cause },
  );
}

async function exitCodeIn(response: IncomingMessage): Promise<number> {
  const { StatusCode } = (await json(response).catch(connectionLost)) as { StatusCode: number };
  return StatusCode;
}

function copyOutput(socket: Socket, tty: boolean): Promise<void> {
  const { stdout, stderr } = process;
  const copy = async (): Promise<void> => {
    if (!tty) return demultiplex(socket, stdout, stderr);
    for await (const bytes of socket) await write(stdout, bytes as Buffer);
  };
  return copy().catch(connectionLost);
}

/** Splits Docker's multiplexed stream. A frame's header has its type (1 for stdout) and, from byte 4, its size. */
export async function demultiplex(
  source: AsyncIterable<Buffer>,
  stdout: Writable,
  stderr: Writable,
): Promise<void> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const bytes of source) {
    rest = Buffer.concat([rest, bytes]);
    while (rest.length >= frameHeaderBytes) {
      const end = frameHeaderBytes + rest.readUInt32BE(4);
      if (end > rest.length) break;
      await write(rest[0] === 1 ? stdout : stderr, rest.subarray(frameHeaderBytes, end));
      rest = rest.subarray(end);
    }
  }
  if (rest.length > 0) throw new Error('the stream ends inside a frame');
}

async function write(stream: Writable, bytes: Buffer): Promise<void> {
  if (!stream.write(bytes)) await once(stream, 'drain');
}
