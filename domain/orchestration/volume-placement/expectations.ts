import type { Task } from '../../model/objects.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import type { Home } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { backupTermsOf } from './backup-terms.ts';
import { type Claimant, userNameOf, userSince, type VolumeClaim } from './claims.ts';
import { copyOn } from './copies.ts';
import { isDirectory } from './directories.ts';
import { lastMoveOf } from './marks.ts';
import { asOriginal } from '../../model/service-copy.ts';

/** A task's claim on a local volume, with the volume's record, which lists its copies on the nodes. */
type RecordedClaim = VolumeClaim & { readonly home: Home };

/** What the leader expects of a task's volumes. The task's node compares it with the disk. */
export type Expectations = Pick<Task, 'localVolumes' | 'backup' | 'otherBackups'>;

/**
 * Reports whether the task must not start without the copy's data: it is pinned to the copy, which was known to exist (`confirmedAt`)
 * after the service was created. A volume that a user has removed together with its service may thus start empty, with a warning.
 */
export const isRequired = (
  view: View,
  task: Claimant,
  { isPinned }: VolumeClaim,
  { confirmedAt = -1 }: VolumeCopy,
): boolean => isPinned && confirmedAt >= userSince(view, asOriginal(task).serviceId);

/** Returns the fields that the scheduler writes into a task when it assigns the task to this node. */
export function expectationsOf(
  view: View,
  task: Task,
  needs: readonly RecordedClaim[],
  nodeId: string,
): Expectations {
  const localVolumes = needs
    // The claims of the task's sidecars are among `needs`, but belong to other tasks.
    .filter(({ user }) => user === userNameOf(view, task))
    .flatMap((need) => expectedVolume(view, task, need, nodeId) ?? []);
  return {
    ...(localVolumes.length > 0 && { localVolumes }),
    ...(backupPlanOf(task.spec) && backupFields(view, task, needs, nodeId)),
  };
}

/** Returns what the node should find in one volume, or undefined if there is nothing to check. */
function expectedVolume(
  view: View,
  task: Task,
  need: RecordedClaim,
  nodeId: string,
): NonNullable<Task['localVolumes']>[number] | undefined {
  const { name, home } = need;
  const copy = copyOn(home, nodeId);
  if (copy?.confirmedAt === undefined) {
    // The copy is not known to exist. The node creates a new directory, or warns of a deleted volume, only if the task lists it.
    return isDirectory(name) || home.wasDeleted ? { name, isRequired: false } : undefined;
  }
  return compact({
    name,
    isRequired: isRequired(view, task, need, copy),
    dataId: copy.dataId,
    // The last move that the leader knows of. If the disk shows a later one, the copy is outdated, and the task must not start.
    movedAt: need.isPinned && !isDirectory(name) ? lastMoveOf(home) : undefined,
  });
}

/** Returns a backup task's terms: those of its first volume in `backup`, and those of the others by name in `otherBackups`. */
function backupFields(
  view: View,
  task: Task,
  needs: readonly RecordedClaim[],
  nodeId: string,
): Pick<Task, 'backup' | 'otherBackups'> {
  const [first, ...others] = needs.map(
    ({ name, home }) => [name, backupTermsOf(view, home, task, nodeId)] as const,
  );
  return {
    ...(first && { backup: first[1] }),
    ...(others.length > 0 && { otherBackups: Object.fromEntries(others) }),
  };
}
