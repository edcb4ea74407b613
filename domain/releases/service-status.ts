// Computes a service's status. Only managers do that; clients request the result with `service.status` or `service.health`.
// An `ObservedService` has three views of the tasks: `tasks` is the flat list, `slots` has each replica's tasks with the newest first,
// and `replicas` has each replica's health. The health of a replica on a lost node is `unknown`.
// The status has two reasons: `TaskReason` describes only the tasks, and `Reason` also takes the service's update into account.

import type { ServiceStatus } from '../model/api-service.ts';
import {
  areTasksDone,
  isUpdatePaused,
  type ServiceReason,
  type TaskReason,
  taskCounts,
} from '../model/convergence.ts';
import { isJob, jobEndOf } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import { taskTally } from '../model/task-tally.ts';
import {
  areAllUnknown,
  type Health,
  isUnknown,
  isHealthyReplica,
} from '../orchestration/replicas/health.ts';
import { canEnd } from '../spec/labels/compose.ts';
import { isJobTemplate } from '../spec/job-template.ts';
import { isWanted } from '../common/task-state.ts';
import {
  hasCompleted,
  hasFailed,
  isRunning,
  isServing,
  isStranded,
  isUnscheduled,
  type ObservedService,
  type TaskHistory,
} from './observed-service.ts';

/** A busy node may report an exit this late, ms. */
const reportMs = 2_000;

interface TaskFacts {
  /** The running tasks as Docker counts them, or the completed ones of a job. */
  readonly running: number;
  readonly desired: number;
  /** The slots whose last task has exited with code 0. */
  readonly exited: number;
  /** The running tasks that are being stopped or removed. */
  readonly leaving: number;
  readonly hasLoop: boolean;
}

/**
 * Returns the status of a service.
 * @param isUpdateDue the leader has yet to act on the service's spec
 */
export function serviceStatusOf(
  { service, tasks, slots, replicas }: ObservedService,
  isUpdateDue = false,
): ServiceStatus {
  const { spec } = service;
  const { running, desired } = taskCounts({
    Spec: spec,
    ServiceStatus: taskTally(spec.Mode, service, tasks),
  });
  // Replicas on lost nodes are ignored, unless all replicas are on lost nodes.
  const judged = areAllUnknown(replicas) ? replicas : replicas.filter((one) => !isUnknown(one));
  const hasLoop = judged.some(({ state, loop }) => state !== 'ended' && loop.length > 0);
  const exited = slots.filter(([latest]) => hasCompleted(latest)).length;
  const { length: leaving } = tasks.filter(
    (task) => isRunning(task) && !isStranded(task) && !isWanted(task.desired),
  );
  const TaskReason = taskReasonOf(service, slots, { running, desired, exited, leaving, hasLoop });
  const hasSurplus = TaskReason === 'running' && running > desired;
  const ofTasks = hasSurplus ? 'stopping' : TaskReason;
  const error = errorIn(slots, hasLoop);
  const MonitorMs = isJob(service) ? 0 : remainingMonitorMs(service, judged);
  return {
    Reason: updateReasonOf(service, ofTasks, isUpdateDue) ?? ofTasks,
    TaskReason,
    Running: running,
    Desired: desired,
    Exited: exited,
    ...(isJobTemplate(spec) && { IsTemplate: true }),
    ...(error !== undefined && { Error: error }),
    ...(MonitorMs > 0 && { MonitorMs }),
  };
}

/** Reports whether the only tasks that a service lacks are between two regular runs. */
export const isResting = (replicas: readonly Health[], desired: number): boolean =>
  replicas.some(({ state }) => state === 'resting') &&
  replicas.filter((one) => isHealthyReplica(one) || isUnknown(one)).length >= desired;

/** Returns what a missing replica waits for, or else why its predecessor failed, or else the cause of a restart loop. */
function errorIn(slots: readonly TaskHistory[], hasLoop: boolean): string | undefined {
  const missing = slots.filter(([latest]) => !isRunning(latest) || isStranded(latest));
  const suspects = [
    ...missing.map(([latest]) => latest),
    ...missing.map(([, previous]) => previous),
    ...(hasLoop ? slots.flat().filter(hasFailed) : []),
  ];
  return suspects.find((task) => task?.status.err)?.status.err;
}

/**
 * Returns the time until all replicas have run for `--update-monitor`, ms. All tasks count, not only the tasks of the present update,
 * because any later change of the service ends an update.
 */
function remainingMonitorMs({ spec }: Service, replicas: readonly Health[]): number {
  const monitorMs = (spec.UpdateConfig?.Monitor || 5e9) / 1e6 + reportMs;
  return replicas
    .filter(({ state }) => state === 'up' || state === 'recovering' || state === 'unknown')
    .reduce((left, { forMs }) => Math.max(left, monitorMs - forMs), 0);
}

/** Returns the reason that the service's update gives, or undefined if its tasks alone decide. */
function updateReasonOf(
  service: Service,
  ofTasks: ServiceReason,
  isUpdateDue: boolean,
): ServiceReason | undefined {
  const { state } = service.updateStatus ?? {};
  if (isJob(service)) return isUpdateDue && ofTasks === 'completed' ? 'starting' : undefined;
  if (isUpdatePaused(state)) return 'paused';
  if (state === 'rollback_started') return 'rolling-back';
  if (state === 'updating' || isUpdateDue) return 'updating';
  return state === 'rollback_completed' && areTasksDone(ofTasks) ? 'rolled-back' : undefined;
}

/** Returns the reason that the tasks give, without regard to updates. The first condition that holds decides. */
function taskReasonOf(
  service: Service,
  slots: readonly TaskHistory[],
  { running, desired, exited, leaving, hasLoop }: TaskFacts,
): TaskReason {
  const { spec } = service;
  // A job template is reported like a service with 0 replicas. A new reason code would break programs that handle every existing code.
  if (isJobTemplate(spec)) return 'running';
  if (spec.Labels['natswarm.schedule'] !== undefined) return 'scheduled';
  const outcome = isJob(service) ? jobEndOf(service)?.outcome : undefined;
  if (outcome !== undefined && outcome !== 'succeeded') return 'failed';
  const { Condition, MaxAttempts = 0 } = spec.TaskTemplate.RestartPolicy ?? {};
  const neverRestarts = Condition === 'none';
  // These are the latest tasks of the slots that do not serve.
  const notServing = slots.flatMap((slot) => (slot.some(isServing) ? [] : slot[0]));
  if (neverRestarts && notServing.some(hasFailed)) return 'failed';
  if (isJob(service) && running >= desired) return 'completed';
  if (hasLoop) return 'restart-loop';

  // The service has converged if each desired replica serves, or has exited cleanly and is allowed to.
  const serving = isJob(service) ? running : Math.max(0, running - leaving);
  const finished = canEnd(spec) && !isJob(service) ? exited : 0;
  // Docker's count of desired tasks omits a global service's tasks during their restart delay.
  const awaitsRestart = spec.Mode.Global && notServing.some((task) => task.desired === 'ready');
  if (serving + finished >= desired && !awaitsRestart) {
    const allServe = serving >= desired && serving !== 0;
    return finished > 0 && !allServe ? 'exited' : 'running';
  }

  // A replacement is stored before its predecessor is shut down. So if a slot's latest task has ended, no replacement will follow.
  const endedForGood = notServing.filter((task) => !isWanted(task.desired));
  if (MaxAttempts > 0 && endedForGood.some(hasFailed)) return 'failed';
  if (neverRestarts && !endedForGood.every(hasCompleted)) return 'stopped';
  if (isJob(service) && slots.some(([latest]) => isRunning(latest))) return 'in-progress';
  const yetToStart = notServing.filter((task) => isWanted(task.desired));
  return yetToStart.every(isUnscheduled) ? 'pending' : 'starting';
}
