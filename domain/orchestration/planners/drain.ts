// Moves tasks off a drained node without downtime. Normally a drain stops a task and then replaces it. If its service updates with
// start-first, the task keeps running instead, and an update with an unchanged spec replaces it on another node.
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
  if (isGlobal(service) || isJob(service)) return false;
  // The running update decides the order, because it may be a rollback, which has its own settings.
  const isStartFirst = isActive(service)
    ? startsFirst(view, service)
    : service.spec.UpdateConfig?.Order === 'start-first' && mayOverlap(view, service);
  if (!isStartFirst || isPaused(service) || isGated(service)) return false;
  return !awaitsUpdateWindow(builder);
}

/** Reports whether the running update is waiting for its update window. */
function awaitsUpdateWindow(builder: ServicePlanBuilder): boolean {
  const { service, now } = builder;
  if (!isActive(service) || isRollback(service) || isWindowOpen(service, builder.wallNow))
    return false;
  // Right after an update begins, the leader has not computed its window yet. The window counts as open until it should be known.
  const windowDueAt = (service.updateStatus?.startedAt ?? 0) + limits.windowKnownMs;
  if (service.updateWindow !== undefined || windowDueAt <= now) return true;
  builder.wake(windowDueAt);
  return false;
}

/** Reports whether a replacement with the present spec has already failed, which means that another one would fail as well. */
function hasFailedSuccessor({ service, slots }: ServicePlanBuilder, task: Task): boolean {
  const isSuccessor = ({ specVersion, meta }: Task): boolean =>
    specVersion === service.specVersion && meta.createdAt > task.meta.createdAt;
  const tasksOfSlot = slots.get(task.slot)?.tasks ?? [];
  return tasksOfSlot.some((other) => isSuccessor(other) && endedItself(other));
}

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
