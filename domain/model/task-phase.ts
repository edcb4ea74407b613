// Predicates for the phases of a task's life cycle.
import { isTerminal, isWanted, taskStateRank } from '../common/task-state.ts';
import type { Task } from './objects.ts';
import { isUnhealthy } from './task-status.ts';

/** Reports whether a task is assigned to its node, which it is from the scheduler's confirmation until it is deleted. */
export const isAssigned = (task: Task | undefined): task is Task =>
  task !== undefined &&
  task.nodeId !== '' &&
  taskStateRank[task.status.state] >= taskStateRank.assigned;

/** Reports whether a task is assigned and has not ended. Its container then exists or soon will, and it holds its addresses. */
export const isLiveOnNode = (task: Task | undefined): task is Task =>
  isAssigned(task) && !isTerminal(task.status.state);

/** Reports whether a task should stop, and its node has not reported the end yet. */
export const isStopping = (task: Task | undefined): boolean =>
  isLiveOnNode(task) && !isWanted(task.desired);

/** Reports whether the task's node has put it into service, and has not reported it unhealthy since. */
export const passesChecks = (task: Task): boolean => task.isServing === true && !isUnhealthy(task);

/** Reports whether a task should run, and waits for the scheduler. */
export const isWaiting = (task: Task): boolean =>
  task.status.state === 'pending' && isWanted(task.desired);

/** Reports whether a task waits, and its error says why it cannot be placed. */
export const isRefused = (task: Task): boolean => isWaiting(task) && task.status.err !== undefined;

/** Reports whether a task should run, and has no container yet. */
export const awaitsContainer = ({ desired, status }: Task): boolean =>
  isWanted(desired) && taskStateRank[status.state] < taskStateRank.ready;

/** Reports whether a task ended by itself, rather than at a manager's request or in its node's outage. */
export const endedItself = ({ status: { state }, endedInOutage }: Task): boolean =>
  !endedInOutage && (state === 'complete' || state === 'failed' || state === 'rejected');

export const startFailureText = 'starting container failed';

/**
 * Reports whether a status proves that the container never started. Nodes send no code when the engine refuses a start, only Swarm's
 * fixed text. Any other failure may follow a start. So may a rejection with an exit code: a daemon that stopped before it had
 * reported the start finds the container's exit afterwards.
 */
export const isStartFailure = ({ state, err = '', container }: Task['status']): boolean =>
  (state === 'rejected' && !container?.exitCode) ||
  (state === 'failed' && err.startsWith(startFailureText));

/** Reports whether the task is known to have ended before a container ran. From `starting` on, a status names the container. */
export function endedUnstarted({ runningAt, status }: Task): boolean {
  if (runningAt !== undefined) return false;
  if (status.state === 'failed') return isStartFailure(status);
  return ['rejected', 'shutdown'].includes(status.state) && status.container === undefined;
}

/** Reports whether it is still undecided if the task's container will start. That includes a container that is not healthy yet. */
export const awaitsStart = ({ runningAt, status }: Task): boolean =>
  runningAt === undefined && !isTerminal(status.state);

/** Reports whether the task's container is known to have started. A short task may never be reported as running. */
export const hasStarted = (task: Task): boolean =>
  task.runningAt !== undefined || (endedItself(task) && !isStartFailure(task.status));
