import type { DiskSpace } from '../../../domain/disk-room.ts';
import { errorText } from '../../../domain/errors.ts';
import { type Backoff, backoffMs } from '../../../lib/async.ts';
import { aborted, pause } from '../../../lib/clock.ts';
import type { OwnManager } from './own-manager.ts';
import type { StartCheck } from './start-check/start-check.ts';

/** Free space, in bytes, that the server needs to open its store again; and the pause between two looks at it, ms. */
const roomOf = ({ size }: DiskSpace): number => Math.min(64 * 2 ** 20, size * 0.05);
const roomEveryMs = 2_000;
/** A join listener that has no port by then counts as failed, ms. */
const listeningMs = 2_000;
/** A removed server usually belongs to a manager that is about to be removed: it ends within this time, ms. */
const releaseMs = 5_000;
/**
 * Grace period for a server whose generation has not begun, ms. It holds no acknowledged write, and its shutdown would wait for
 * authentication requests that no manager answers, while the swarm accepts no commands.
 */
const unusedStopMs = 200;
const roomToDo = 'free some space on this disk; the log is reopened automatically';
const diskToDo = 'check this disk; the log is reopened automatically once it is writable';
/** Pauses before a restart after a write error, since each restart disconnects nodes. Errors within `quietMs` are consecutive. */
const repairs: Backoff = { firstMs: roomEveryMs, maxMs: 300_000 };
const quietMs = 2 * repairs.maxMs;

interface ServerEnd {
  readonly why: string;
  /** The others no longer know it by its name, and it must not come back under it. */
  readonly isRemoved?: true;
}

/** Recognizes the messages of the system and of nats-server. */
const isFull = (error: unknown): boolean => /ENOSPC|EDQUOT|no space left/.test(String(error));

/** Resolves when the server may start with what is on the disk. Rejects when the scope ends. */
export async function checkDisk(
  own: OwnManager,
  startCheck: StartCheck,
  scope: AbortSignal,
): Promise<void> {
  const { ports, identity } = own;
  if (!own.isFounding) await ports.mendCertificate(identity, ports.reportOf('bus-server'));
  if (identity.form !== 'several') return;
  // a manager that sends requests to others can receive theirs
  await Promise.race([own.listening.opened, pause(ports.clock, listeningMs, scope)]);
  // without consent the manager begins again
  if (!(await startCheck.passes(scope))) await aborted(scope);
}

/** Runs this manager's server until `scope` ends. Rejects when it must start again, after a write error once the disk is writable. */
export async function runServer(own: OwnManager, scope: AbortSignal): Promise<void> {
  try {
    await serve(own, scope);
  } catch (error) {
    if (isFull(error) && !scope.aborted) await untilWritable(own, errorText(error), scope);
    throw error;
  }
}

async function serve(own: OwnManager, scope: AbortSignal): Promise<void> {
  const { ports, identity, starts } = own;
  const { generation, form } = identity;
  const report = ports.reportOf('bus-server');
  const excuse = (): void => own.manager?.excuseNodes();
  const server = await ports.startServer(identity, excuse, report, scope);
  own.serverUp();
  const end = await Promise.race<ServerEnd | undefined>([
    server.exited.then((why) => ({ why })),
    server.storeLost.then((cause) => untilWritable(own, cause, scope)),
    server.removed.then(() => untilReleased(own, scope)),
    aborted(scope),
  ]);
  const isUnused = form === 'several' && own.membership.founding !== undefined;
  await server.stop(isUnused ? unusedStopMs : undefined);
  if (form === 'several') await starts.step(generation);
  if (end?.isRemoved === true) ports.files.forgetStore(generation);
  if (end !== undefined) throw new Error(end.why);
}

async function untilReleased(
  { ports }: OwnManager,
  scope: AbortSignal,
): Promise<ServerEnd | undefined> {
  await pause(ports.clock, releaseMs, scope);
  if (scope.aborted) return undefined;
  const why = 'nats-server was removed from the JetStream cluster and is restarting';
  return { why, isRemoved: true };
}

/** A new start would fail on a disk that is full or read-only. Meanwhile the server runs on for the bus, and other servers keep the log. */
async function untilWritable(
  own: OwnManager,
  cause: string,
  scope: AbortSignal,
): Promise<ServerEnd | undefined> {
  if (scope.aborted) return undefined;
  const { ports, emit } = own;
  const dir = ports.dirs.stores;
  own.writeError = { nodeId: own.identity.nodeId, error: cause };
  const disk = await ports.space(dir).catch(() => undefined);
  const lacksRoom = disk !== undefined && disk.free < roomOf(disk);
  const [what, todo] =
    lacksRoom || isFull(cause)
      ? [`insufficient disk space for the log in ${dir}`, roomToDo]
      : [`nats-server cannot write the log in ${dir} (${cause})`, diskToDo];
  const space = disk && { freeBytes: disk.free, neededBytes: roomOf(disk) };
  ports.reportOf('bus-server')('log_store_failed', { dir, error: cause, ...space, todo }, 'warn');
  emit({ type: 'part.failed', part: 'bus-server', error: new Error(`${what}: ${todo}`) });
  await pause(ports.clock, lacksRoom ? roomEveryMs : backoffMs(repairs, countFailure(own)), scope);
  while (!scope.aborted) {
    if (await isWritable(own))
      return { why: `nats-server is restarting after a write error: ${cause}` };
    await pause(ports.clock, roomEveryMs, scope);
  }
  return undefined;
}

/** Returns the number of consecutive write errors, including this one. */
function countFailure(own: OwnManager): number {
  const { count, at } = own.writeFailures;
  const now = own.ports.clock.now();
  own.writeFailures = { count: now - at < quietMs ? count + 1 : 1, at: now };
  return own.writeFailures.count;
}

async function isWritable({ ports }: OwnManager): Promise<boolean> {
  try {
    const disk = await ports.space(ports.dirs.stores);
    if (disk.free < roomOf(disk)) return false;
    await ports.probeWrite(ports.dirs.stores);
    return true;
  } catch (error) {
    // a disk that was full at the first start has no such folder yet, and the next start creates it
    return (error as { readonly code?: string }).code === 'ENOENT';
  }
}
