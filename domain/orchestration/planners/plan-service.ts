import { limits } from '../../common/limits.ts';
import { isGlobal, isJob } from '../../model/mode.ts';
import { isAttachment } from '../network/attachable.ts';
import type { Change } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';
import { isTerminal } from '../../common/task-state.ts';
import { stopUnchecked } from './canaries.ts';
import { moveFromDrained } from './drain.ts';
import { withEvidence } from './evidence.ts';
import { reconcileGlobal } from './global.ts';
import { pruneHistory } from './history.ts';
import { reconcileJob } from './job.ts';
import { stopUnprepared } from './job-before.ts';
import { expiryOf } from './job-end.ts';
import type { Plan } from './plan.ts';
import { reconcileReplicas } from './replicated.ts';
import { isSteady, promote, repairSlot } from './restart.ts';
import { isOver, ServicePlanBuilder } from './service-plan-builder.ts';
import { advanceUpdate, beginUpdate } from './update.ts';
import { countUpdateFailures } from './update-failure.ts';
import { followAttendance, isUnattended } from './attendance.ts';

/**
 * Plans all changes that one service needs now, of its tasks and of its update. Called when the service, one of its tasks
 * or a relevant node changed, at `wakeAt`, and with the ID of a deleted service until its last task is gone. Planned
 * again on its own result, at the same time, it changes nothing. Costs O(tasks of the service), and O(nodes) for a
 * global one.
 */
export function planService(view: View, serviceId: string, ctx: Context): Plan {
  const service = view.service(serviceId);
  if (service === undefined) return planRemoved(view, serviceId, ctx);
  // A finished job is removed when its `natswarm.job.retain` time is over, and a `natswarm run` when its client is gone.
  if (expiryOf(service) <= ctx.now || isUnattended(service, ctx.now))
    return { changes: [{ op: 'delete', kind: 'service', id: serviceId }], wakeAt: ctx.now };
  const builder = new ServicePlanBuilder(view, service, ctx);
  // If the failures do not fit into one plan, the next plan counts the rest before anything is restarted.
  if (!countUpdateFailures(builder)) {
    builder.wake(ctx.now);
    return builder.plan();
  }
  // These stop an update whose pre-update job has failed, or whose URL check has timed out.
  stopUnprepared(builder);
  stopUnchecked(builder);
  followAttendance(builder);
  if (isJob(service)) reconcileJob(builder);
  else reconcileAndUpdate(builder);
  for (const slot of builder.slots.values()) {
    // Such a slot has no replacement waiting to start, and no history to prune.
    if (slot.tasks.length === 1 && slot.tasks[0]?.desired === 'running') continue;
    promote(builder, slot);
    pruneHistory(builder, slot);
  }
  return withEvidence(view, service, builder.plan(), ctx);
}

/** Reconciles the slots of a service that is not a job, repairs them, and advances its rolling update. */
function reconcileAndUpdate(builder: ServicePlanBuilder): void {
  const slots = isGlobal(builder.service) ? reconcileGlobal(builder) : reconcileReplicas(builder);
  const unsteadySlots = slots.filter((slot) => !isSteady(builder, slot));
  // An update for a new spec begins first, because the tasks that it replaces need not move. The second call begins the move.
  beginUpdate(builder, unsteadySlots);
  moveFromDrained(builder, unsteadySlots);
  beginUpdate(builder, unsteadySlots);
  for (const slot of unsteadySlots) repairSlot(builder, slot);
  advanceUpdate(builder, slots, unsteadySlots);
}

/** Stops the tasks of a deleted service, and deletes those that have stopped. Attachments stay until they end. */
function planRemoved(view: View, serviceId: string, ctx: Context): Plan {
  const changes: Change[] = [];
  for (const task of view.tasksOfService(serviceId)) {
    if (changes.length >= limits.planChangesMax) return { changes, wakeAt: ctx.now };
    const isAttached = isAttachment(task);
    if (isAttached ? isTerminal(task.status.state) : isOver(view, task))
      changes.push({ op: 'delete', kind: 'task', id: task.id });
    else if (task.desired !== 'remove' && !isAttached)
      changes.push({ op: 'patch', kind: 'task', id: task.id, fields: { desired: 'remove' } });
  }
  return { changes };
}
