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

/** Deletes the slot's old tasks beyond the history limit (swarm-compat §4.4), and those that are to be removed or are orphaned. */
export function pruneHistory(builder: ServicePlanBuilder, slot: Slot): void {
  // One task always stays, because it decides whether the slot may be filled again: a job's completed task, or else the newest task.
  const completion = isJob(builder.service) ? completionOf(slot) : undefined;
  const decidingTask = completion ?? newestOf(slot);
  // The donor stays too. It is the task whose anonymous volumes a successor has yet to take over.
  const donor = retainedDonor(builder.view, builder.service, slot.tasks);
  const isDisposable = (task: Task): boolean =>
    task !== decidingTask && task !== donor && !isWanted(task.desired);
  for (const task of slot.tasks) {
    if (task.desired === 'remove') builder.remove(slot, task);
    else if (isDisposable(task) && task.status.state === 'orphaned') builder.delete(slot, task);
  }
  deleteBeyondLimit(builder, slot, isDisposable);
}

/** Deletes the oldest disposable tasks that have ended, until the slot is within its history limit. */
function deleteBeyondLimit(
  builder: ServicePlanBuilder,
  slot: Slot,
  isDisposable: (task: Task) => boolean,
): void {
  const history = slot.tasks.filter((task) => task.desired !== 'remove');
  const limit = retention(builder);
  // The task that the running update has created in this slot stays, because `--update-delay` is counted from it.
  const updateTask = isActive(builder.service) ? stepOf(builder, slot) : undefined;
  const deletable = history.filter(
    (task) => isDisposable(task) && task !== updateTask && isOver(builder.view, task),
  );
  // Restart attempts are counted from the history, so they are deleted only if they alone, with the newest task, exceed the limit.
  const attempts = deletable.filter((task) => countsAsAttempt(builder, task));
  const nonAttempts = deletable.filter((task) => !countsAsAttempt(builder, task));
  const excessTasks = Math.max(0, history.length - limit);
  const excessAttempts = Math.max(0, attempts.length + 1 - limit);
  for (const task of nonAttempts.slice(0, excessTasks)) builder.delete(slot, task);
  for (const task of attempts.slice(0, excessAttempts)) builder.delete(slot, task);
}

const maxAttemptsOf = (builder: ServicePlanBuilder): number =>
  builder.service.spec.TaskTemplate.RestartPolicy?.MaxAttempts ?? 0;

const countsAsAttempt = (builder: ServicePlanBuilder, task: Task): boolean =>
  maxAttemptsOf(builder) > 0 && builder.isCurrent(task) && endedItself(task);

/** Returns how many tasks of a slot are kept, including the current one. */
function retention(builder: ServicePlanBuilder): number {
  const attempts = maxAttemptsOf(builder);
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
