import type { Service, Task } from '../model/objects.ts';
import { planService } from '../orchestration/planners/plan-service.ts';
import { isNodeUp } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { isTerminal, isWanted } from '../common/task-state.ts';
import { servicesOf } from './content.ts';

/** The time in which a successful release saw all its services run, ms. */
interface Watch {
  readonly from: number;
  readonly until: number;
}

/**
 * Reports whether the stack has exactly the tasks that it had during the watch, and none is about to start or stop.
 * An unchanged deploy can then succeed at once, without watching them again.
 */
export function hasOnlyWatchedTasks(view: View, stack: string, watch: Watch, now: number): boolean {
  const isWatched = ({ status, desired, nodeId, runningAt = now, meta }: Task): boolean => {
    if (isTerminal(status.state)) return meta.updatedAt <= watch.until;
    // A node that has returned from an outage may not have reported yet that a reboot stopped the task. So the task counts as
    // running only since the later of its start and that return.
    const runningSince = Math.max(runningAt, view.node(nodeId)?.backAt ?? 0);
    return isWanted(desired) && isNodeUp(view, nodeId) && runningSince <= watch.from;
  };
  // A dry run of the service's planner must find nothing to do. The release may be checked before, say, a job gets its next tasks.
  const isSettled = ({ id }: Service): boolean =>
    planService(view, id, { now, newId: () => 'none' }).changes.length === 0;
  // no release waits for the runs of a scheduled job
  const services = servicesOf(view, stack).filter(({ spec }) => !spec.Labels['natswarm.schedule']);
  return (
    services.every(({ id }) => [...view.tasksOfService(id)].every(isWatched)) &&
    services.every(isSettled)
  );
}
