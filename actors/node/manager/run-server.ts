import type { DiskSpace } from '../../../domain/disk-room.ts';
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

/** Runs this manager's server until `scope` ends. Rejects when it must start again, after a full disk once there is space. */
export async function runServer(own: OwnManager, scope: AbortSignal): Promise<void> {
  try {
    await serve(own, scope);
  } catch (error) {
    if (isFull(error) && !scope.aborted) await untilRoom(own, scope);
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
    server.storeLost.then(() => untilRoom(own, scope)),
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

/** Without space a new start would fail, too. Meanwhile the server runs on for the bus, and other servers keep the log. */
async function untilRoom(
  { ports, emit }: OwnManager,
  scope: AbortSignal,
): Promise<ServerEnd | undefined> {
  const dir = ports.dirs.stores;
  for (let isReported = false; !scope.aborted; isReported = true) {
    const disk = await ports.space(dir);
    const neededBytes = roomOf(disk);
    const fields = { dir, freeBytes: disk.free, neededBytes, todo: roomToDo };
    if (!isReported) {
      ports.reportOf('bus-server')('log_store_failed', fields, 'warn');
      const error = new Error(`insufficient disk space for the log in ${dir}: ${roomToDo}`);
      emit({ type: 'part.failed', part: 'bus-server', error });
    } else if (disk.free >= neededBytes)
      return { why: 'nats-server ran out of disk space; space is available again' };
    await pause(ports.clock, roomEveryMs, scope);
  }
  return undefined;
}
