/**
 * Opens TCP connections to a local task (`connectToTask`), or from inside a task's network namespace (`connectFrom`, `dialerIn`).
 * The latter need a child process in that namespace, the *dialer*.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { errorText } from '../domain/common/errors.ts';
import { type Sandbox, taskPlace, taskSandbox } from '../engine/engine-facts.ts';
import { failureOf, startProcess } from '../lib/process.ts';
import { firstToEnd } from '../lib/scopes.ts';
import { taskNameservers } from './task-nameservers.ts';

export interface HostPort {
  readonly host: string;
  readonly port: number;
  readonly localPort?: number;
}

/** Connects to a port of a task of this machine. */
export async function connectToTask(
  engineSocket: string,
  taskId: string,
  port: number,
  signal: AbortSignal,
): Promise<Socket> {
  const place = await taskPlace(engineSocket, taskId).catch(() => undefined);
  // a task on the network of its node has no address
  if (place === undefined)
    return connectFrom(engineSocket, taskId, { host: 'localhost', port }, signal);
  const socket = connect({ ...place, port, signal });
  await once(socket, 'connect');
  return socket;
}

/** Opens a TCP connection. Rejects with `ETIMEDOUT` after `timeoutMs`, where 0 means no limit. */
export type Dial = (to: HostPort, timeoutMs: number) => Promise<Socket>;

/**
 * The dialer: a child process that runs in a task's network namespace, because Node.js cannot enter a namespace itself. The dialer opens
 * connections and passes the sockets to its parent. It resolves names with the task's name servers, which are its arguments.
 */
const dialer = `
const resolver = new (require('node:dns').Resolver)({ timeout: 2000, tries: 2 });
if (process.argv.length > 1) resolver.setServers(process.argv.slice(1));
const lookup = (name, { all }, done) =>
  resolver.resolve4(name, (error, found = []) => {
    if (error) done(new Error('no address of ' + name + ' is known'));
    else if (all) done(null, found.map((address) => ({ address, family: 4 })));
    else done(null, found[0], 4);
  });
process.on('disconnect', () => process.exit());
process.on('message', ({ id, ...to }) => {
  const socket = require('node:net').connect({ ...to, lookup }).pause();
  socket.on('timeout', () => socket.destroy(new Error('connect ETIMEDOUT')));
  socket.on('error', ({ message, code }) => process.send({ id, error: { message, code } }));
  socket.on('connect', () => process.send({ id }, socket.setTimeout(0)));
});
`;

type DialFailure = Pick<NodeJS.ErrnoException, 'message' | 'code'>;

/** The dialer's response to the request with this ID. On success, the socket is passed beside it. */
interface DialResponse {
  readonly id: number;
  readonly error?: DialFailure;
}

interface DialerOptions {
  readonly nameservers?: readonly string[];
  readonly keepsOpen?: boolean;
}

/** The dialer process itself failed, so nothing is known about the target address. */
export class DialerError extends Error {}

/**
 * Starts a dialer process in a network namespace, and returns a function that connects through it. The process runs until `scope`
 * aborts. When the process exits, the sockets that it has opened are closed too, unless `keepsOpen` is set.
 */
export function dialerIn(
  namespace: string,
  scope: AbortSignal,
  { nameservers = [], keepsOpen = false }: DialerOptions = {},
): Dial {
  const command = ['nsenter', `--net=${namespace}`, '--', process.execPath, '--eval', dialer, '--'];
  const stdio = ['ignore', 'ignore', 'pipe', 'ipc'] as const;
  const child = startProcess([...command, ...nameservers], { scope, stdio: [...stdio] });
  // The child exits with this process, and must not keep it alive.
  for (const handle of [child, child.channel, child.stderr as Socket]) handle?.unref();
  // This promise never resolves. It rejects when the child exits, which fails all pending requests.
  const exited = child.ended
    .then(failureOf, errorText)
    .then((why) => Promise.reject(new DialerError(why)));
  // A request's ID is the index of its callback.
  const callbacks: ((socket: Socket | undefined, error?: DialFailure) => void)[] = [];
  const sockets: Socket[] = [];
  child.on('message', ({ id, error }: DialResponse, socket?: Socket) => {
    // The 'error' event can be ignored, because reads and writes receive the error.
    if (socket) sockets.push(socket.on('error', () => undefined));
    callbacks[id]?.(socket, error);
  });
  exited.catch(() => {
    if (!keepsOpen) for (const socket of sockets) socket.destroy();
  });
  return (to, timeout) =>
    new Promise((resolve, reject) => {
      // A send error is ignored, because the child's exit reports the cause.
      child.send({ ...to, timeout, id: callbacks.length }, () => undefined);
      callbacks.push((socket, error) =>
        socket ? resolve(socket) : reject(Object.assign(new Error(error?.message), error)),
      );
      exited.catch(reject);
    });
}

/** Returns the sandbox of a task's container, which has the path of its network namespace. Throws `DialerError` if there is none. */
export async function sandboxOf(engineSocket: string, taskId: string): Promise<Sandbox> {
  const sandbox = await taskSandbox(engineSocket, taskId).catch((error: unknown) => {
    throw new DialerError(errorText(error));
  });
  if (sandbox === undefined) throw new DialerError(`task ${taskId} has no container here`);
  return sandbox;
}

/** Connects to an address from the network of a task of this machine. */
export async function connectFrom(
  engineSocket: string,
  taskId: string,
  { host, port }: HostPort,
  signal: AbortSignal,
): Promise<Socket> {
  const sandbox = await sandboxOf(engineSocket, taskId);
  const nameservers = await taskNameservers(sandbox.resolvConf);
  const end = new AbortController();
  const dial = dialerIn(sandbox.namespace, firstToEnd([signal, end.signal]), {
    nameservers,
    keepsOpen: true,
  });
  try {
    const socket = await dial({ host: host === 'localhost' ? '127.0.0.1' : host, port }, 0);
    return addAbortSignal(signal, socket);
  } finally {
    // Stop the dialer process: the connection may stay open for long, and does not need it.
    end.abort();
  }
}
