/**
 * Keeps one failed task of each service, its "evidence", beyond the task history, so that its container and log can still be read:
 *
 * - of a scheduled job, the last one that failed;
 * - of any other service, the first failure of the latest restart loop.
 *
 * A "series" is a slot's successive exits with no recovery between them. A restart loop is a series with more than one exit.
 *
 * A task is kept only at the moment when its service's plan deletes it, and that plan is otherwise unchanged.
 */
import { limits } from '../../common/limits.ts';
import { isJob } from '../../model/mode.ts';
import { type Service, type Task, taskName } from '../../model/objects.ts';
import { endedItself } from '../../model/task-phase.ts';
import { exitsAfter } from '../replicas/exits.ts';
import { endsSeries, failureWindowMs } from '../replicas/health.ts';
import { slotsOf } from '../replicas/slot.ts';
import { sameData } from '../../common/same-data.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import type { Change } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';
import { isFailure } from '../../common/task-state.ts';
import { retainedDonor } from '../volume-placement/takeover.ts';
import { historyLimit } from './history.ts';
import type { Plan } from './plan.ts';

/**
 * If the plan deletes a task that should be kept, this adds a change that stores the task as evidence. The added change comes first, so
 * the evidence is not lost if only the beginning of the plan is written.
 */
export function withEvidence(view: View, service: Service, plan: Plan, { now }: Context): Plan {
  const deleted = new Set(
    plan.changes.flatMap((one) => (one.op === 'delete' && one.kind === 'task' ? one.id : [])),
  );
  if (deleted.size === 0) return plan;
  const keptTask = view.get('evidence', service.id)?.task;
  let best = keptTask;
  for (const task of candidatesOf(view, service, deleted))
    if (mayBeKept(view, task, now) && (best === undefined || supersedes(service, task, best)))
      best = task;
  if (best === undefined || best === keptTask) return plan;
  const object = { id: service.id, task: { ...best, desired: 'shutdown' as const } };
  const changes: Change[] = [{ op: 'put', kind: 'evidence', object }, ...plan.changes];
  // If the plan is now too large, its last change is left to the next plan.
  return changes.length <= limits.planChangesMax
    ? { ...plan, changes }
    : { ...plan, changes: changes.slice(0, -1), wakeAt: now };
}

/** Deletes the kept tasks that may no longer stay. Their nodes then remove the containers. */
export function planEvidence(view: View, { now }: Context): Plan {
  const changes: Change[] = [];
  let wakeAt = Number.POSITIVE_INFINITY;
  for (const { id, task } of view.list('evidence')) {
    if (changes.length >= limits.planChangesMax) return { changes, wakeAt: now };
    if (mayBeKept(view, task, now)) wakeAt = Math.min(wakeAt, expiryOf(task));
    else changes.push({ op: 'delete', kind: 'evidence', id });
  }
  return { changes, ...(Number.isFinite(wakeAt) && { wakeAt }) };
}

/** Returns when the leader recorded the task's end, ms. The time in the status is not used, because it is from the node's clock. */
const endedAt = ({ meta }: Task): number => meta.updatedAt;

const expiryOf = (task: Task): number => endedAt(task) + limits.evidenceRetentionMs;

function mayBeKept(view: View, task: Task, now: number): boolean {
  const service = view.service(task.serviceId);
  const node = view.node(task.nodeId);
  if (service === undefined || node === undefined) return false;
  const isRecent = now < expiryOf(task);
  const hasHistory = historyLimit(view) > 1;
  const hasDiskSpace = node.lowDisk === undefined;
  // A "donor" is a task whose anonymous volumes a new task on the same node takes over. A kept donor would pass on outdated data.
  const isDonor = retainedDonor(view, service, [task]) !== undefined;
  return isRecent && hasHistory && hasDiskSpace && !isDonor;
}

const hasFailed = (task: Task): boolean => endedItself(task) && isFailure(task.status.state);

/** Returns those of the deleted tasks that their service would keep, the earliest failure first. */
function candidatesOf(view: View, service: Service, deleted: ReadonlySet<string>): readonly Task[] {
  const tasks = [...view.tasksOfService(service.id)];
  const failed = tasks.filter(hasFailed).sort((a, b) => endedAt(a) - endedAt(b));
  const isDeleted = ({ id }: Task): boolean => deleted.has(id);
  if (scheduleOf(service.spec) !== undefined) return failed.slice(-1).filter(isDeleted);
  const firstFailures = failed.filter((task) => isDeleted(task) && isFirstFailure(task));
  // A job's single failure counts too, because a rerun deletes it after a successful retry.
  if (firstFailures.length === 0 || isJob(service)) return firstFailures;
  const slots = slotsOf(service, tasks.filter(endedItself));
  const repeated = new Set([...slots.values()].flatMap((slot) => followedInSeries(slot.tasks)));
  return firstFailures.filter((task) => repeated.has(task));
}

/** Returns those of a slot's exited tasks whose series the next exit continues. Only such a task can have begun a restart loop. */
const followedInSeries = (exitedTasks: readonly Task[]): readonly Task[] =>
  exitedTasks.filter((_, i) => {
    const successor = exitedTasks[i + 1];
    return seriesOf(successor).length > 1;
  });

/** Returns the last exits of a task's slot since it last recovered, ending with the task's own. */
function seriesOf(task: Task | undefined): NonNullable<Task['exits']> {
  const exits = task === undefined ? [] : exitsAfter(task);
  const start = exits.findLastIndex(({ ranMs }, i) => endsSeries(ranMs, exits.slice(0, i)));
  return exits.slice(Math.max(0, start));
}

/** Reports whether the task is the first failure of its series. A crash counts even after rejected tasks, which have no log. */
function isFirstFailure(task: Task): boolean {
  const earlier = seriesOf(task).slice(0, -1);
  return !earlier.some(({ state }) => state === 'failed' || state === task.status.state);
}

/**
 * Reports whether `task` should replace the kept one. The later failure wins, except among replicas that begin to fail together: the
 * first of them is the likely cause.
 */
function supersedes(service: Service, task: Task, evidenceTask: Task): boolean {
  const laterByMs = endedAt(task) - endedAt(evidenceTask);
  const isSameIncident =
    scheduleOf(service.spec) === undefined &&
    task.run === evidenceTask.run &&
    taskName(task) !== taskName(evidenceTask) &&
    Math.abs(laterByMs) < failureWindowMs &&
    sameData(task.spec, evidenceTask.spec);
  return isSameIncident ? laterByMs < 0 : laterByMs > 0;
}
