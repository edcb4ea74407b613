import { limits } from '../../common/limits.ts';
import { isJob } from '../../model/mode.ts';
import type { Task } from '../../model/objects.ts';
import { endedItself } from '../../model/task-phase.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { retainedDonor } from '../volume-placement/takeover.ts';
import { isOver, type ServicePlanBuilder } from './service-plan-builder.ts';
import { completionOf, newestOf, type Slot } from '../replicas/slot.ts';
import { stepOf } from './update-steps.ts';
import { isActive } from './update-state.ts';

const retentionDefault = 5;

/**
 * Deletes old tasks (swarm-compat §4.4). The newest task of a slot always stays, because it decides whether the slot may
 * be filled again. So does a task whose anonymous volumes a successor has yet to take over.
 */
export function pruneHistory(builder: ServicePlanBuilder, slot: Slot): void {
  // In a job's slot, the completed task decides whether the slot is filled again, so that one stays.
  const newest = (isJob(builder.service) && completionOf(slot)) || newestOf(slot);
  // The donor is the task whose anonymous volumes a successor will take over.
  const donor = retainedDonor(builder.view, builder.service, slot.tasks);
  const isDisposable = (task: Task): boolean =>
    task !== newest && task !== donor && !isWanted(task.desired);
  for (const task of slot.tasks) {
    if (task.desired === 'remove') builder.remove(slot, task);
    else if (isDisposable(task) && task.status.state === 'orphaned') builder.delete(slot, task);
  }
  const remaining = slot.tasks.filter((task) => task.desired !== 'remove');
  const limit = retention(builder);
  // The task that the running update has created in this slot stays, because `--update-delay` is counted from it.
  const step = isActive(builder.service) ? stepOf(builder, slot) : undefined;
  const ended = remaining.filter(
    (task) => isDisposable(task) && task !== step && isOver(builder.view, task),
  );
  // Restart attempts are counted from the history, so other tasks are deleted first. The newest task counts too.
  const counted = ended.filter((task) => countsAsAttempt(builder, task));
  const others = ended.filter((task) => !countsAsAttempt(builder, task));
  for (const task of others.slice(0, Math.max(0, remaining.length - limit)))
    builder.delete(slot, task);
  for (const task of counted.slice(0, Math.max(0, counted.length + 1 - limit)))
    builder.delete(slot, task);
}

const attemptsOf = (builder: ServicePlanBuilder): number =>
  builder.service.spec.TaskTemplate.RestartPolicy?.MaxAttempts ?? 0;

const countsAsAttempt = (builder: ServicePlanBuilder, task: Task): boolean =>
  attemptsOf(builder) > 0 && builder.isCurrent(task) && endedItself(task);

/** Returns how many tasks of a slot are kept, including the current one. */
function retention(builder: ServicePlanBuilder): number {
  const attempts = attemptsOf(builder);
  return attempts > 0
    ? Math.min(attempts + 1, limits.taskHistoryPerSlotMax)
    : historyLimit(builder.view);
}

/** Returns the cluster's history limit: how many tasks a slot keeps, and how many runs a job keeps. */
export function historyLimit(view: View): number {
  const limit = view.cluster()?.spec.Orchestration.TaskHistoryRetentionLimit ?? retentionDefault;
  const max = limits.taskHistoryPerSlotMax;
  return limit < 0 ? max : Math.min(limit, max);
}
