import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { chmod, chown, lstat, readFile, unlink } from 'node:fs/promises';
import { connect, type Server } from 'node:net';
import { dirname } from 'node:path';
import { limits } from '../../domain/common/limits.ts';

export interface SocketOptions {
  /** Permissions of the socket file; 0660 by default. */
  readonly mode?: number;
  /** Group of the socket file, where the machine has it; `docker` by default. */
  readonly group?: string;
  /** The file descriptor of a socket that is already bound and has the right mode and group. */
  readonly fd?: number;
}

/** Returns the path of a `unix:///…` address or a plain absolute path. Throws for anything else. */
export function socketPathOf(address: string): string {
  const path = address.replace(/^unix:\/\//, '');
  if (path.startsWith('/')) return path;
  throw new Error(`cannot listen on "${address}": only unix:///path addresses are supported`);
}

/** Listens on a Unix socket, replacing the socket file of a dead daemon. Only the owner can connect until mode and group are set. */
export async function listenUnix(
  server: Server,
  path: string,
  options: SocketOptions,
): Promise<void> {
  const { fd } = options;
  if (fd === undefined) await removeStale(path);
  const where = fd === undefined ? { path } : { fd };
  // `listen` creates the file during the call
  const mask = process.umask(0o177);
  const listening = once(server.listen({ ...where, backlog: limits.listenBacklog }), 'listening');
  process.umask(mask);
  await listening.catch((error: NodeJS.ErrnoException) => {
    throw cannotListen(path, error);
  });
  if (fd !== undefined) return;
  const group = await groupId(options.group ?? 'docker');
  if (group !== undefined) await chown(path, -1, group);
  await chmod(path, options.mode ?? 0o660);
}

/** Returns the error for a failed listen. It checks the socket's directory, because Node reports a missing one as EACCES. */
const cannotListen = (path: string, { code, message }: NodeJS.ErrnoException): Error =>
  new Error(
    existsSync(dirname(path))
      ? `cannot listen on ${path}: ${code === 'EACCES' ? 'permission denied' : (code ?? message)}`
      : `cannot listen on ${path}: its directory does not exist`,
  );

async function removeStale(path: string): Promise<void> {
  // a file that cannot be read is left alone; if it is in the way, listening fails and says why
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined) return;
  if (found.isDirectory())
    throw new Error(
      `cannot listen on ${path}: it is a directory, which Docker creates when a container mounts a missing socket. Stop such containers, run "rmdir ${path}", and try again`,
    );
  if (!found.isSocket()) throw new Error(`cannot listen on ${path}: it exists and is not a socket`);
  if (await hasListener(path))
    throw new Error(`cannot listen on ${path}: another daemon is listening there`);
  await unlink(path);
}

function hasListener(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path });
    socket.on('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', (error: NodeJS.ErrnoException) =>
      resolve(error.code !== 'ECONNREFUSED' && error.code !== 'ENOENT'),
    );
  });
}

async function groupId(name: string): Promise<number | undefined> {
  // without the file, and without a line in it, there is no such group
  const groups = await readFile('/etc/group', 'utf8').catch(() => '');
  for (const line of groups.split('\n')) {
    const [found, , id] = line.split(':');
    if (found === name && id !== undefined) return Number(id);
  }
  return undefined;
}
