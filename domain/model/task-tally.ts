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
  const complete = new Set<number | string>();
  let running = 0;
  let wanted = 0;
  for (const task of tasks) {
    if (isOfJob && task.run !== jobRunOf(service)) continue;
    // `plainFields` returns undefined if a damaged record's status is not an object.
    const { state, reason } = plainFields(task.status) ?? {};
    if (state === 'running' && reason !== 'unhealthy' && !task.isStranded) running += 1;
    // a slot may have two finished tasks if the node of the first was lost for a while
    if (state === 'complete') complete.add(Mode.GlobalJob === undefined ? task.slot : task.nodeId);
    if (Mode.Global && task.isStranded) continue;
    if (isOfJob ? task.desired === 'complete' && state !== 'complete' : task.desired === 'running')
      wanted += 1;
  }
  return {
    RunningTasks: running,
    DesiredTasks: Mode.Replicated?.Replicas ?? Mode.ReplicatedJob?.MaxConcurrent ?? wanted,
    CompletedTasks: isOfJob ? complete.size : 0,
  };
}
