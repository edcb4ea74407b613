import type { Task } from '../../model/objects.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import type { Home } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { backupTermsOf } from './backup-terms.ts';
import { userNameOf, userSince, type VolumeClaim } from './claims.ts';
import { copyOn } from './copies.ts';
import { isDirectory } from './directories.ts';
import { lastMoveOf } from './marks.ts';

/** What the leader expects of a task's volumes. The task's node compares it with the disk. */
export type Expectations = Pick<Task, 'localVolumes' | 'backup' | 'otherBackups'>;

/**
 * Reports whether the task must not start without the copy's data: it is pinned to the copy, which was known to exist (`confirmedAt`)
 * after the service was created. A volume that a user has removed together with its service may thus start empty, with a warning.
 */
export const isRequired = (
  view: View,
  { serviceId }: Pick<Task, 'serviceId'>,
  { isPinned }: VolumeClaim,
  { confirmedAt = -1 }: VolumeCopy,
): boolean => isPinned && confirmedAt >= userSince(view, serviceId);

/** Returns the fields that the scheduler writes into a task when it assigns the task to this node. */
export function expectationsOf(
  view: View,
  task: Task,
  needs: readonly (VolumeClaim & { readonly home: Home })[],
  nodeId: string,
): Expectations {
  const localVolumes = needs.flatMap((need) => {
    const copy = copyOn(need.home, nodeId);
    // The claims of the task's sidecars are among `needs`, but belong to other tasks.
    if (need.user !== userNameOf(view, task)) return [];
    // The node creates a new directory, or warns of a deleted volume, only if the task lists it.
    if (copy?.confirmedAt === undefined)
      return isDirectory(need.name) || need.home.wasDeleted
        ? { name: need.name, isRequired: false }
        : [];
    return compact({
      name: need.name,
      isRequired: isRequired(view, task, need, copy),
      dataId: copy.dataId,
      // The last move that the leader knows of. If the disk shows a later one, the copy is outdated, and the task must not start.
      movedAt: need.isPinned && !isDirectory(need.name) ? lastMoveOf(need.home) : undefined,
    });
  });
  // Only a backup task gets backup terms: those of its first volume in `backup`, and the rest by name in `otherBackups`.
  const [first, ...others] = (backupPlanOf(task.spec) ? needs : []).map(
    ({ name, home }) => [name, backupTermsOf(view, home, task, nodeId)] as const,
  );
  return {
    ...(localVolumes.length > 0 && { localVolumes }),
    ...(first && { backup: first[1] }),
    ...(others.length > 0 && { otherBackups: Object.fromEntries(others) }),
  };
}
