import { existsSync } from 'node:fs';
import type { VolumeJob } from '../../bus/storage-bodies.ts';
import { daemonFault, type Fault } from '../../domain/common/errors.ts';
import {
  isDirectory,
  volumeDisplayName,
} from '../../domain/orchestration/volume-placement/directories.ts';
import { creatorIn } from '../../domain/orchestration/volume-placement/creator.ts';
import { refusals } from '../../domain/volumes/transfers/erasure.ts';
import { swarmLabels } from '../../engine/docker-config.ts';
import { EngineReply, hasStatus } from '../../engine/docker-errors.ts';
import type { EngineVolume } from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { isActiveContainer, removeContainer } from '../../engine/engine-containers.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { spaceOf } from '../disk-space.ts';
import { outputOf } from './programs.ts';
import { containersUsing, findStore, removeStore } from './stores.ts';
import { readNote, writeNote } from '../../engine/volume-notes.ts';

/** How long containers that the leader has stopped may take to be gone, ms. */
export const stopTimeoutMs = 2_000;

/** Creates the `FailedPrecondition` error with which this node refuses an operation on a volume. */
export const volumeRefusal = (text: string): Fault => daemonFault('FailedPrecondition', text);

/** Returns the directory with a volume's files. Throws if the volume is missing, is not a local directory, or is hidden from the daemon. */
export function directoryOf(name: string, volume: EngineVolume | undefined): string {
  if (volume === undefined)
    throw volumeRefusal(`volume ${volumeDisplayName(name)} does not exist on its node`);
  const { Driver, Mountpoint, Options } = volume;
  const { device, o = '' } = Options ?? {};
  // With the local driver, the option `device` is a host directory only if the mount options (`o`) contain `bind` or `rbind`.
  if (Driver !== 'local' || (device !== undefined && !/\br?bind\b/.test(o)))
    throw volumeRefusal(
      `volume ${name} is a device or network storage, which natswarm does not copy`,
    );
  const dir = device ?? Mountpoint;
  if (!existsSync(dir)) throw volumeRefusal(`the natswarm daemon cannot see ${dir}`);
  return dir;
}

const isPlain = ({ Driver, Options }: EngineVolume): boolean =>
  Driver === 'local' && Object.keys(Options ?? {}).length === 0;

/** Returns who has created the volume. A volume with driver options has no creator, because its data is somewhere else. */
export const creatorOf = (volume: EngineVolume): string | undefined =>
  isPlain(volume) ? creatorIn(volume.Labels ?? {}) : undefined;

/** Returns the volume if it is plain: a local volume without driver options. Throws otherwise. */
export function requirePlain(name: string, volume: EngineVolume | undefined): EngineVolume {
  if (volume && isPlain(volume)) return volume;
  throw volumeRefusal(
    volume
      ? `volume ${name} has driver options: copy its data yourself, then run "natswarm volume adopt"`
      : `volume ${name} does not exist on its node`,
  );
}

/** Looks up a volume by name, and rejects unless it exists and is plain (see `requirePlain`). */
export const plainVolume = async (engine: EngineClient, name: string): Promise<EngineVolume> =>
  requirePlain(name, await findStore(engine, name));

/** Rejects unless the directory's file system has this many bytes free, plus a margin of 5%. */
export async function requireSpace(dir: string, bytes: number): Promise<void> {
  const { free } = await spaceOf(dir);
  const needed = bytes * 1.05;
  if (free < needed)
    throw volumeRefusal(
      `the target needs ${Math.ceil(needed / 1e6)} MB of free space, and has ${Math.floor(free / 1e6)} MB`,
    );
}

/** Waits until no container runs on the volume. Rejects if one still does after the timeout. */
export async function untilUnused(
  engine: EngineClient,
  name: string,
  timeoutMs: number,
  scope: AbortSignal,
): Promise<void> {
  const end = systemClock.now() + timeoutMs;
  for (;;) {
    const user = (await containersUsing(engine, name)).find(isActiveContainer);
    scope.throwIfAborted();
    if (user === undefined) return;
    if (systemClock.now() >= end)
      throw volumeRefusal(
        `container ${user.Names[0]?.slice(1)} is running on volume ${volumeDisplayName(name)}`,
      );
    await pause(systemClock, 100, scope);
  }
}

/**
 * The conditions for erasing a copy. `dataId` is the identity that its data must still have. With `mustBeUnchanged`, no file may have
 * changed since a move sent it. Both are checked against notes, small values that natswarm stores beside the volume's files.
 */
type Expected = Pick<Extract<VolumeJob, { do: 'remove' }>, 'dataId' | 'mustBeUnchanged'>;

/**
 * Erases a copy of a volume. No other function erases copies; `domain/orchestration/volume-placement/lifecycle.ts` decides when to erase,
 * and `domain/volumes/removal/cleanup.ts` after a stack's removal. The stopped containers of past tasks that still refer to the volume are
 * removed too. A tracked directory (a bind-mounted host path) belongs to its user, so it is never erased, only forgotten.
 */
export async function eraseVolume(
  engine: EngineClient,
  name: string,
  scope: AbortSignal,
  { dataId, mustBeUnchanged }: Expected = {},
): Promise<void> {
  const volume = isDirectory(name) ? undefined : await findStore(engine, name);
  if (volume === undefined) return;
  // Refuse if the volume holds other data than the leader means. An interrupted erase can still be repeated: the engine deletes the
  // files first, so the volume then either still has its note `id`, or has no data directory.
  if (dataId && existsSync(volume.Mountpoint) && (await readNote(volume, 'id')) !== dataId)
    throw volumeRefusal(`volume ${name} has other data now`);
  await untilUnused(engine, name, 0, scope);
  if (mustBeUnchanged && (await hasChangedSinceSent(volume, scope)))
    throw volumeRefusal(refusals.modified);
  const containers = await containersUsing(engine, name);
  const foreign = containers.find(({ Labels }) => Labels[swarmLabels.taskId] === undefined);
  if (foreign)
    throw volumeRefusal(`container ${foreign.Names[0]?.slice(1)} refers to volume ${name}`);
  for (const { Id } of containers) await removeContainer(engine, Id, scope);
  // Deleting files changes their directories. The note `sent` is removed first, so that a retry does not take that for a user's change.
  await writeNote(volume, 'sent', undefined);
  await removeStore(engine, volume).catch((error: unknown) => {
    if (!(error instanceof EngineReply)) throw error;
    throw volumeRefusal(
      hasStatus(error, 409) ? error.message : `${refusals.partlyErased}: ${error.message}`,
    );
  });
}

/** Reports whether a file has changed since the last pass of a move began. The move's source records that time in the note `sent`. */
async function hasChangedSinceSent(volume: EngineVolume, scope: AbortSignal): Promise<boolean> {
  const sentAt = Number(await readNote(volume, 'sent'));
  if (!sentAt) return false;
  const find = ['find', '.', '-mindepth', '1', '-newerct', `@${sentAt / 1_000}`, '-print', '-quit'];
  return (await outputOf(find, { cwd: volume.Mountpoint, scope })) !== '';
}
