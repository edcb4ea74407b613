import { isGlobal, jobEndOf, jobRunOf } from '../../model/mode.ts';
import type { Service, Task } from '../../model/objects.ts';
import { hasFailedForGood } from '../../spec/labels/backup.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import type { View } from '../../store/view.ts';
import { isFailure, isWanted } from '../../common/task-state.ts';

export interface JobState {
  readonly state: 'working' | 'complete' | 'failed';
  /** The error of the task that failed. */
  readonly error?: string;
}

/**
 * Returns the state of a job's present run. It has failed when its restart policy gives a task up. If the policy never does, it has
 * failed at the first failure.
 */
export function jobStateOf(view: Pick<View, 'tasksOfService'>, job: Service): JobState {
  const end = jobEndOf(job);
  if (end && end.outcome !== 'succeeded') return { state: 'failed', error: end.cause };
  const complete = new Set<number | string>();
  const decisiveTasks = new Map<number | string, Task>();
  for (const task of view.tasksOfService(job.id)) {
    if (task.run !== jobRunOf(job) || task.desired === 'remove') continue;
    const slot = isGlobal(job) ? task.nodeId : task.slot;
    const before = decisiveTasks.get(slot);
    if (task.status.state === 'complete') complete.add(slot);
    // A slot's newest task represents it. Without `MaxAttempts`, its first failed task does, although that is restarted at once.
    else if (before === undefined || attemptsOf(task) > 0 || !hasFailed(before))
      decisiveTasks.set(slot, task);
  }
  const incompleteTasks = [...decisiveTasks]
    .filter(([slot]) => !complete.has(slot))
    .map(([, task]) => task);
  const failed = incompleteTasks.find(hasFailed);
  if (failed !== undefined) return { state: 'failed', error: errorOf(failed) };
  const isInProgress = incompleteTasks.some(({ desired }) => isWanted(desired));
  const isLost = incompleteTasks.some(({ desired }) => !isWanted(desired));
  const total = job.spec.Mode.ReplicatedJob?.TotalCompletions;
  // A global job has no total. It is complete when no task is in progress, and at least one has completed.
  if (total === undefined && isInProgress) return { state: 'working' };
  if (complete.size >= (total ?? 1)) return { state: 'complete' };
  return isLost
    ? { state: 'failed', error: 'a task has lost its node, and is not restarted' }
    : { state: 'working' };
}

/** Reports whether the job has completed once: in this run, in an earlier one, or before a rollback brought it back. */
export function hasCompleted(view: Pick<View, 'tasksOfService'>, job: Service): boolean {
  // Run 0 without a schedule means that the job is not going to run, as after a rollback or for a template, so nothing waits for it.
  if (jobRunOf(job) === 0 && scheduleOf(job.spec) === undefined) return true;
  for (const { run, status } of view.tasksOfService(job.id))
    if (status.state === 'complete' && run !== jobRunOf(job)) return true;
  return jobStateOf(view, job).state === 'complete';
}

/** Returns the restart attempts after which the job has failed. With 0 it is restarted without end, but counts as failed at once. */
const attemptsOf = ({ spec }: Task): number => spec.RestartPolicy?.MaxAttempts ?? 0;

function hasFailed(task: Task): boolean {
  const { spec, restarts = 0 } = task;
  // the task before has failed, and may be deleted already
  if (attemptsOf(task) === 0 && restarts > 0) return true;
  return (
    isFailure(task.status.state) &&
    (spec.RestartPolicy?.Condition === 'none' ||
      hasFailedForGood(task) ||
      restarts >= attemptsOf(task))
  );
}

const errorOf = (task: Task): string =>
  isFailure(task.status.state) ? (task.status.err ?? task.status.message) : 'a task has failed';
