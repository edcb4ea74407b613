/*
 * A pinned replica can run on one node only. If another task took its resources while its task is being replaced, the replica could not
 * run anywhere. So the replica keeps a "reservation": the resources (`needs`) that it had on that node. The rules:
 *
 * 1. Each replacement task records its predecessor's reservation (`oldReservation`), because the task history may no longer show it.
 * 2. Tasks of equal or lower priority may not take a pinned replica's reservation. No task may take a replicated database member's.
 * 3. The reservation lasts until the replacement is assigned. The part that a rollback would need stays until the new version is proven.
 * 4. If an update lowers the replica's needs, the freed part is withheld only from tasks that were already waiting before the update, and
 * that are not part of an update themselves.
 * 5. The reservation ends if the replica cannot return: it is removed, its data has left the node, or its constraints exclude the node.
 */
import { isUpdateActive, isUpdatePaused } from '../../model/convergence.ts';
import type { OldReservation } from '../../model/needs.ts';
import type { Service, Task } from '../../model/objects.ts';
import { templateFrom } from '../../model/template.ts';
import { earlyCrashMs } from '../replicas/health.ts';
import { quorumOfTask } from '../replicas/quorum.ts';
import { priorityOf } from '../../spec/labels/read.ts';
import { combined, isEmpty, type Needs, needsOf, noNeeds } from '../../spec/needs.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { localClaimsOf } from '../volume-placement/claims.ts';
import { constraintsAllow } from '../volume-placement/homes.ts';
import { pinnedPathsOf } from '../volume-placement/host-paths.ts';
import { loadOf } from './load.ts';

/** Reports whether a volume or a local path ties the replica to a node. */
export const isPinned = (view: View, task: Task): boolean =>
  localClaimsOf(view, task).some((claim) => claim.isPinned) || pinnedPathsOf(view, task).length > 0;

/** Returns the highest priority whose tasks may not take the replica's reservation on this node; undefined if it has none there. */
export function highestBlockedPriority(view: View, task: Task, nodeId: string): number | undefined {
  const pinned = localClaimsOf(view, task).filter((claim) => claim.isPinned);
  const paths = pinnedPathsOf(view, task);
  const data = [...pinned.flatMap(({ name }) => homesOf(view.get('home', name))), ...paths];
  const isMember = quorumOfTask(view, task) !== undefined;
  // A pinned replica belongs where its data is. A database member without pinned data keeps its reservation on any node.
  const belongsHere =
    pinned.length + paths.length > 0 ? data.some((one) => one.nodeId === nodeId) : isMember;
  if (!belongsHere || !constraintsAllow(task, view.node(nodeId))) return undefined;
  return isMember ? Number.POSITIVE_INFINITY : priorityOf(task.serviceLabels);
}

/**
 * Returns until when a rollback is to be expected, ms. The task has to prove itself even after its update has completed, for two reasons:
 * a release watches the task for longer than the update does, and a repeated deploy clears the status of a failed update.
 */
export function rollbackExpectedUntil({ updateStatus }: Service, task: Task): number {
  const { state } = updateStatus ?? {};
  if (isUpdateActive(state) || isUpdatePaused(state)) return Number.POSITIVE_INFINITY;
  if (state === 'rollback_completed' || !isWanted(task.desired)) return 0;
  return provenAt(task);
}

/**
 * Reports whether a waiting task may use the resources that an update has freed by lowering the reservation of `keeper`'s replica (rule 4).
 * The waiting task may use them if it is newer than that update, or is part of an update itself: they may have been freed for this task.
 * @param keeper The present task of the replica that has the reservation.
 */
export function mayUseFreed(view: View, waiting: Task, keeper: Task): boolean {
  // an update also waits for the replicas that it adds
  const isStep =
    waiting.byUpdate === true ||
    isUpdateActive(view.service(waiting.serviceId)?.updateStatus?.state);
  // the service may have changed again since the update, for example by a scale
  const changedAt = view.service(keeper.serviceId)?.changedAt ?? Number.POSITIVE_INFINITY;
  return isStep || waiting.meta.createdAt >= Math.min(changedAt, keeper.meta.createdAt);
}

/**
 * Returns until when a task that does not fit its node may still get capacity there, ms. Only a task created by an update or a rollback
 * can expect that. In a rollback, the tasks that have taken this replica's resources are being stopped too.
 */
export const capacityExpectedUntil = ({ byUpdate, meta }: Task): number =>
  byUpdate ? meta.createdAt + earlyCrashMs : 0;

/** Returns when the task has "proven itself", ms: it has run for so long that an early crash and a rollback are no longer expected. */
const provenAt = ({ runningAt = Number.POSITIVE_INFINITY }: Task): number =>
  runningAt + earlyCrashMs;

/** Returns the needs of the spec that a rollback restores or would restore. */
function rollbackNeedsOf(service: Service): Needs {
  const isRollback = service.updateStatus?.state.startsWith('rollback');
  const spec = isRollback ? service.spec : service.previousSpec;
  return spec ? needsOf(templateFrom({ ...service, spec })) : noNeeds;
}

/** Returns what the task's replica has had on its node, and would need to return to it. */
export function reservationOf(
  service: Service,
  task: Task,
  now: number,
): OldReservation | undefined {
  const { oldReservation: old, nodeId, status, meta } = task;
  if (nodeId === '') return old;
  const { needs } = loadOf(task);
  const since = isTerminal(status.state) ? meta.updatedAt : now;
  // If no rollback is expected on this node, the replica needs only what its task has. Otherwise it needs the larger of both versions.
  if (old?.nodeId !== nodeId || rollbackExpectedUntil(service, task) <= since)
    return { nodeId, needs, since };
  // A proven task may stem from an earlier update. Its old reservation then counts only as far as the rollback's spec needs it.
  const forRollback =
    provenAt(task) > since ? old.needs : combined(old.needs, rollbackNeedsOf(service), Math.min);
  return { nodeId, needs: combined(needs, forRollback, Math.max), since };
}

/** Returns the reservation that the successor of `last` records, or undefined if the replica keeps no reservation. */
export function reservationAfter(
  view: View,
  service: Service,
  last: Task | undefined,
  now: number,
): OldReservation | undefined {
  if (last === undefined || service.spec.Mode.Replicated === undefined) return undefined;
  const old = reservationOf(service, last, now);
  if (old === undefined || isEmpty(old.needs)) return undefined;
  // A task that never got a node always passes the reservation on, because a rollback may undo the change that kept the task off the node.
  return last.nodeId === '' || highestBlockedPriority(view, last, old.nodeId) !== undefined
    ? old
    : undefined;
}
