import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { Queue } from '../lib/async.ts';

/** The constant SO_PEERCRED of the kernel. */
const peerCredentials = process.arch === 'ppc64' ? 21 : 17;
/** Prints process and user of the client on descriptor 3. Node.js has no function for it; Debian always has Perl. */
const script = `open my $peer, "<&=", 3; print join " ", unpack "i3", getsockopt $peer, 1, ${peerCredentials}`;
const limitMs = 2_000;
const atOnceMax = 4;

/** An open Unix socket; Node's types omit its descriptor. */
interface Opened {
  readonly _handle: { readonly fd: number } | null;
}

/** Names the user who opened a connection, such as `user alice as root`. Undefined without Perl. */
export function socketUsers(): (socket: Socket) => Promise<string | undefined> {
  const known = new WeakMap<Socket, Promise<string | undefined>>();
  const queue = new Queue(atOnceMax);
  return (socket) => {
    const found = known.get(socket) ?? queue.run(() => userOf(socket)).catch(() => undefined);
    known.set(socket, found);
    return found;
  };
}

async function userOf(socket: Socket): Promise<string | undefined> {
  const { fd = -1 } = (socket as unknown as Opened)._handle ?? {};
  if (fd < 0) return undefined;
  // not as its standard input, which would make the connection a blocking one
  const perl = spawn('perl', ['-e', script], {
    stdio: ['ignore', 'pipe', 'ignore', fd],
    timeout: limitMs,
  });
  const [printed] = await Promise.all([text(perl.stdout as Readable), once(perl, 'close')]);
  const [, pid, uid] = /^(\d+) (\d+) \d+$/.exec(printed) ?? [];
  if (pid === undefined || uid === undefined) return undefined;
  const user = await nameOf(uid);
  // only root could have changed it
  const login = uid === '0' ? await loginOf(pid) : undefined;
  return login === undefined ? `user ${user}` : `user ${await nameOf(login)} as ${user}`;
}

/** The user who logged in, before sudo. Undefined for programs that the system started, and for root. */
async function loginOf(pid: string): Promise<string | undefined> {
  const uid = await readFile(`/proc/${pid}/loginuid`, 'utf8').catch(() => '');
  return ['', '0', '4294967295'].includes(uid) ? undefined : uid;
}

/** Users of a directory service keep their number. */
async function nameOf(uid: string): Promise<string> {
  const users = await readFile('/etc/passwd', 'utf8').catch(() => '');
  const found = users.split('\n').find((line) => line.split(':')[2] === uid);
  return found?.split(':')[0] || uid;
}
