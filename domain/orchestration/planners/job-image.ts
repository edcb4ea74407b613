/** Replaces the task of a dispatched job that has taken a new image (`job-builds.ts`), if that task waits on a node for the old one. */
import { imageIdentity, imageOfService } from '../images/in-use.ts';
import type { Task } from '../../model/objects.ts';
import { compact } from '../../common/compact.ts';
import { isWanted, taskStateRank } from '../../common/task-state.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { newestOf, type Slot } from '../replicas/slot.ts';

function outdatedTaskOf({ service }: ServicePlanBuilder, slot: Slot): Task | undefined {
  const task = service.dispatch && newestOf(slot);
  if (task === undefined || task.nodeId === '' || task.status.container !== undefined)
    return undefined;
  const isOutdated = imageIdentity(task.spec.ContainerSpec) !== imageOfService(service);
  return isOutdated && task.runningAt === undefined ? task : undefined;
}

/**
 * Replaces the slot's task if it waits for the old image. The task may have started since its last report, so it is stopped first, and
 * replaced only after its node has reported that it had no container.
 */
export function changeImage(builder: ServicePlanBuilder, slot: Slot): void {
  const task = outdatedTaskOf(builder, slot);
  if (task === undefined) return;
  const { status, replaces, restarts } = task;
  if (taskStateRank[status.state] < taskStateRank.ready) builder.shutdown(slot, task);
  else if (status.state === 'shutdown') {
    // In the job's history, it would count as a task that may have run.
    builder.delete(slot, task);
    builder.create(slot, { desired: 'complete', ...compact({ replaces, restarts }) });
  }
}

/** Reports whether the slot waits for its node to confirm that the task with the old image has stopped. */
export function isChangingImage(builder: ServicePlanBuilder, slot: Slot): boolean {
  const task = outdatedTaskOf(builder, slot);
  return task !== undefined && !isWanted(task.desired) && builder.mayStillRun(task);
}
