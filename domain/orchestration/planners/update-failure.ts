import { limits } from '../../common/limits.ts';
import type { Service, Task, UpdateState } from '../../model/objects.ts';
import { endedItself } from '../../model/task-phase.ts';
import { servicesOfQuorum } from '../replicas/quorum.ts';
import { hasFinished } from '../../spec/labels/compose.ts';
import { quorumOf } from '../../spec/labels/quorum.ts';
import { isWanted } from '../../common/task-state.ts';
import { outdatedTasksOf } from './dirty.ts';
import { isGated, rollbackSpecOf } from './gates.ts';
import type { ServiceFields } from './next-version.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { isActive, isRollback, type Rollout, rolloutOf, updateVersionOf } from './update-state.ts';

/**
 * Counts tasks of this update that ended too early, and pauses or rolls back when there are too many. Each task is counted only once,
 * because the same plan also shuts it down. Returns false if more tasks have failed than fit into one plan.
 */
export function countUpdateFailures(builder: ServicePlanBuilder): boolean {
  const { service } = builder;
  const progress = service.updateProgress;
  const rollout = rolloutOf(service);
  if (!isActive(service) || progress === undefined || rollout.action === 'continue') return true;
  const early = [...builder.slots.values()].flatMap((slot) =>
    slot.tasks
      .filter((task) => endedEarly(service, task, rollout.monitorMs))
      .map((task) => ({ slot, task })),
  );
  const counted = early.slice(0, limits.planChangesMax - 1);
  let { failed } = progress;
  for (const { slot, task } of counted) {
    failed += 1;
    builder.shutdown(slot, task);
    // Swarm's ratio is a 32-bit float.
    if (Math.fround(failed / progress.total) <= Math.fround(rollout.failureRatioMax)) continue;
    builder.patchService({ updateProgress: { ...progress, failed } });
    stopUpdate(builder, rollout, `failure or early termination of task ${task.id}`);
    return true;
  }
  if (failed > progress.failed) builder.patchService({ updateProgress: { ...progress, failed } });
  return counted.length === early.length;
}

/** Reports whether a task of this update exited while it was monitored. A canary is monitored until the gates have passed. */
function endedEarly(service: Service, task: Task, monitorMs: number): boolean {
  if (updateVersionOf(task) !== service.specVersion) return false;
  if (!isWanted(task.desired) || !endedItself(task)) return false;
  if (hasFinished(task) && !isGated(service)) return false;
  if (task.runningAt === undefined || isGated(service)) return true;
  return task.meta.updatedAt - task.runningAt <= monitorMs;
}

/** Applies the failure action, also to the other members of a replicated database that have yet to take the change. */
export function stopUpdate(builder: ServicePlanBuilder, { action }: Rollout, cause: string): void {
  const { service, now } = builder;
  for (const peer of outdatedPeers(builder)) {
    const ofPeer = `failure of the update of ${service.spec.Name}, a member of the same cluster`;
    builder.patchOther(peer.id, failedUpdateFields(peer, rolloutOf(peer).action, ofPeer, now));
  }
  builder.patchService(failedUpdateFields(service, action, cause, now));
}

const isUpdating = ({ updateStatus, moving }: Service): boolean =>
  updateStatus?.state === 'updating' && moving === undefined;

function outdatedPeers({ view, service }: ServicePlanBuilder): readonly Service[] {
  if (!isUpdating(service)) return [];
  return servicesOfQuorum(view, quorumOf(service.spec)).filter(
    (peer) => peer.id !== service.id && isUpdating(peer) && outdatedTasksOf(view, peer).length > 0,
  );
}

/** Returns the fields of a service whose update has failed. A rollback is never rolled back. */
function failedUpdateFields(
  service: Service,
  action: Rollout['action'],
  cause: string,
  now: number,
): ServiceFields {
  const status = (state: UpdateState, what: string) =>
    withStatus(service, state, `${what} due to ${cause}`, now);
  if (isRollback(service))
    return status('rollback_paused', action === 'rollback' ? 'rollback paused' : 'update paused');
  // moves of tasks have no previous spec
  const previous = service.moving === undefined ? rollbackSpecOf(service) : undefined;
  if (action !== 'rollback' || previous === undefined) return status('paused', 'update paused');
  return {
    ...status('rollback_started', 'update rolled back'),
    spec: previous,
    changedAt: now,
    specVersion: service.specVersion + 1,
    previousSpec: undefined,
    updateProgress: undefined,
  };
}

const withStatus = (service: Service, state: UpdateState, message: string, now: number) => ({
  updateStatus: { state, message, startedAt: service.updateStatus?.startedAt ?? now },
});

/** Sets the service's update status in the plan, and keeps the update's start time. */
export function setStatus(builder: ServicePlanBuilder, state: UpdateState, message: string): void {
  builder.patchService(withStatus(builder.service, state, message, builder.now));
}

/**
 * Returns the message of a completed rollback. An automatic rollback that found nothing to replace ends at once. It keeps its present
 * message, because users would otherwise never see the cause.
 */
export function rollbackMessage({ updateStatus, updateProgress, previousSpec }: Service): string {
  // Only an automatic rollback has a cause. It clears `previousSpec`, whereas a requested rollback stores the abandoned spec there.
  const hasCause = updateProgress === undefined && previousSpec === undefined;
  return (hasCause && updateStatus?.message) || 'rollback completed';
}
