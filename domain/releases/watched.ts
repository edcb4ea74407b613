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
    // a node that has returned may have yet to report that a reboot has stopped the task
    const since = Math.max(runningAt, view.node(nodeId)?.backAt ?? 0);
    return isWanted(desired) && isNodeUp(view, nodeId) && since <= watch.from;
  };
  // a release may be planned before its services, for example before a job gets the tasks of its next run
  const isSettled = ({ id }: Service): boolean =>
    planService(view, id, { now, newId: () => 'none' }).changes.length === 0;
  // no release waits for the runs of a scheduled job
  const services = servicesOf(view, stack).filter(({ spec }) => !spec.Labels['natswarm.schedule']);
  return (
    services.every(({ id }) => [...view.tasksOfService(id)].every(isWatched)) &&
    services.every(isSettled)
  );
}
