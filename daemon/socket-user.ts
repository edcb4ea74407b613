import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { entryIn } from '../domain/maps.ts';
import { Queue } from '../lib/async.ts';
import { startProcess } from '../lib/process.ts';

/** The constant SO_PEERCRED of the kernel. */
const peerCredentials = process.arch === 'ppc64' ? 21 : 17;
/**
 * Prints the client's process and user for descriptor 3, and then for each descriptor of the daemon that it reads. It borrows those
 * with pidfd_open (434) and pidfd_getfd (438), and exits if the kernel refuses. Node.js has no function for this, and a native
 * binding would tie the package to one CPU architecture; Debian always has Perl.
 */
const script = `$| = 1; my $daemon = syscall 434, getppid, 0;
for (my $fd = 3; open my $peer, "<&=", $fd; $fd = syscall 438, $daemon, 0 + (<STDIN> // exit), 0) {
  my @ids = unpack "iI", getsockopt $peer, 1, ${peerCredentials}; close $peer; print "@ids\\n";
}`;
/** How long the helper may take, and how long it waits for another connection, ms. */
const helperMs = { answer: 2_000, idle: 10_000 } as const;
const unknownUser = 'unknown user (lookup failed)';

/** Node's types omit it. -1 for a closed socket. */
const descriptorOf = (socket: Socket): number =>
  (socket as unknown as { readonly _handle: { readonly fd: number } | null })._handle?.fd ?? -1;

/** Resolves with `PID UID`; with undefined when the helper has ended. */
type Helper = (fd?: number) => Promise<string | undefined>;

function startHelper(first: number): Helper {
  // not as its standard input, which would make the connection a blocking one
  const perl = startProcess(['perl', '-e', script], { stdio: ['pipe', 'pipe', 'ignore', first] });
  // its output ends after any error
  const lines = createInterface(perl.stdout)[Symbol.asyncIterator]();
  for (const handle of [perl, perl.stdin as Socket, perl.stdout as Socket]) handle.unref();
  const end = (): boolean => perl.kill('SIGKILL');
  const idle = setTimeout(end, helperMs.idle).unref();
  return async (fd) => {
    const late = setTimeout(end, helperMs.answer);
    idle.refresh();
    if (fd !== undefined) perl.stdin.write(`${fd}\n`);
    return (await lines.next().finally(() => clearTimeout(late))).value as string | undefined;
  };
}

/** Names the user who opened a connection, such as `user alice as root`. */
export function socketUsers(): (socket: Socket) => Promise<string> {
  const known = new WeakMap<Socket, Promise<string>>();
  const queue = new Queue(1);
  let helper: Helper | undefined;
  const lookUp = async (socket: Socket): Promise<string> => {
    const fd = descriptorOf(socket);
    const ids = fd < 0 ? undefined : await helper?.(fd);
    // another connection may have got the descriptor meanwhile
    if (descriptorOf(socket) < 0) return unknownUser;
    if (ids === undefined) helper = startHelper(fd);
    return userFrom(ids ?? (await helper?.()));
  };
  return (socket) =>
    entryIn(known, socket, () => queue.run(() => lookUp(socket)).catch(() => unknownUser));
}

function userFrom(ids = ''): string {
  const [, pid, uid] = /^(\d+) (\d+)$/.exec(ids) ?? [];
  if (uid === undefined) return unknownUser;
  // the user who logged in, before sudo; only root could have changed it
  const login = uid === '0' ? textOf(`/proc/${pid}/loginuid`) : '';
  return ['', '0', '4294967295'].includes(login)
    ? `user ${nameOf(uid)}`
    : `user ${nameOf(login)} as ${nameOf(uid)}`;
}

/** Users of a directory service keep their number. */
function nameOf(uid: string): string {
  const found = textOf('/etc/passwd')
    .split('\n')
    .find((line) => line.split(':')[2] === uid);
  return found?.split(':')[0] || uid;
}

/** '' if it cannot be read. For these small files, the thread pool costs more than the read. */
function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
