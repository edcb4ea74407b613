import { limits } from '../limits.ts';
import { shortIdOf } from '../model/container-id.ts';
import type { Task, TaskStatus } from '../model/objects.ts';
import { isUnhealthy, lacksUnnamedVolumes, runsHealthy } from '../model/task-status.ts';
import { quorumOfTask } from '../replicas/quorum.ts';
import { type Change, patchOf } from '../store/changes.ts';
import type { Context, View } from '../store/view.ts';
import { isAdvance, isTerminal, taskStateRank } from '../task-state.ts';

/** The result of a report. `foreign` has its tasks of other nodes. */
export interface Reported {
  readonly changes: readonly Change[];
  readonly foreign: readonly string[];
}

/**
 * Applies status reports of one node. It drops states that do not advance, because reports can arrive twice or late, and tasks that are
 * unknown, because they were deleted, or belong to other nodes. The rest is applied: if the whole report were refused, the node
 * would repeat it forever.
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
    const isNews =
      accepts(task, status) ||
      isProgress(task, status, ctx.now) ||
      isHealthNews(view, task, status);
    if (!isNews) return unnamedVolumeNews(task, status);
    const hasRecovered = isUnhealthy(task) && runsHealthy({ status });
    const runningAt = task.runningAt ?? (status.state === 'running' ? ctx.now : undefined);
    return patchOf('task', taskId, {
      status: timely(ownOf(view, nodeId, status), ctx.now),
      ...(runningAt !== undefined && { runningAt }),
      ...(hasRecovered && { recoveredAt: ctx.now }),
      ...(isEndInOutage(view, task, status, ctx.now) && { endedInOutage: true }),
    });
  });
  return { changes, foreign };
}

/** A reboot ends containers with any exit code, which says nothing about their application. The end of a job is its outcome. */
function isEndInOutage(view: View, task: Task, status: TaskStatus, now: number): boolean {
  const { state, exitedBeforeShutdown } = status;
  if (exitedBeforeShutdown) return false;
  const backAt = view.node(task.nodeId)?.backAt ?? 0;
  const isFound = task.meta.createdAt < backAt && now < backAt + limits.findingMs;
  return isFound && task.desired === 'running' && (state === 'failed' || state === 'complete');
}

/** Removes a container ID that another node has reported first, since containers are found by it. */
function ownOf(view: View, nodeId: string, status: TaskStatus): TaskStatus {
  const id = shortIdOf(status.container?.id);
  const holders = id === undefined ? [] : [...view.where('task', 'container', id)];
  if (holders.every((task) => task.nodeId === nodeId)) return status;
  const { container: _, ...rest } = status;
  return rest;
}

const accepts = (task: Task, status: TaskStatus): boolean =>
  taskStateRank[status.state] !== undefined &&
  !isTerminal(task.status.state) &&
  isAdvance(task.status.state, status.state);

/** News of a long preparation. Each costs a record, so a node cannot report them faster than users read them. */
const isProgress = (task: Task, status: TaskStatus, now: number): boolean =>
  status.state === 'preparing' &&
  task.status.state === 'preparing' &&
  status.err !== task.status.err &&
  now - task.meta.updatedAt >= limits.progressEveryMsMin;

/**
 * A change of a running member's health. Its state stays the same, so the node's times show which report is the newest. A recovery is
 * stored even if the failure before it is unknown, because that report may still arrive.
 */
function isHealthNews(view: View, task: Task, status: TaskStatus): boolean {
  if (task.status.state !== 'running' || status.state !== 'running') return false;
  // the label may have been removed since the check began to fail
  const isOfMember = [task, { status }].some(isUnhealthy) || quorumOfTask(view, task) !== undefined;
  return isOfMember && status.at > task.status.at;
}

/** An upgraded node reports these once for a container that already runs. Nothing else about the task changes. */
function unnamedVolumeNews({ id, status: known }: Task, status: TaskStatus): readonly Change[] {
  const { unnamedVolumes } = status.container ?? {};
  if (!unnamedVolumes || !known.container || !lacksUnnamedVolumes(known, status)) return [];
  const container = { ...known.container, unnamedVolumes };
  return [patchOf('task', id, { status: { ...known, container } })];
}

/** Limits the time to the manager's own, because a later one would sort the task after all others. */
const timely = (status: TaskStatus, now: number): TaskStatus => ({
  ...status,
  at: status.at <= now + limits.reportAheadMsMax ? Math.max(status.at, 0) : now,
});
