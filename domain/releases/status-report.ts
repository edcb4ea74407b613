// The response of `service.status`: a service's status, with what only a plan of the service reveals.

import type { ApiServiceStatus } from '../model/api-service.ts';
import { isGlobal, isJob } from '../model/mode.ts';
import { isDown } from '../model/node-state.ts';
import type { Service } from '../model/objects.ts';
import { reasonText } from '../model/reason.ts';
import { serviceReasons } from '../orchestration/planners/reasons.ts';
import type { View } from '../store/view.ts';
import {
  hasCompleted,
  hasExited,
  isStranded,
  observeService,
  type TaskHistory,
} from './observed-service.ts';
import { serviceStatusOf } from './service-status.ts';

/** Returns the status of a service with the reasons of its pending changes. It costs a plan of the service. */
export function statusReportOf(view: View, service: Service, now: number): ApiServiceStatus {
  const { id, spec, updateStatus: update } = service;
  const reasons = serviceReasons(view, id, now);
  // `isUpdateDue` means that the leader has yet to act on the service's spec.
  const isUpdateDue = reasons.some(({ kind }) => {
    // A global service's task count is unknown until its tasks exist.
    if (kind === 'tasks-not-created') return isGlobal(service);
    return !update && kind.startsWith('update-');
  });
  const observed = observeService(view, service, now);
  const status = serviceStatusOf(observed, isUpdateDue);
  const isPending = status.Reason === 'pending';
  const Lost = countsLostTasks(service, status.Reason)
    ? observed.wholeSlots.filter((slot) => isLost(view, service, slot)).length
    : 0;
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

/** Reports whether lost tasks may never be replaced. That is so in jobs without a schedule, and in pending services that never restart. */
function countsLostTasks(service: Service, reason: ApiServiceStatus['Reason']): boolean {
  if (isJob(service)) return reason !== 'scheduled';
  const { Mode, TaskTemplate } = service.spec;
  if (!Mode.Replicated) return false;
  return TaskTemplate.RestartPolicy?.Condition === 'none' && reason === 'pending';
}

/** Reports whether the slot's last task was lost with its node, and has no replacement. */
function isLost(view: View, { spec }: Service, slot: TaskHistory): boolean {
  const [latest] = slot;
  if (!latest.nodeId || hasExited(latest) || slot.some(hasCompleted)) return false;
  if (isStranded(latest)) return true;
  if (slot.some(({ desired }) => desired !== 'shutdown')) return false;
  const node = view.node(latest.nodeId);
  if (isDown(node) && latest.status.state !== 'shutdown') return true;
  // A node that returns stops the task, which must not turn a global job into a success.
  return spec.Mode.GlobalJob !== undefined && node?.spec.Availability !== 'drain';
}
