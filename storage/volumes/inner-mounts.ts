import { FinalError } from '../../actors/agent/ports/executor.ts';
import type { BackupTerms } from '../../domain/model/backup-terms.ts';
import { directoriesLabel } from '../../domain/spec/labels/volume.ts';
import {
  isWithin,
  volumeDisplayName,
} from '../../domain/orchestration/volume-placement/directories.ts';
import { holdsNothing } from '../../engine/holds-nothing.ts';
import { mountsBelow } from '../mounts.ts';
import { isOnLocalType } from './path-storage.ts';

/** Reports whether a mount point is a ZFS snapshot, which ZFS mounts while someone reads it. */
const isZfsSnapshot = (point: string): boolean => point.includes('/.zfs/snapshot/');

/**
 * Examines the file systems that are mounted inside a volume or directory, because its snapshot omits them. Rejects if a local disk
 * has files that the label neither tracks nor excludes, and resolves with a warning about any other unlisted mount.
 * @param dir the directory on this node that holds the files of the volume or bind mount `name`
 * @param listedInside the paths below `dir` that the service's directories label lists. If absent, every omitted mount only warns.
 */
export async function checkInnerMounts(
  name: string,
  dir: string,
  { listedInside }: Pick<BackupTerms, 'listedInside'> = {},
): Promise<string | undefined> {
  const isListed = (path: string): boolean =>
    listedInside?.some((inner) => isWithin(path, dir + inner)) ?? false;
  const points = await mountsBelow(dir);
  const unlisted = points.filter((point) => !isListed(point));
  const isIgnored = (path: string): boolean => isListed(path) || points.includes(path);
  const omittedDisks: string[] = [];
  const onlyWarns = listedInside === undefined;
  const pointsToSearch = onlyWarns ? [] : unlisted;
  for (const point of pointsToSearch) {
    // Network storage is never read, because it may hang.
    if (!(await isOnLocalType(point)) || isZfsSnapshot(point)) continue;
    const isEmpty = await holdsNothing(point, isIgnored).catch(() => false);
    if (!isEmpty) omittedDisks.push(volumeDisplayName(name) + point.slice(dir.length));
  }
  // A job can back up several directories, all of which show its message.
  const snapshot = `the snapshot of ${volumeDisplayName(name)}`;
  const [disk, ...otherDisks] = omittedDisks;
  if (disk === undefined) {
    const [omittedPoint] = unlisted;
    if (omittedPoint === undefined) return undefined;
    return `${snapshot} omits ${omittedPoint}, which is another file system`;
  }
  const others = otherDisks.length > 0 ? `. The same applies to ${otherDisks.join(', ')}` : '';
  throw new FinalError(
    `${snapshot} was saved, but it omits ${disk}, which is another local file system with files. Add "${disk}" to the service's label ${directoriesLabel} to track it, or "${disk}=none" to exclude it. Beside a manual backup job, a tracked disk needs its own "natswarm volume backup"${others}`,
  );
}
