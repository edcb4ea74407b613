// Collects what the rules on a service's status read from the store, so that several rules can share one pass over its tasks.

import type { Service, Task } from '../model/objects.ts';
import { reasonOf } from '../model/task-status.ts';
import { healthIn, presentSlots } from '../orchestration/replicas/exits.ts';
import type { Health } from '../orchestration/replicas/health.ts';
import type { SlotKey } from '../orchestration/replicas/slot.ts';
import type { View } from '../store/view.ts';
import { isFailure, isWanted } from '../common/task-state.ts';

/** The tasks of one slot, the newest first. */
export type TaskHistory = readonly [Task, ...Task[]];

export interface ObservedService {
  readonly service: Service;
  /** Its tasks, except abandoned ones. */
  readonly tasks: readonly Task[];
  /** The slots in use, without abandoned tasks. The slot with the newest task comes first. */
  readonly slots: readonly TaskHistory[];
  /** The slots in use, with their abandoned tasks. */
  readonly wholeSlots: readonly TaskHistory[];
  readonly replicas: readonly Health[];
  readonly healthBySlot: ReadonlyMap<SlotKey, Health>;
}

/** Reports whether the task is kept on a node that is down. It looks as if it ran, but its service does not count it. */
export const isStranded = (task: Task): boolean => reasonOf(task) === 'stranded';
export const hasFailed = ({ status }: Task): boolean => isFailure(status.state);
export const hasCompleted = ({ status }: Task): boolean => status.state === 'complete';
export const hasExited = (task: Task): boolean => hasFailed(task) || hasCompleted(task);
/** Reports whether the task runs and is not unhealthy. The last health check of a stranded task is outdated, and does not count. */
export const isRunning = (task: Task): boolean =>
  task.status.state === 'running' && reasonOf(task) !== 'unhealthy';
export const isServing = (task: Task): boolean => isRunning(task) && isWanted(task.desired);
export const isLive = (task: Task): boolean => isServing(task) && !isStranded(task);
export const isUnscheduled = ({ status }: Task): boolean =>
  status.state === 'pending' && Boolean(status.err);

/**
 * Reports whether a replaced task was last seen running on a node that is down. Nobody can stop it, so it would be a surplus for a day.
 * A removed node does not count as down, because the leader marks its tasks as orphaned at once.
 */
const isAbandoned = (view: View, { desired, status, nodeId }: Task): boolean =>
  status.state === 'running' && !isWanted(desired) && view.node(nodeId)?.status.state === 'down';

/** Returns the service with its tasks, slots and replicas. The slots of a job are those of its last run. */
export function observeService(view: View, service: Service, now: number): ObservedService {
  const present = presentSlots(view, service);
  const all = [...view.tasksOfService(service.id)];
  const isCounted = (task: Task): boolean => !isAbandoned(view, task);
  const tasks = all.filter(isCounted);
  const historiesOf = (isIncluded: (task: Task) => boolean): readonly TaskHistory[] =>
    present
      .map((slot) =>
        slot.tasks.filter((one) => one.desired !== 'remove' && isIncluded(one)).reverse(),
      )
      .filter((history): history is [Task, ...Task[]] => history.length > 0)
      // A global service needs no task on a node that is down.
      .filter(([latest]) => !(service.spec.Mode.Global && isStranded(latest)))
      .sort(([a], [b]) => b.meta.createdAt - a.meta.createdAt);
  const slots = historiesOf(isCounted);
  const healthBySlot = new Map(present.map((slot) => [slot.key, healthIn(view, slot, now)]));
  return {
    service,
    tasks,
    slots,
    wholeSlots: tasks.length === all.length ? slots : historiesOf(() => true),
    replicas: [...healthBySlot.values()],
    healthBySlot,
  };
}
