/** Tells nodes which tasks may outlast a failing health check (`actors/agent/health-grace.ts`). */
import { levelOf, safeDefaultsLevel } from '../format/levels.ts';
import type { Cluster, Service, Task } from '../model/objects.ts';
import { isHere } from '../model/task-phase.ts';
import { isMemberSpec } from '../spec/quorum-label.ts';
import type { Applied } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { rolloutOf } from './update-state.ts';

/** An earlier leader would drop the report that a member is unhealthy, and keep sending it clients. */
const takesReports = (cluster: Cluster | undefined): boolean =>
  levelOf(cluster) >= safeDefaultsLevel;

const monitorMsOf = (service: Service | undefined): number | undefined =>
  service && isMemberSpec(service.spec) ? rolloutOf(service).monitorMs : undefined;

/** Adds `memberMonitorMs` to the assignment of a member. */
export function withMemberMonitor(view: View, task: Task): Task {
  const memberMonitorMs = monitorMsOf(view.service(task.serviceId));
  return memberMonitorMs && takesReports(view.cluster()) ? { ...task, memberMonitorMs } : task;
}

/** Returns the tasks whose `memberMonitorMs` may have changed with this transaction. */
export function tasksWithNewMonitor(view: View, applied: readonly Applied[]): readonly Task[] {
  const serviceIds = applied.flatMap(({ kind, id, before, after }) => {
    if (kind === 'service') return monitorMsOf(before) === monitorMsOf(after) ? [] : id;
    if (kind !== 'cluster' || takesReports(before) === takesReports(after)) return [];
    return [...view.list('service')].flatMap((one) => (isMemberSpec(one.spec) ? one.id : []));
  });
  return serviceIds.flatMap((id) => [...view.tasksOfService(id)].filter(isHere));
}
