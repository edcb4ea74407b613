import { isOutdated } from '../../model/node-state.ts';
import type { Task } from '../../model/objects.ts';
import type { Reason } from '../../model/reason.ts';
import { endedItself, isLiveOnNode } from '../../model/task-phase.ts';
import { newestOf, type Slot } from '../replicas/slot.ts';
import { hostOfNode } from '../../store/lookups.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { writerWaitOf } from './sole-writer.ts';

/** Returns the slot's "step" of the update: the newest up-to-date task that an update created in it, if there is one. */
export const stepOf = (builder: ServicePlanBuilder, slot: Slot): Task | undefined =>
  slot.tasks.findLast((t) => t.byUpdate === true && t.desired !== 'remove' && !builder.isDirty(t));

export const ranAt = (task: Task): number | undefined =>
  task.runningAt ?? (task.status.state === 'running' ? task.status.at : undefined);

export const isStepPending = (task: Task): boolean =>
  ranAt(task) === undefined && isWanted(task.desired) && !isTerminal(task.status.state);

/** Reports whether the slot's task with the present spec has ended and was not restarted. */
export function hasFailedForGood(builder: ServicePlanBuilder, slot: Slot): boolean {
  const task = newestOf(slot);
  if (task === undefined || isWanted(task.desired) || !endedItself(task)) return false;
  return (task.takenOverBy ?? task.specVersion) === builder.service.specVersion;
}

/**
 * Returns why an update leaves a task alone: nothing can stop it, because its node is outdated or has lost its daemon. Its successor would
 * run beside it, or wait for its data while it gets no clients.
 */
export function nodeWaitOf({ view }: ServicePlanBuilder, task: Task): Reason | undefined {
  if (isOutdated(view.node(task.nodeId)) && isLiveOnNode(task))
    return { kind: 'update-node', node: hostOfNode(view, task.nodeId) };
  return writerWaitOf(view, task);
}
