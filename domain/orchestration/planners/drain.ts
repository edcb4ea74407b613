import { isLostWith } from '../../model/node-state.ts';
import { limits } from '../../common/limits.ts';
import { endedItself } from '../../model/task-phase.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';
import { isGlobal, isJob } from '../../model/mode.ts';
import type { Task } from '../../model/objects.ts';
import { isWanted } from '../../common/task-state.ts';
import { isGated } from './gates.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import type { Slot } from '../replicas/slot.ts';
import {
  isActive,
  isPaused,
  isRollback,
  isWindowOpen,
  mayOverlap,
  startsFirst,
} from './update-state.ts';

/**
 * Reports whether a task stays on its drained node until its replacement runs, as tasks of services with start-first updates do. If
 * the replacement cannot start soon, the task leaves anyway, because a drained node must become empty.
 */
export function staysUntilReplaced(builder: ServicePlanBuilder, task: Task): boolean {
  const node = builder.nodeOf(task);
  const isLeaving =
    node?.spec.Availability === 'drain' &&
    !isLostWith(node, task) &&
    task.status.state === 'running';
  // By the time a node reboots, all tasks that can move have left it.
  if (isRebooting(node)) return false;
  if (!isLeaving || !mayReplaceFirst(builder) || hasFailedSuccessor(builder, task)) return false;
  // `stuckSince` is when a task of the service began to wait in vain for a node or an address. It is infinite if none does.
  const until = builder.stuckSince + limits.drainWaitMs;
  if (until <= builder.now) return false;
  builder.wake(until);
  return true;
}

/** Reports whether a start-first update can replace the service's tasks. One that is paused, or waits for a gate or its window, cannot. */
function mayReplaceFirst(builder: ServicePlanBuilder): boolean {
  const { view, service } = builder;
  return (
    !isGlobal(service) &&
    !isJob(service) &&
    // a running rollback has its own order
    (isActive(service)
      ? startsFirst(view, service)
      : service.spec.UpdateConfig?.Order === 'start-first' && mayOverlap(view, service)) &&
    !isPaused(service) &&
    !isGated(service) &&
    !awaitsUpdateWindow(builder)
  );
}

/** Reports whether the running update is waiting for its update window. */
function awaitsUpdateWindow(builder: ServicePlanBuilder): boolean {
  const { service, now } = builder;
  if (!isActive(service) || isRollback(service) || isWindowOpen(service, builder.wallNow))
    return false;
  // right after an update begins, the reconciler `schedules` has not computed its window yet
  const knownAt = (service.updateStatus?.startedAt ?? 0) + limits.windowKnownMs;
  if (service.updateWindow !== undefined || knownAt <= now) return true;
  builder.wake(knownAt);
  return false;
}

/** Reports whether a replacement with the present spec has already failed, which means that another one would fail as well. */
const hasFailedSuccessor = ({ service, slots }: ServicePlanBuilder, task: Task): boolean =>
  slots
    .get(task.slot)
    ?.tasks.some(
      (other) =>
        other.specVersion === service.specVersion &&
        other.meta.createdAt > task.meta.createdAt &&
        endedItself(other),
    ) === true;

/** Starts an update that replaces the tasks which still run on drained nodes, unless an update is running. */
export function moveFromDrained(builder: ServicePlanBuilder, slots: readonly Slot[]): void {
  const { service } = builder;
  if (isActive(service)) return;
  const leaving: string[] = [];
  for (const { tasks } of slots)
    for (const task of tasks)
      if (isWanted(task.desired) && staysUntilReplaced(builder, task)) leaving.push(task.id);
  if (leaving.length === 0) return;
  // A new version with the same spec and no status begins an update, which replaces exactly the tasks in `moving`.
  builder.patchService({
    moving: leaving.slice(0, limits.movesMax),
    specVersion: service.specVersion + 1,
    updateStatus: undefined,
    updateProgress: undefined,
  });
}
