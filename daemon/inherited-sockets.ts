import { readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isDockerSocket, movedSocket } from '../domain/spec/docker-socket.ts';
import type { HeldSockets } from '../netplane/dns/responder.ts';
import { isTcp } from './api-url.ts';
import type { Config } from './config.ts';

/** A Unix socket that the service manager holds for the daemon: it survives restarts, and connections wait in it. */
export interface InheritedSocket {
  readonly fd: number;
  readonly path: string;
}

/** A Unix socket that serves the API. */
export type ApiSocket = Partial<InheritedSocket> & Pick<InheritedSocket, 'path'>;

export interface InheritedSockets {
  readonly api: readonly InheritedSocket[];
  readonly dns?: HeldSockets;
}

const firstFd = 3;
const dnsUnit = 'natswarm-dns.socket';
const variables = ['LISTEN_PID', 'LISTEN_FDS', 'LISTEN_FDNAMES'] as const;

/** Takes over the sockets of sd_listen_fds(3), and removes their variables from the environment of child processes. */
export function takeInheritedSockets(): InheritedSockets {
  const [pid, count, names = ''] = variables.map((name) => process.env[name]);
  for (const name of variables) delete process.env[name];
  if (Number(pid) !== process.pid) return { api: [] };
  const paths = pathsByInode(readFileSync('/proc/net/unix', 'utf8'));
  const fds = Array.from({ length: Number(count) }, (_, n) => firstFd + n);
  const unitOf = (fd: number): string => names.split(':')[fd - firstFd] ?? `descriptor ${fd}`;
  // systemd passes the sockets of a unit in the order of its file.
  const [udp, tcp] = fds.filter((fd) => unitOf(fd) === dnsUnit);
  const api = fds.flatMap((fd) => {
    if (unitOf(fd) === dnsUnit) return [];
    const inode = /^socket:\[(\d+)\]$/.exec(readlinkSync(`/proc/self/fd/${fd}`))?.[1] ?? '';
    const path = paths.get(inode);
    if (path !== undefined) return { fd, path };
    throw new Error(
      `${unitOf(fd)} passes something other than a Unix socket with a path: ` +
        'remove it from the unit’s ListenStream, and serve the API over TCP with --host tcp://ADDRESS:PORT',
    );
  });
  return { api, ...(udp !== undefined && tcp !== undefined && { dns: { udp, tcp } }) };
}

/** Maps inodes to socket paths, given the text of /proc/net/unix. Its seventh column is the inode, and the rest of a line the path. */
export function pathsByInode(table: string): ReadonlyMap<string, string> {
  const rows = table.matchAll(/^(?:\S+ +){6}(\d+) (\/.*)$/gm);
  return new Map([...rows].map(([, inode = '', path = '']) => [inode, path]));
}

/**
 * Points the configuration at the engine's moved socket, if natswarm itself serves Docker's default socket. Taking over that socket moves
 * the engine to `movedSocket`, and writes the `engine` setting. That setting is lost if a provisioning tool replaces daemon.json.
 */
export const withMovedEngine = (config: Config, inherited: readonly InheritedSocket[]): Config =>
  isDockerSocket(config.engineSocket) && inherited.some(({ path }) => isDockerSocket(path))
    ? { ...config, engineSocket: movedSocket }
    : config;

/** Returns the Unix sockets that serve the API. Throws if they include the engine's socket, as the daemon would forward to itself. */
export function apiSockets(
  { hosts, engineSocket }: Pick<Config, 'hosts' | 'engineSocket'>,
  inherited: readonly InheritedSocket[],
): readonly ApiSocket[] {
  const sockets = new Map<string, ApiSocket>();
  for (const host of hosts)
    if (!isTcp(host)) {
      const path = host.replace('unix://', '');
      sockets.set(realPath(path), { path });
    }
  for (const socket of inherited) sockets.set(realPath(socket.path), socket);
  if (sockets.has(realPath(engineSocket)))
    throw new Error(
      `${engineSocket} is where natswarm serves its API, so the engine cannot be there: name the engine’s socket with ` +
        '--engine (`natswarm install --take-socket` moves the engine to another one)',
    );
  return [...sockets.values()];
}

/** Resolves links such as /var/run in a socket's directory. The socket itself may not exist yet. */
function realPath(path: string): string {
  try {
    return join(realpathSync(dirname(path)), basename(path));
  } catch {
    return path;
  }
}
