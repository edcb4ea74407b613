import { limits } from '../../common/limits.ts';
import { shortIdOf } from '../../model/container-id.ts';
import type { Task, TaskStatus } from '../../model/objects.ts';
import { isUnhealthy, lacksUnnamedVolumes, runsHealthy } from '../../model/task-status.ts';
import { quorumOfTask } from '../replicas/quorum.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';
import { isAdvance, isTerminal, taskStateRank } from '../../common/task-state.ts';

/** The result of a status report. `foreign` lists the reported tasks that belong to other nodes. */
export interface Reported {
  readonly changes: readonly Change[];
  readonly foreign: readonly string[];
}

/**
 * Returns the changes for one node's task status reports. These updates are dropped:
 * - updates of unknown tasks, which have been deleted;
 * - updates of tasks that belong to other nodes;
 * - updates with nothing new, because reports can arrive twice or late.
 *
 * The other updates are still applied: if the whole report were refused, the node would repeat the report forever.
 */
export function taskReports(
  view: View,
  ctx: Context,
  nodeId: string,
  updates: readonly { readonly taskId: string; readonly status: TaskStatus }[],
): Reported {
  const foreign: string[] = [];
  const changes = updates.flatMap(({ taskId, status }) => {
    const task = view.task(taskId);
    if (task === undefined) return [];
    if (task.nodeId !== nodeId) {
      foreign.push(taskId);
      return [];
    }
    // A status is stored if it advances the task's state, or has news within the same state.
    const isUpdate =
      advancesState(task, status) ||
      isProgress(task, status, ctx.now) ||
      isHealthUpdate(view, task, status);
    if (!isUpdate) return unnamedVolumeChanges(task, status);
    return statusChange(view, task, status, ctx.now);
  });
  return { changes, foreign };
}

/** Returns the change that stores a status. It also records when the task began to run or recovered, and whether an outage ended it. */
function statusChange(view: View, task: Task, status: TaskStatus, now: number): Change {
  const hasRecovered = isUnhealthy(task) && runsHealthy({ status });
  const runningAt = task.runningAt ?? (status.state === 'running' ? now : undefined);
  return patchOf('task', task.id, {
    status: withPlausibleTime(withoutForeignContainer(view, task.nodeId, status), now),
    ...(runningAt !== undefined && { runningAt }),
    ...(hasRecovered && { recoveredAt: now }),
    ...(isEndInOutage(view, task, status, now) && { endedInOutage: true }),
  });
}

/**
 * Reports whether a task's exit was found shortly after its node returned from an outage. A reboot stops containers with any exit
 * code, which reveals nothing about the application. A job's task does not count, because its exit is its outcome.
 */
function isEndInOutage(view: View, task: Task, status: TaskStatus, now: number): boolean {
  const { state, exitedBeforeShutdown } = status;
  if (exitedBeforeShutdown) return false;
  const backAt = view.node(task.nodeId)?.backAt ?? 0;
  const isSoonAfterReturn = task.meta.createdAt < backAt && now < backAt + limits.findingMs;
  return (
    isSoonAfterReturn && task.desired === 'running' && (state === 'failed' || state === 'complete')
  );
}

/** Drops the status's `container` if another node has already reported that container ID, because containers are looked up by ID. */
function withoutForeignContainer(view: View, nodeId: string, status: TaskStatus): TaskStatus {
  const id = shortIdOf(status.container?.id);
  const holders = id === undefined ? [] : [...view.where('task', 'container', id)];
  if (holders.every((task) => task.nodeId === nodeId)) return status;
  const { container: _, ...rest } = status;
  return rest;
}

const advancesState = (task: Task, status: TaskStatus): boolean =>
  taskStateRank[status.state] !== undefined &&
  !isTerminal(task.status.state) &&
  isAdvance(task.status.state, status.state);

/** Reports whether a status has a new progress text (in `err`) for a preparing task. Each text costs a log record, so this is throttled. */
const isProgress = (task: Task, status: TaskStatus, now: number): boolean =>
  status.state === 'preparing' &&
  task.status.state === 'preparing' &&
  status.err !== task.status.err &&
  now - task.meta.updatedAt >= limits.progressEveryMsMin;

/**
 * Reports whether a status updates the health of a running member of a replicated database. The state stays the same, so the node's
 * timestamps show which report is the newest. A recovery is stored even if the failure before it is unknown, because that report may
 * still arrive.
 */
function isHealthUpdate(view: View, task: Task, status: TaskStatus): boolean {
  if (task.status.state !== 'running' || status.state !== 'running') return false;
  // Only members keep running while unhealthy. So such a task counts even if its service has lost the label since.
  const isDatabaseMember =
    isUnhealthy(task) || isUnhealthy({ status }) || quorumOfTask(view, task) !== undefined;
  return isDatabaseMember && status.at > task.status.at;
}

/** Returns the change that adds a container's anonymous volumes. An upgraded node reports them once for a container that already runs. */
function unnamedVolumeChanges({ id, status: stored }: Task, status: TaskStatus): readonly Change[] {
  const { unnamedVolumes } = status.container ?? {};
  if (!unnamedVolumes || !stored.container || !lacksUnnamedVolumes(stored, status)) return [];
  const container = { ...stored.container, unnamedVolumes };
  return [patchOf('task', id, { status: { ...stored, container } })];
}

/** Replaces a timestamp that is too far in the future with the manager's time, because it would sort the task after all others. */
const withPlausibleTime = (status: TaskStatus, now: number): TaskStatus => ({
  ...status,
  at: status.at <= now + limits.reportAheadMsMax ? Math.max(status.at, 0) : now,
});
