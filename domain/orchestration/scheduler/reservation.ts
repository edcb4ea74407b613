/*
 * A pinned replica can run on one node only, so it would be stranded if another task took its resources between two of its tasks.
 *
 * 1. Each replacement records the reservation of its predecessor. The task history may be too short to show it.
 * 2. A pinned replica keeps it against equal and lower priorities, and a member of a replicated database against all.
 * 3. It lasts until the replacement is assigned. What a rollback would need again lasts until the new version has proven itself.
 * 4. What an update frees is withheld only from tasks that waited before it, and that are no step of an update.
 * 5. It ends if the replica cannot return: it is removed, its data has left the node, or its constraints exclude the node.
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

/** Returns the highest priority against which a replica keeps its reservation on this node; undefined if it keeps none there. */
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
 * Returns until when a rollback is to be expected, ms. The task has to prove itself even after its update, because a release watches it
 * for longer, and a repeated deploy clears the status of a failed update.
 */
export function rollbackExpectedUntil({ updateStatus }: Service, task: Task): number {
  const { state } = updateStatus ?? {};
  if (isUpdateActive(state) || isUpdatePaused(state)) return Number.POSITIVE_INFINITY;
  if (state === 'rollback_completed' || !isWanted(task.desired)) return 0;
  return provenAt(task);
}

/**
 * Reports whether a waiting task may use the resources that an update has freed by lowering the reservation of `keeper`'s replica (rule 4).
 * It may if it is newer than that update or is part of an update itself, because the resources may have been freed for it.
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
 * Returns until when a task that does not fit its node may still get capacity there, ms. In a rollback, the tasks that got its
 * resources are stopping too.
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
  // a task that has proven itself may stem from an earlier update, whose old reservation no rollback needs
  const forRollback =
    provenAt(task) > since ? old.needs : combined(old.needs, rollbackNeedsOf(service), Math.min);
  return { nodeId, needs: combined(needs, forRollback, Math.max), since };
}

/** Returns the reservation that the successor of a task records; undefined for replicas that keep none. */
export function reservationAfter(
  view: View,
  service: Service,
  last: Task | undefined,
  now: number,
): OldReservation | undefined {
  if (last === undefined || service.spec.Mode.Replicated === undefined) return undefined;
  const old = reservationOf(service, last, now);
  if (old === undefined || isEmpty(old.needs)) return undefined;
  // a task that has only waited passes it on in any case, because a rollback may undo what has kept that task from the node
  return last.nodeId === '' || highestBlockedPriority(view, last, old.nodeId) !== undefined
    ? old
    : undefined;
}
