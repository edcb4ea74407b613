/** Where a task is in its life. */
import { isTerminal, isWanted, taskStateRank } from '../task-state.ts';
import type { Task } from './objects.ts';

/** A task is assigned to its node from the scheduler's confirmation until it is deleted. */
export const isAssigned = (task: Task | undefined): task is Task =>
  task !== undefined &&
  task.nodeId !== '' &&
  taskStateRank[task.status.state] >= taskStateRank.assigned;

/** Whether the task's container exists or will soon, so that it has its addresses. */
export const isHere = (task: Task | undefined): task is Task =>
  isAssigned(task) && !isTerminal(task.status.state);

export const isWaiting = (task: Task): boolean =>
  task.status.state === 'pending' && isWanted(task.desired);

/** The task ended by itself, not by a manager's request or with its node. */
export const endedItself = ({ status: { state }, endedInOutage }: Task): boolean =>
  !endedInOutage && (state === 'complete' || state === 'failed' || state === 'rejected');
