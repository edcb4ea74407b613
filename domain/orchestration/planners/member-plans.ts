import type { Task } from '../../model/objects.ts';
import {
  interruptsUsers,
  quorumOfTask,
  quorumsUsing,
  servicesOfQuorum,
} from '../replicas/quorum.ts';
import { volumesSavedBy } from '../../spec/labels/backup.ts';
import { quorumOf } from '../../spec/labels/quorum.ts';
import type { Applied } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { backupJobsOf } from '../volume-placement/backup-terms.ts';
import { claimantsOf, ownClaimsOf } from '../volume-placement/claims.ts';

/**
 * Returns the IDs of the services to plan again because a member of a replicated database has changed. These are the database's own
 * services and their backups, since any of them may be waiting for that member.
 */
export function servicesAffectedByMembers(
  view: View,
  applied: readonly Applied[],
): readonly string[] {
  const quorums = new Set(applied.flatMap((change) => quorumsAffectedBy(view, change)));
  const members = [...quorums].flatMap((quorum) => servicesOfQuorum(view, quorum));
  // the backup of a service that has just left its cluster waits no longer
  const leaving = applied.flatMap(({ kind, before, after }) =>
    kind === 'service' && quorumOf(before?.spec) !== undefined ? (after ?? []) : [],
  );
  // This goes from the services to their replicas, to the volumes that these use, and to the backup jobs of those volumes.
  const backups = [...members, ...leaving]
    .flatMap(claimantsOf)
    .flatMap((slot) => ownClaimsOf(view, slot))
    .flatMap(({ name }) => backupJobsOf(view, name));
  return [...members, ...backups].map(({ id }) => id);
}

function quorumsAffectedBy(view: View, { kind, id, before, after }: Applied): readonly string[] {
  if (kind === 'service') return [before, after].flatMap((one) => quorumOf(one?.spec) ?? []);
  if (kind === 'node') {
    const isSame =
      before?.spec === after?.spec &&
      before?.status.state === after?.status.state &&
      before?.isUnheard === after?.isUnheard;
    return isSame ? [] : [...view.tasksOfNode(id)].flatMap((task) => quorumsTouchedBy(view, task));
  }
  const task = kind === 'task' ? (after ?? before) : undefined;
  return task === undefined ? [] : quorumsTouchedBy(view, task);
}

/** Returns the clusters of the members that a task runs or backs up. */
function quorumsTouchedBy(view: View, task: Task): readonly string[] {
  if (interruptsUsers(task)) return [...quorumsUsing(view, volumesSavedBy(task.spec))];
  return [quorumOfTask(view, task) ?? []].flat();
}
