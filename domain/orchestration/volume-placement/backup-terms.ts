/**
 * Computes `BackupTerms`: the facts about a volume that its backup task needs. The scheduler writes them with the assignment, because they
 * depend on the node's copy of the volume. A `Home` is a volume's record, and `homesOf` returns the copies that tasks use. A `dataId`
 * identifies the data in a copy, and a "history" is the series of snapshots of the same data.
 */
import { limits } from '../../common/limits.ts';
import type { BackupTerms } from '../../model/backup-terms.ts';
import { dataText } from '../../model/dependency.ts';
import type { Service, Task } from '../../model/objects.ts';
import { backupPlanOf, volumesSavedBy } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import { dataKindOf } from '../../spec/data-paths.ts';
import { repositoryLocation } from '../../spec/restic-settings.ts';
import { anonymousPathOf } from '../../spec/labels/volume.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { copyOn } from './copies.ts';
import { directoriesIn, directoryNamesOf, pathOfDirectory } from './directories.ts';
import { mountsOf } from './mounts.ts';

/** Returns the volume's backup jobs, at most two: a user's own job, and a job that natswarm manages while the user's has no schedule. */
export const backupJobsOf = (view: View, volume: string): readonly Service[] => [
  ...view.where('service', 'backup', volume),
];

/** Reports whether a restore is reading the volume's snapshots. A restore holds no lock, so retention must not run meanwhile. */
const isRestoredFrom = (view: View, volume: string): boolean =>
  [...view.list('home')].some(
    ({ transfer }) => transfer?.source.kind === 'restore' && transfer.source.volume === volume,
  );

/** Returns a backup job's retention rules for this volume. */
export const retentionIn = (
  job: Service | undefined,
  volume: string,
): readonly string[] | undefined =>
  backupPlanOf(job?.spec.TaskTemplate)?.volumes.find(({ name }) => name === volume)?.keep;

/** Returns the location of a backup task's repository, which is in the task's first secret. */
export function repositoryOf(view: View, { spec }: Task): string | undefined {
  const secret = view.get('secret', spec.ContainerSpec.Secrets?.[0]?.SecretID ?? '');
  return secret && repositoryLocation(dataText(secret.spec.Data));
}

/** Returns when the volume's current data was last backed up, in ms. Backups of its earlier data do not count. */
export function lastBackupOf(home: Home): number | undefined {
  const { dataId } = home.backup ?? {};
  const homes = homesOf(home);
  const isOfCurrentData =
    dataId === undefined || homes.length === 0 || homes.some((copy) => copy.dataId === dataId);
  return isOfCurrentData ? home.lastBackupAt : undefined;
}

/**
 * Returns the subpaths of a tracked directory that are tracked separately or excluded, such as `/cache` for `/srv/app/cache` in `/srv/app`.
 * A subpath counts if a service that uses the directory lists the subpath in `natswarm.directories`, or if the subpath has its own record
 * on this node. Returns undefined for a volume, and for a directory that no service lists.
 */
function listedInside(view: View, home: Home, nodeId: string): readonly string[] | undefined {
  const dir = pathOfDirectory(home.id);
  if (dir === undefined) return undefined;
  const users = [...view.list('service')].filter((service) =>
    directoryNamesOf(service.spec.Labels, mountsOf(service)).includes(home.id),
  );
  if (users.length === 0) return undefined;
  const listed = users.flatMap(({ spec }) => directoriesIn(spec.Labels)).map(({ path }) => path);
  const recorded = [...view.list('home')]
    .filter((other) => homesOf(other).some((copy) => copy.nodeId === nodeId))
    .flatMap(({ id }) => pathOfDirectory(id) ?? []);
  const roots = [dir, copyOn(home, nodeId)?.realPath ?? dir];
  const inner = [...listed, ...recorded].flatMap((path) =>
    roots.filter((root) => path.startsWith(`${root}/`)).map((root) => path.slice(root.length)),
  );
  return [...new Set(inner)].slice(0, limits.directoriesMax);
}

/**
 * Reports whether an anonymous volume may be a cache. Such a volume starts empty on another node by design, so its backups begin a new
 * history beside the old one.
 */
const mayBeCache = ({ id, anonymousOf }: Home): boolean =>
  anonymousOf !== undefined && dataKindOf(anonymousPathOf(id)) === 'data';

/** Returns the terms under which this backup task saves the volume's copy on this node. */
export function backupTermsOf(view: View, home: Home, task: Task, nodeId: string): BackupTerms {
  const { dataId, isChosen = false } = copyOn(home, nodeId) ?? {};
  const repository = repositoryOf(view, task);
  const startsNewHistory = home.newHistoryAt !== undefined;
  // The repository has held a backup of this volume before, so the task must find it.
  const isRepositoryUsed =
    !startsNewHistory &&
    home.lastBackupAt !== undefined &&
    (home.backup?.repository ?? repository) === repository;
  // The last backup was of this data, so the new backup may continue the newest history. `isChosen` marks data that a user has restored
  // or imported, which does not inherit a history.
  const mayInherit = isRepositoryUsed && !isChosen && lastBackupOf(home) !== undefined;
  // No snapshot may be removed while a verification or a restore needs the repository.
  const isRepositoryBeingRead = volumesSavedBy(task.spec).some(
    (name) => view.get('home', name)?.verification?.request ?? isRestoredFrom(view, name),
  );
  const otherJob = backupJobsOf(view, home.id).find(({ id }) => id !== task.serviceId);
  return compact({
    isRepositoryUsed,
    mayInherit,
    // Whether this data may begin a new history, beside the histories of the volume's earlier data.
    mayBranch: isChosen || startsNewHistory || mayBeCache(home),
    dataId,
    verified: home.verification?.passed,
    alsoKeep: retentionIn(otherJob, home.id),
    listedInside: listedInside(view, home, nodeId),
    skipsRetention: isRepositoryBeingRead || undefined,
  });
}
