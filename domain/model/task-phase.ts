/** Where a task is in its life. */
import { isTerminal, isWanted, taskStateRank } from '../task-state.ts';
import type { Task } from './objects.ts';
import { isUnhealthy } from './task-status.ts';

/** A task is assigned to its node from the scheduler's confirmation until it is deleted. */
export const isAssigned = (task: Task | undefined): task is Task =>
  task !== undefined &&
  task.nodeId !== '' &&
  taskStateRank[task.status.state] >= taskStateRank.assigned;

/** Whether the task's container exists or will soon, so that it has its addresses. */
export const isHere = (task: Task | undefined): task is Task =>
  isAssigned(task) && !isTerminal(task.status.state);

/** The task was told to stop, and its node has not reported the end yet. */
export const isStopping = (task: Task | undefined): boolean =>
  isHere(task) && !isWanted(task.desired);

/** Its node has put it into service, and has not reported it unhealthy since. */
export const passesChecks = (task: Task): boolean => task.isServing === true && !isUnhealthy(task);

export const isWaiting = (task: Task): boolean =>
  task.status.state === 'pending' && isWanted(task.desired);

/** The task should run, and has no container yet. */
export const isOnItsWay = ({ desired, status }: Task): boolean =>
  isWanted(desired) && taskStateRank[status.state] < taskStateRank.ready;

/** The task ended by itself, not by a manager's request or with its node. */
export const endedItself = ({ status: { state }, endedInOutage }: Task): boolean =>
  !endedInOutage && (state === 'complete' || state === 'failed' || state === 'rejected');

export const startFailureText = 'starting container failed';

/**
 * Nodes of all versions send no code for the engine's refusal, only Swarm's fixed words. Any other failure may follow a start. So may a
 * rejection with an exit code: a daemon that stopped before it had reported the start finds the container's exit afterwards.
 */
export const isStartFailure = ({ state, err = '', container }: Task['status']): boolean =>
  (state === 'rejected' && !container?.exitCode) ||
  (state === 'failed' && err.startsWith(startFailureText));

/** Whether the task is known to have ended without a container that ran. From `starting` on, a status names the container. */
export function endedUnstarted({ runningAt, status }: Task): boolean {
  if (runningAt !== undefined) return false;
  if (status.state === 'failed') return isStartFailure(status);
  return ['rejected', 'shutdown'].includes(status.state) && status.container === undefined;
}

/** Whether it is still open if the task's container will start. A container that is not healthy yet counts as open too. */
export const awaitsStart = ({ runningAt, status }: Task): boolean =>
  runningAt === undefined && !isTerminal(status.state);

/** Whether the task's container is known to have started. A short task may never be reported as running. */
export const hasStarted = (task: Task): boolean =>
  task.runningAt !== undefined || (endedItself(task) && !isStartFailure(task.status));
