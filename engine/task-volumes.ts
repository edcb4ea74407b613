import { existsSync } from 'node:fs';
import type Docker from 'dockerode';
import { EngineError } from '../actors/agent/ports/executor.ts';
import type { Task } from '../domain/model/objects.ts';
import type { Mount } from '../domain/model/spec.ts';
import { sameData } from '../domain/common/same-data.ts';
import { shellWord } from '../domain/common/shell.ts';
import {
  cleanPath,
  directoryName,
  directoryOfMount,
  isDirectory,
  isWithin,
  pathOfDirectory,
  volumeDisplayName,
} from '../domain/orchestration/volume-placement/directories.ts';
import {
  directoryAt,
  findDirectory,
  forgetData,
  hadData,
  isAbsent,
  isReplacedSinceDeploy,
  isReplacedSinceStart,
  linkTargetOf,
} from './directories.ts';
import { type EngineVolume, findVolume } from './docker-volumes.ts';
import { requireUnmarked } from './move-marks.ts';
import { dataIdOf, isEmptyDir, readNote } from './volume-notes.ts';

/*
 * Checks a task's local volumes before its container is created. The engine does not: it silently creates a missing volume, and ignores
 * the options for an existing one.
 *
 * A task's `localVolumes` also list tracked directories: bind-mounted host directories that natswarm treats like volumes. Their names
 * encode their paths. A data ID is a random ID in a volume's note `id` (volume-notes.ts), which a recreated volume does not have.
 */

/** The result of `checkTaskVolumes`. */
export interface CheckedVolumes {
  readonly warnings: readonly string[];
  /**
   * Verifies that no volume was deleted since the check; otherwise it discards the container and rejects. Call it once the container
   * exists, which protects its volumes.
   */
  readonly confirm: (discard: () => Promise<void>) => Promise<void>;
}

/**
 * Checks the task's volumes, and updates their notes. For each volume or tracked directory:
 * - If its data is outdated, or is required and missing, the check rejects.
 * - If its data is gone but not required, the task starts empty, with a warning.
 * - If the task writes to a directory that was replaced since the last deploy, it starts with a warning.
 */
export async function checkTaskVolumes(
  docker: Docker,
  task: Task,
  mounts: readonly Mount[] = [],
): Promise<CheckedVolumes> {
  // Rejects if a volume's data has been moved to another node.
  await requireUnmarked({ docker }, task);
  const warnings: string[] = [];
  // The data IDs of the required volumes, by name. `confirm` compares them again after the container is created.
  const dataIds = new Map<string, string>();
  for (const { name, isRequired, dataId } of task.localVolumes ?? []) {
    const isTrackedDirectory = isDirectory(name);
    const lostDir = isTrackedDirectory ? await lostDirectory(docker, name) : undefined;
    const volume = isTrackedDirectory ? undefined : await findVolume({ docker }, name);
    const isThere = isTrackedDirectory
      ? lostDir === undefined
      : volume !== undefined && !(await isEmptyReplacement(volume, dataId));
    if (!isThere && isRequired) throw missingVolumeError(name);

    const isReplacement = await writesToReplacement(docker, name, task, mounts);
    const startsEmpty =
      !isThere || (isTrackedDirectory && (await wasEmptiedSinceStart(docker, name)));
    if (startsEmpty)
      warnings.push(
        `volume ${volumeDisplayName(name)} was removed from its node, and has started empty`,
      );
    else if (isReplacement)
      warnings.push(
        `${volumeDisplayName(name)} was replaced on its node, and may lack earlier data`,
      );
    // The loss has been reported, so whatever is at the path from now on counts as new data.
    if (lostDir) await forgetData(lostDir);

    if (!isRequired || volume?.Driver !== 'local') continue;
    const presentDataId = await dataIdOf(volume).catch(() => undefined);
    if (presentDataId !== undefined) dataIds.set(name, presentDataId);
  }
  // Warn about driver options that the engine will ignore because the local volume already exists.
  for (const { Source, VolumeOptions } of mounts) {
    const { Name: driver, Options: wanted } = VolumeOptions?.DriverConfig ?? {};
    const hasLocalDriver = (driver || 'local') === 'local';
    if (!Source || !wanted || !hasLocalDriver) continue;
    const existing = await findVolume({ docker }, Source);
    if (existing && !sameData(wanted, existing.Options ?? {}))
      warnings.push(`volume ${Source} already exists with other options, which still apply`);
  }
  return { warnings, confirm: (discard) => requireSameData(docker, dataIds, discard) };
}

/** Rejects, after discarding the new container, if a volume no longer has the data ID that it had before the container was created. */
async function requireSameData(
  docker: Docker,
  dataIds: ReadonlyMap<string, string>,
  discard: () => Promise<void>,
): Promise<void> {
  for (const [name, dataId] of dataIds) {
    const volume = await findVolume({ docker }, name);
    if (volume !== undefined && (await readNote(volume, 'id')) === dataId) continue;
    await discard();
    // The engine has just recreated the deleted volume and filled it from the image, so it would be mistaken for the real data.
    // It is removed again, unless a transfer from another node has filled it.
    if (volume && (await readNote(volume, 'transfer')) === undefined)
      await docker
        .getVolume(name)
        .remove()
        .catch(() => undefined);
    throw missingVolumeError(name);
  }
}

/**
 * Adapts the bind mounts of tracked directories in two ways. The engine creates a missing directory, as it does for Compose. And if the
 * tracked path was a symbolic link that has been deleted, the mount uses the directory that the link led to.
 */
export function withDirectories(
  docker: Docker,
  { localVolumes = [] }: Task,
  mounts: readonly Mount[] = [],
): Promise<readonly Mount[]> {
  const trackedDirectories = localVolumes
    .flatMap(({ name }) => pathOfDirectory(name) ?? [])
    .map((path) => ({ path, method: undefined }));
  const adapted = async (mount: Mount): Promise<Mount> => {
    const { path } = directoryOfMount(trackedDirectories, mount) ?? {};
    if (path === undefined) return mount;
    const { Source: given = '' } = mount;
    const linkTarget = await directoryAt({ docker }, directoryName(path)).then(
      linkTargetOf,
      () => undefined,
    );
    // An existing link does not get `CreateMountpoint`. If the link were deleted later, `docker cp` would create an empty directory there.
    if (linkTarget && existsSync(given)) return mount;
    let Source = given;
    if (linkTarget && (await isAbsent(path))) {
      const subpath = cleanPath(given).slice(path.length);
      Source = linkTarget + subpath;
    }
    const BindOptions = { ...mount.BindOptions, CreateMountpoint: true };
    return { ...mount, Source, BindOptions };
  };
  return Promise.all(mounts.map(adapted));
}

function missingVolumeError(name: string): EngineError {
  const displayName = volumeDisplayName(name);
  return new EngineError(
    `volume ${displayName} is missing on its node: adopt another copy if "natswarm volume ls" shows one. Otherwise run "natswarm volume restore ${shellWord(displayName)} --overwrite", or start empty with "natswarm volume release ${shellWord(displayName)}"`,
    false,
  );
}

/**
 * Reports whether the volume is an empty replacement of the expected one. Any container that mounts a deleted volume makes the engine
 * create an empty one, even a `docker run` to search for the data.
 */
async function isEmptyReplacement(
  volume: EngineVolume,
  dataId: string | undefined,
): Promise<boolean> {
  const isPlain = volume.Driver === 'local' && volume.Options?.['device'] === undefined;
  if (dataId === undefined || !isPlain || !existsSync(volume.Mountpoint)) return false;
  return (await readNote(volume, 'id')) !== dataId && isEmptyDir(volume.Mountpoint);
}

/** Resolves with the directory if the data that it had is gone. One that natswarm must not touch is left to the engine. */
async function lostDirectory(docker: Docker, name: string): Promise<EngineVolume | undefined> {
  const directory = await directoryAt({ docker }, name).catch(() => undefined);
  const isLost =
    directory && !(await findDirectory({ docker }, name)) && (await hadData(directory));
  return isLost ? directory : undefined;
}

/** Reports whether a tracked directory was removed, or replaced by an empty one, since a task last started on it. Records this start. */
const wasEmptiedSinceStart = (docker: Docker, name: string): Promise<boolean> =>
  directoryAt({ docker }, name)
    .then(isReplacedSinceStart)
    .catch(() => false);

/**
 * Reports whether the task has a writable mount in a tracked directory that was replaced by another one since the last deploy. For a
 * writable mount, it also records the task's spec version as the directory's last deploy.
 */
async function writesToReplacement(
  docker: Docker,
  name: string,
  { serviceId, specVersion }: Task,
  mounts: readonly Mount[],
): Promise<boolean> {
  const path = pathOfDirectory(name);
  if (!path) return false;
  const writesInside = ({ Source = '', ReadOnly }: Mount): boolean =>
    !ReadOnly && isWithin(cleanPath(Source), path);
  if (!mounts.some(writesInside)) return false;
  return directoryAt({ docker }, name)
    .then((directory) => isReplacedSinceDeploy(directory, `${serviceId}-${specVersion}`))
    .catch(() => false);
}
