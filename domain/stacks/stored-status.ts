// Applies the rule of `service-status.ts` to the store's objects.

import type { ApiServiceStatus } from '../model/api-service.ts';
import type { ApiService, ApiTask } from '../model/docker-api.ts';
import { isJob, jobResultView, jobRunOf } from '../model/mode.ts';
import { isDown } from '../model/node-state.ts';
import type { Service, Task } from '../model/objects.ts';
import { reasonText } from '../model/reason.ts';
import { reasonOf } from '../model/task-status.ts';
import { taskTally } from '../model/task-tally.ts';
import { replicasIn } from '../replicas/exits.ts';
import { serviceReasons } from '../orchestrate/reasons.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../task-state.ts';
import { isStranded, hasExited, serviceStatusOf, slotsOf } from './service-status.ts';

const timeText = (ms = 0): string => new Date(ms).toJSON() ?? '';

export const apiTask = (task: Task): ApiTask => ({
  ServiceID: task.serviceId,
  Slot: task.slot,
  NodeID: task.nodeId,
  CreatedAt: timeText(task.meta.createdAt),
  UpdatedAt: timeText(task.meta.updatedAt),
  DesiredState: task.desired,
  JobIteration: { Index: task.run ?? 0 },
  Spec: task.spec,
  Status: {
    State: task.status.state,
    ...(task.status.err && { Err: task.status.err }),
    Reason: reasonOf(task),
  },
});

export function apiService(service: Service, tasks: readonly Task[]): ApiService {
  const { id, spec, updateStatus: update } = service;
  return {
    ID: id,
    Version: { Index: 0 },
    Spec: spec,
    ServiceStatus: taskTally(spec.Mode, service, tasks),
    ...(isJob(service) && {
      JobStatus: { JobIteration: { Index: jobRunOf(service) }, ...jobResultView(service) },
    }),
    ...(update && {
      UpdateStatus: {
        State: update.state,
        Message: update.message,
        StartedAt: timeText(update.startedAt),
      },
    }),
  };
}

/** Counts the slots whose last task was lost with its node, and has no replacement. */
function lostSlots(view: View, service: ApiService): number {
  const tasks = [...view.tasksOfService(service.ID)].map(apiTask);
  return slotsOf(service, tasks).filter((slot) => {
    const [latest] = slot;
    if (!latest?.NodeID || hasExited(latest)) return false;
    if (slot.some(({ Status }) => Status.State === 'complete')) return false;
    if (isStranded(latest)) return true;
    if (slot.some(({ DesiredState }) => DesiredState !== 'shutdown')) return false;
    const node = view.node(latest.NodeID);
    if (isDown(node) && latest.Status.State !== 'shutdown') return true;
    // a node that returns stops the task, which must not turn a global job into a success
    return service.Spec.Mode.GlobalJob !== undefined && node?.spec.Availability !== 'drain';
  }).length;
}

/** Costs a plan of the service. */
export function storedStatusOf(view: View, service: Service, now: number): ApiServiceStatus {
  const { id, spec, updateStatus: update } = service;
  // nobody can stop these, so they would be a surplus for a day
  const isLost = ({ desired, status, nodeId }: Task): boolean =>
    status.state === 'running' && !isWanted(desired) && view.node(nodeId)?.status.state === 'down';
  const tasks = [...view.tasksOfService(id)].filter((task) => !isLost(task));
  const reasons = serviceReasons(view, id, now);
  const replicas = replicasIn(view, service, now);
  const shown = apiService(service, tasks);
  // a global service's task count is unknown until its tasks exist
  const isUncounted = spec.Mode.Global !== undefined || spec.Mode.GlobalJob !== undefined;
  const isBehind = reasons.some(({ kind }) =>
    kind === 'tasks-not-created' ? isUncounted : update === undefined && kind.startsWith('update-'),
  );
  const status = serviceStatusOf(shown, tasks.map(apiTask), { now, isBehind, replicas });
  const runsOnce = spec.Mode.Replicated && spec.TaskTemplate.RestartPolicy?.Condition === 'none';
  const isPending = status.Reason === 'pending';
  const mayLose = isJob(service) ? status.Reason !== 'scheduled' : runsOnce && isPending;
  const Lost = mayLose ? lostSlots(view, shown) : 0;
  return {
    ID: id,
    Name: spec.Name,
    ...status,
    ...(Lost > 0 && { Lost, Error: status.Error ?? 'a task was lost with its node' }),
    ...(Lost > 0 && isPending && { Reason: 'stopped', TaskReason: 'stopped' }),
    ...(update && { Update: update.state }),
    Reasons: reasons.map(reasonText),
  };
}
