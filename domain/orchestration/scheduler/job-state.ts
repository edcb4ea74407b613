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
  const { completedCount, incompleteTasks } = progressOf(view, job);
  const failed = incompleteTasks.find(hasFailed);
  if (failed !== undefined) return { state: 'failed', error: errorOf(failed) };
  const isInProgress = incompleteTasks.some(({ desired }) => isWanted(desired));
  const isLost = incompleteTasks.some(({ desired }) => !isWanted(desired));
  const total = job.spec.Mode.ReplicatedJob?.TotalCompletions;
  // A global job has no total. It is complete when no task is in progress, and at least one has completed.
  if (total === undefined && isInProgress) return { state: 'working' };
  if (completedCount >= (total ?? 1)) return { state: 'complete' };
  return isLost
    ? { state: 'failed', error: 'a task has lost its node, and is not restarted' }
    : { state: 'working' };
}

interface JobProgress {
  /** The number of slots in which a task has completed. A global job has one slot for each node. */
  readonly completedCount: number;
  /** For each other slot, the task that decides the slot's state. */
  readonly incompleteTasks: readonly Task[];
}

/** Sorts the slots of the job's present run into complete and incomplete ones. */
function progressOf(view: Pick<View, 'tasksOfService'>, job: Service): JobProgress {
  const completedSlots = new Set<number | string>();
  const decisiveTasks = new Map<number | string, Task>();
  for (const task of view.tasksOfService(job.id)) {
    if (task.run !== jobRunOf(job) || task.desired === 'remove') continue;
    const slot = isGlobal(job) ? task.nodeId : task.slot;
    if (task.status.state === 'complete') completedSlots.add(slot);
    else if (decidesInsteadOf(task, decisiveTasks.get(slot))) decisiveTasks.set(slot, task);
  }
  const incompleteTasks = [...decisiveTasks]
    .filter(([slot]) => !completedSlots.has(slot))
    .map(([, task]) => task);
  return { completedCount: completedSlots.size, incompleteTasks };
}

/**
 * Reports whether a task decides its slot's state instead of an earlier task. Normally the newest task decides. Without `MaxAttempts`,
 * the first failed task decides, although it is restarted at once.
 */
const decidesInsteadOf = (task: Task, earlier: Task | undefined): boolean =>
  earlier === undefined || attemptsOf(task) > 0 || !hasFailed(earlier);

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
  // A restart shows that an earlier task has failed, even if that task has been deleted already.
  if (attemptsOf(task) === 0 && restarts > 0) return true;
  if (!isFailure(task.status.state)) return false;
  if (spec.RestartPolicy?.Condition === 'none' || hasFailedForGood(task)) return true;
  return restarts >= attemptsOf(task);
}

const errorOf = (task: Task): string =>
  isFailure(task.status.state) ? (task.status.err ?? task.status.message) : 'a task has failed';
