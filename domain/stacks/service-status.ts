// A service's status, from the health of its replicas. It reads Docker's API objects, so clients can apply it to managers that lack `service.status`.

import { compareText } from '../ids.ts';
import {
  isUpdatePaused,
  type ServiceReason,
  type TaskReason,
  taskCounts,
} from '../model/convergence.ts';
import type { ApiService, ApiTask } from '../model/docker-api.ts';
import type { TaskExit } from '../model/objects.ts';
import {
  areAllUnknown,
  type Health,
  healthOf,
  isUnknown,
  isWell,
  restartDelayMs,
} from '../replicas/health.ts';
import { sameData } from '../same-data.ts';
import { mayFinish } from '../spec/compose-labels.ts';
import { isJobTemplate } from '../spec/job-template.ts';

export interface ServiceStatus {
  readonly Reason: ServiceReason;
  /** The reason without regard to updates: the tasks of a paused update may all run, or all fail. */
  readonly TaskReason: TaskReason;
  /** For a job, its completed tasks. */
  readonly Running: number;
  readonly Desired: number;
  /** Slots whose last task has exited with code 0. */
  readonly Exited: number;
  /** It is a job template, which needs no tasks. */
  readonly IsTemplate?: boolean;
  /** What a task waits for, or why its predecessor failed. */
  readonly Error?: string;
  /** The time until its newest task has run for the update's monitor period, and an exit would be known, ms. Absent afterwards. */
  readonly MonitorMs?: number;
}

export interface StatusContext {
  /** Wall clock, ms. */
  readonly now: number;
  /** The leader has yet to act on the spec. Docker's objects do not show that. */
  readonly isBehind?: boolean;
  /** Managers know more exits than the task history shows. */
  readonly replicas?: readonly Health[];
}

/** A slot's tasks, the newest first. */
type Slot = readonly ApiTask[];
type Spec = ApiService['Spec'];

/** A busy node may report an exit this late, ms. */
const reportMs = 2_000;

/** @param tasks the service's own; `service` needs its `ServiceStatus` */
export function serviceStatusOf(
  service: ApiService,
  tasks: readonly ApiTask[],
  { now, isBehind = false, replicas = replicasFrom(service, tasks, now) }: StatusContext,
): ServiceStatus {
  const { running, desired } = taskCounts(service);
  const slots = slotsOf(service, tasks);
  const judged = areAllUnknown(replicas) ? replicas : replicas.filter((one) => !isUnknown(one));
  const hasLoop = judged.some(({ state, loop }) => state !== 'ended' && loop.length > 0);
  const exited = slots.filter(([latest]) => latest?.Status.State === 'complete').length;
  // Docker's count includes tasks that are being stopped or removed, and for a day those of a lost node
  const isCounted = (task: ApiTask): boolean => isRunning(task) && !isStranded(task);
  const leaving = tasks.filter((task) => isCounted(task) && !isWanted(task)).length;
  const TaskReason = taskReasonOf(service, slots, { exited, leaving, hasLoop });
  const isSurplus = TaskReason === 'running' && running > desired;
  const ofTasks = isSurplus ? 'stopping' : TaskReason;
  const open = slots.filter(([latest]) => !isRunning(latest) || isStranded(latest));
  const crashed = hasLoop ? slots.flat().filter(hasFailed) : [];
  const suspects = [...open.map(([latest]) => latest), ...open.map(([, last]) => last), ...crashed];
  const error = suspects.find((task) => task?.Status.Err)?.Status.Err;
  // any later change ends an update, so this covers every task, whatever has started it
  const monitorMs = (service.Spec.UpdateConfig?.Monitor || 5e9) / 1e6 + reportMs;
  const MonitorMs = (isJob(service.Spec) ? [] : judged)
    .filter(({ state }) => state === 'up' || state === 'recovering' || state === 'unknown')
    .reduce((left, { forMs }) => Math.max(left, monitorMs - forMs), 0);
  return {
    Reason: updateReasonOf(service, ofTasks, isBehind) ?? ofTasks,
    TaskReason,
    Running: running,
    Desired: desired,
    Exited: exited,
    ...(isJobTemplate(service.Spec) && { IsTemplate: true }),
    ...(error !== undefined && { Error: error }),
    ...(MonitorMs > 0 && { MonitorMs }),
  };
}

/** The only tasks that it lacks are between two regular runs. */
export const isResting = (replicas: readonly Health[], desired: number): boolean =>
  replicas.some(({ state }) => state === 'resting') &&
  replicas.filter((one) => isWell(one) || isUnknown(one)).length >= desired;

/** Whether the tasks run, or have exited as their restart policy allows. */
export const areTasksDone = (reason: ServiceReason): boolean =>
  reason === 'running' || reason === 'exited';

function updateReasonOf(
  { Spec: spec, UpdateStatus: update }: ApiService,
  ofTasks: ServiceReason,
  isBehind: boolean,
): ServiceReason | undefined {
  if (isJob(spec)) return isBehind && ofTasks === 'completed' ? 'starting' : undefined;
  if (isUpdatePaused(update?.State)) return 'paused';
  if (update?.State === 'rollback_started') return 'rolling-back';
  if (update?.State === 'updating' || isBehind) return 'updating';
  const isRolledBack = update?.State === 'rollback_completed' && areTasksDone(ofTasks);
  return isRolledBack ? 'rolled-back' : undefined;
}

function taskReasonOf(
  service: ApiService,
  slots: readonly Slot[],
  { exited, leaving, hasLoop }: { exited: number; leaving: number; hasLoop: boolean },
): TaskReason {
  const { Spec: spec } = service;
  // A template is like a service with 0 replicas. A code of its own would break programs that handle every code.
  if (isJobTemplate(spec)) return 'running';
  if (spec.Labels?.['natswarm.schedule'] !== undefined) return 'scheduled';
  if ((service.JobStatus?.Result?.Outcome ?? 'succeeded') !== 'succeeded') return 'failed';
  const { running, desired } = taskCounts(service);
  const { Condition, MaxAttempts = 0 } = spec.TaskTemplate.RestartPolicy ?? {};
  const down = slots.flatMap((slot) => (slot.some(isServing) ? [] : slot.slice(0, 1)));
  const failed = down.filter(hasFailed);
  if (Condition === 'none' && failed.length > 0) return 'failed';
  if (isJob(spec) && running >= desired) return 'completed';
  if (hasLoop) return 'restart-loop';
  const serving = isJob(spec) ? running : Math.max(0, running - leaving);
  const finished = canEnd(spec) && !isJob(spec) ? exited : 0;
  // Docker's count of desired tasks omits a global service's tasks during their restart delay
  const isDelayed = spec.Mode.Global && down.some(({ DesiredState }) => DesiredState === 'ready');
  if (serving + finished >= desired && !isDelayed)
    return finished > 0 && (serving < desired || serving === 0) ? 'exited' : 'running';
  // a replacement is written before its predecessor is shut down
  if (MaxAttempts > 0 && !failed.every(isWanted)) return 'failed';
  if (Condition === 'none' && down.some(wasStopped)) return 'stopped';
  if (isJob(spec) && slots.some(([latest]) => isRunning(latest))) return 'in-progress';
  return down.filter(isWanted).every(isUnscheduled) ? 'pending' : 'starting';
}

/** The replicas' health, as far as the task history shows it. */
export function replicasFrom(
  service: ApiService,
  tasks: readonly ApiTask[],
  now: number,
): readonly Health[] {
  const { TaskTemplate: template } = service.Spec;
  const hasAttempts = isJob(service.Spec) && Boolean(template.RestartPolicy?.MaxAttempts);
  const policy = { delayMs: restartDelayMs(template), hasAttempts };
  const exitOf = (task: ApiTask): TaskExit => ({
    state: task.Status.State as TaskExit['state'],
    at: changedAt(task),
    // a replacement is created at the start of its restart delay
    ranMs: changedAt(task) - Date.parse(task.CreatedAt) - policy.delayMs,
  });
  return slotsOf(service, tasks).flatMap((slot) => {
    const task = slot.find(isWanted);
    if (task === undefined) return [];
    const ended = slot.filter((one) => hasExited(one) && sameData(one.Spec, task.Spec));
    const run = { isWanted: true, isRunning: isRunning(task), since: changedAt(task) };
    const downSince = isStranded(task) ? changedAt(task) : undefined;
    return healthOf({ ...run, ...policy, downSince, exits: ended.map(exitOf).reverse() }, now);
  });
}

/** By the leader's clock, whereas `Status.Timestamp` is the node's. */
export const changedAt = ({ UpdatedAt }: ApiTask): number => Date.parse(UpdatedAt ?? '') || 0;
export const hasExited = (task: ApiTask): boolean =>
  hasFailed(task) || task.Status.State === 'complete';
const isRunning = (task: ApiTask | undefined): boolean =>
  task?.Status.State === 'running' && task.Status.Reason !== 'unhealthy';
export const isStranded = (task: ApiTask | undefined): boolean =>
  task?.Status.Reason === 'stranded';
export const isWanted = ({ DesiredState }: ApiTask): boolean =>
  DesiredState !== 'shutdown' && DesiredState !== 'remove';
export const isServing = (task: ApiTask): boolean => isRunning(task) && isWanted(task);
export const isLive = (task: ApiTask): boolean => isServing(task) && !isStranded(task);
export const isUnscheduled = ({ Status }: ApiTask): boolean =>
  Status.State === 'pending' && Status.Err !== undefined;
const wasStopped = (task: ApiTask): boolean => !isWanted(task) && task.Status.State !== 'complete';
export const hasFailed = ({ Status }: ApiTask): boolean =>
  Status.State === 'failed' || Status.State === 'rejected';

export const isJob = ({ Mode }: Spec): boolean => Boolean(Mode.ReplicatedJob ?? Mode.GlobalJob);

/** Whether a task that ended well is left as it is. */
export const canEnd = ({ TaskTemplate: task, Labels: labels }: Spec): boolean =>
  mayFinish(labels ?? {}) || /^(?:none|on-failure)$/.test(task.RestartPolicy?.Condition ?? '');

const runOf = (one: ApiService['JobStatus']): number => one?.JobIteration?.Index ?? 0;

/** The slots in use. Of a job, only the tasks of its last run count. */
export function slotsOf(service: ApiService, tasks: readonly ApiTask[]): readonly Slot[] {
  const { Global, GlobalJob } = service.Spec.Mode;
  const sorted = tasks
    .filter((task) => task.DesiredState !== 'remove' && runOf(task) === runOf(service.JobStatus))
    .sort((a, b) => compareText(b.CreatedAt, a.CreatedAt));
  const slots = Map.groupBy(sorted, (task) => ((Global ?? GlobalJob) ? task.NodeID : task.Slot));
  // a global service needs no task on a node that is down
  return [...slots.values()].filter(([latest]) => !(Global && isStranded(latest)));
}
