import { plainFields } from '../common/same-data.ts';
import { isJob, jobRunOf } from './mode.ts';
import type { Service, Task } from './objects.ts';
import type { ServiceSpec } from './spec.ts';

/** Counts a service's tasks for `ServiceStatus` in Docker's API. For a job, only its last run counts. */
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
