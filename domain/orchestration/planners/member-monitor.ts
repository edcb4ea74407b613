// A member of a replicated database keeps running when its health check fails (`actors/agent/health-grace.ts`). Its node learns that
// from `memberMonitorMs` in the task's assignment.
import type { Service, Task } from '../../model/objects.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import type { Applied } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { rolloutOf } from './update-state.ts';

const monitorMsOf = (service: Service | undefined): number | undefined =>
  service && isMemberSpec(service.spec) ? rolloutOf(service).monitorMs : undefined;

/** Adds `memberMonitorMs` to the assignment of a member. */
export function withMemberMonitor(view: View, task: Task): Task {
  const memberMonitorMs = monitorMsOf(view.service(task.serviceId));
  return memberMonitorMs ? { ...task, memberMonitorMs } : task;
}

/** Returns the tasks whose `memberMonitorMs` may have changed with this transaction. */
export function tasksWithNewMonitor(view: View, applied: readonly Applied[]): readonly Task[] {
  return applied.flatMap(({ kind, id, before, after }) =>
    kind === 'service' && monitorMsOf(before) !== monitorMsOf(after)
      ? [...view.tasksOfService(id)].filter(isLiveOnNode)
      : [],
  );
}
