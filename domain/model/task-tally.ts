import { plainFields } from '../common/same-data.ts';
import { isJob, jobRunOf } from './mode.ts';
import type { Service, Task } from './objects.ts';
import type { ServiceSpec } from './spec.ts';

/**
 * Counts a service's tasks for `ServiceStatus` in Docker's API. For a job, only the tasks of its last run count.
 * - `RunningTasks`: the running tasks, except unhealthy and stranded tasks. A "stranded" task stays on a node that is down after its grace
 *   period has ended, so its state `running` may be outdated.
 * - `DesiredTasks`: the spec's `Replicas`, or `MaxConcurrent` for a replicated job. Global modes have no such number, so `wanted` is used.
 *   That counts a global service's tasks that should run and are not stranded, or a global job's tasks that have yet to complete.
 * - `CompletedTasks`: a job's slots (for a global job, its nodes) that have a completed task. It is 0 for other services.
 * @param Mode The service's mode. It is passed separately, so that a caller can substitute a default for an unreadable stored mode.
 */
export function taskTally(
  Mode: ServiceSpec['Mode'],
  service: Service,
  tasks: Iterable<Task>,
): Record<'RunningTasks' | 'DesiredTasks' | 'CompletedTasks', number> {
  const isOfJob = isJob({ spec: { Mode } });
  // This is a set, because a slot may have two completed tasks if the node of the first was lost for a while.
  const completedSlots = new Set<number | string>();
  let running = 0;
  let wanted = 0;
  for (const task of tasks) {
    if (isOfJob && task.run !== jobRunOf(service)) continue;
    // `plainFields` returns undefined if a damaged record's status is not an object.
    const { state, reason } = plainFields(task.status) ?? {};

    const isRunning = state === 'running' && reason !== 'unhealthy' && !task.isStranded;
    if (isRunning) running += 1;

    const isComplete = state === 'complete';
    if (isComplete) completedSlots.add(Mode.GlobalJob === undefined ? task.slot : task.nodeId);

    const isStrandedGlobalTask = Mode.Global && task.isStranded;
    const shouldRun = isOfJob
      ? task.desired === 'complete' && !isComplete
      : task.desired === 'running';
    if (shouldRun && !isStrandedGlobalTask) wanted += 1;
  }
  return {
    RunningTasks: running,
    DesiredTasks: Mode.Replicated?.Replicas ?? Mode.ReplicatedJob?.MaxConcurrent ?? wanted,
    CompletedTasks: isOfJob ? completedSlots.size : 0,
  };
}
