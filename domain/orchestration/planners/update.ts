// Rolling updates and rollbacks (swarm-compat §4.7). `beginUpdate` counts the slots to update, and `advanceUpdate` updates a few of them
// in each plan. The progress is stored in the tasks (`byUpdate`, `runningAt`) and in the service (`updateStatus`, `updateProgress`), so
// any leader can continue an update.
//
// Terms:
// - A slot is one replica with its successive tasks. A "steady" slot has one task, which needs no restart or update.
// - A "dirty" task is outdated. A "wanted" task has not been told to stop.
// - A "step" is the task that an update has created in a slot. It is "pending" until it runs or fails.
// - "Gates" are the pre-update job, the canaries and the URL check, which must pass before the other slots are updated.
//
// In an update, a slot is first "due", then "busy" until its step and the update delay are over, and then done. While it has both its
// new and its old task, it is "halfway". If another update begins at that moment and the new task also fits its spec, the later update
// continues with that task.
import type { Task } from '../../model/objects.ts';
import { isIdle, newestOf, runs, type Slot, wantedOf } from '../replicas/slot.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import { canariesFirst, canaryIn, monitorCanaries } from './canaries.ts';
import { isGated } from './gates.ts';
import { advanceJobBefore, isUnprepared } from './job-before.ts';
import { membersInTurn } from './member-updates.ts';
import { awaitsRegistry } from './own-registry.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { rollbackMessage, setStatus, stopUpdate } from './update-failure.ts';
import {
  isActive,
  isPaused,
  isRollback,
  isWindowOpen,
  parallelismOf,
  type Rollout,
  rolloutOf,
  startsFirst,
  updateVersionOf,
} from './update-state.ts';
import { hasFailedForGood, isStepPending, nodeWaitOf, ranAt, stepOf } from './update-steps.ts';

/** Starts the update that a new spec requires. The command that set the spec has cleared the status. */
export function beginUpdate(builder: ServicePlanBuilder, slots: readonly Slot[]): void {
  const { service } = builder;
  const { updateProgress: progress } = service;
  const isNewUpdate = service.updateStatus === undefined;
  // A rollback that has just begun is already active, but its slots are not counted yet.
  const isCounted = (progress?.total ?? 0) > 0;
  if (!isNewUpdate && (!isActive(service) || isCounted)) return;
  const total = countSlotsToUpdate(builder, slots);
  if (isNewUpdate && (total > 0 || isUnprepared(builder)))
    setStatus(builder, 'updating', 'update in progress');
  if (total > 0) builder.patchService({ updateProgress: { failed: 0, ...progress, total } });
  else if (isNewUpdate && progress?.hasPassed) builder.patchService({ updateProgress: undefined });
}

/** Counts the slots that take part in the update: those that are outdated or halfway, and those that already have a canary. */
function countSlotsToUpdate(builder: ServicePlanBuilder, slots: readonly Slot[]): number {
  const slotsToUpdate = new Set(
    slots.filter((slot) => needsUpdate(builder, slot) || isHalfway(builder, slot)),
  );
  if (isGated(builder.service))
    for (const slot of builder.slots.values()) if (canaryIn(builder, slot)) slotsToUpdate.add(slot);
  return slotsToUpdate.size;
}

/**
 * Updates the next slots, as parallelism and delay allow, and completes the update after the last one.
 * @param unsteadySlots the slots that are not steady
 */
export function advanceUpdate(
  builder: ServicePlanBuilder,
  slots: readonly Slot[],
  unsteadySlots: readonly Slot[],
): void {
  const rollout = rolloutOf(builder.service);
  const startFirst = startsFirst(builder.view, builder.service);

  // 1. Finish the steps in progress, even if the update is paused.
  monitorCanaries(builder);
  for (const slot of unsteadySlots) {
    if (isActive(builder.service)) takeOver(builder, slot);
    finishStep(builder, slot, startFirst);
  }
  if (isPaused(builder.service)) return builder.note({ kind: 'update-paused' });

  // 2. Find the slots that are due. An earlier update may have begun some of them; the others are fresh.
  const due = new Set(
    unsteadySlots.filter((slot) => isDue(builder, slot, startFirst) && !awaitsNode(builder, slot)),
  );
  const begun: Slot[] = [];
  const fresh: Slot[] = [];
  for (const slot of due) {
    if (isBegun(builder, slot)) begun.push(slot);
    else fresh.push(slot);
  }
  const busyCount = slots.filter((slot) => !due.has(slot) && isBusy(builder, slot, rollout)).length;

  // 3. Queue them. Only fresh slots must wait for the registry, the update window and the gates.
  const hasNothingToStart = fresh.length === 0 && !isUnprepared(builder);
  const mayProceed = hasNothingToStart || advancePreconditions(builder, Math.max(1, fresh.length));
  const admitted = mayProceed ? canariesFirst(builder, fresh.sort(downFirst(builder))) : [];
  const queue = [...begun.sort(downFirst(builder)), ...admitted];

  // 4. Update the next batch. The members of a replicated database take turns by their own rule, instead of `--update-parallelism`.
  const batch = isMemberSpec(builder.service.spec)
    ? membersInTurn(builder, slots, queue)
    : queue.slice(0, Math.max(0, parallelismOf(builder.view, builder.service) - busyCount));
  for (const slot of batch) {
    if (builder.isFull) return builder.wake(builder.now);
    updateSlot(builder, slot, startFirst);
  }
  if (queue.length > 0) return builder.note({ kind: 'update-queued' }, queue.length);

  // 5. Nothing is queued, so end the update if that is possible.
  if (!mayProceed || !isActive(builder.service)) return;
  const wasStopped = stopIfStuck(builder, slots, rollout);
  if (!wasStopped) completeInTime(builder, slots, rollout);
}

/** Reports whether the update must leave the slot alone, because its node cannot stop the old task now. */
const awaitsNode = (builder: ServicePlanBuilder, slot: Slot): boolean =>
  wantedOf(slot).some((task) => nodeWaitOf(builder, task));

/**
 * Stops an update that tolerates failures but can never end, and returns whether it was stopped. That happens if a new task has failed and
 * will not be restarted, and either it is a canary, or the slot's old task is still running.
 */
function stopIfStuck(
  builder: ServicePlanBuilder,
  slots: readonly Slot[],
  rollout: Rollout,
): boolean {
  const isCanary = isGated(builder.service);
  const stuck = slots.find(
    (slot) => hasFailedForGood(builder, slot) && (isCanary || !isIdle(slot)),
  );
  if (stuck === undefined) return false;
  stopUpdate(builder, rollout, `failure or early termination of task ${newestOf(stuck)?.id}`);
  builder.wake(builder.now);
  return true;
}

/**
 * Reports whether the registry, the update window and the pre-update job allow updating more slots. Rollbacks ignore windows.
 * It also starts the pre-update job when that is due, and records in the plan why `count` slots wait.
 */
function advancePreconditions(builder: ServicePlanBuilder, count: number): boolean {
  const { service, wallNow: now } = builder;
  if (awaitsRegistry(builder, count)) return false;
  if (isRollback(service) || isWindowOpen(service, now)) return advanceJobBefore(builder, count);
  const { from } = service.updateWindow ?? { from: now };
  if (now < from) {
    builder.wakeByWall(from);
    builder.note({ kind: 'update-window-closed', opensAt: from }, count);
  } else builder.note({ kind: 'update-window-unknown' }, count);
  return false;
}

/**
 * Reports whether the slot's newest task is outdated, and this update has not created one yet. Slots in which this update's task
 * failed for good stay as they are until the next update.
 */
function needsUpdate(builder: ServicePlanBuilder, slot: Slot): boolean {
  const newest = newestOf(slot);
  if (newest === undefined || newest.specVersion === builder.service.specVersion) return false;
  if (isIdle(slot)) return builder.isDirty(newest);
  return wantedOf(slot).every((task) => builder.isDirty(task));
}

const currentOf = (builder: ServicePlanBuilder, slot: Slot): Task | undefined =>
  wantedOf(slot).find((task) => !builder.isDirty(task));
const oldOf = (builder: ServicePlanBuilder, slot: Slot): Task | undefined =>
  wantedOf(slot).find((task) => builder.isDirty(task));

/** Reports whether the slot's new task exists, and its old one has not been stopped. */
const isHalfway = (builder: ServicePlanBuilder, slot: Slot): boolean =>
  currentOf(builder, slot) !== undefined && oldOf(builder, slot) !== undefined;

/** Reports whether the slot still has to be updated. With start-first, slots that an earlier update left halfway are in progress. */
const isDue = (builder: ServicePlanBuilder, slot: Slot, startFirst: boolean): boolean =>
  needsUpdate(builder, slot) || (!startFirst && inheritedTaskOf(builder, slot) !== undefined);

/** Returns the new task of a slot that an earlier update left halfway, if it fits the present spec. This update continues with it. */
function inheritedTaskOf(builder: ServicePlanBuilder, slot: Slot): Task | undefined {
  const current = currentOf(builder, slot);
  const isOfEarlierUpdate = current?.specVersion !== builder.service.specVersion;
  return isOfEarlierUpdate && oldOf(builder, slot) !== undefined ? current : undefined;
}

/** Makes a task of an earlier update a step of this one, watched by its monitor. */
function takeOver(builder: ServicePlanBuilder, slot: Slot): void {
  const inherited = inheritedTaskOf(builder, slot);
  if (inherited === undefined || !isStepPending(inherited)) return;
  const { specVersion } = builder.service;
  if (updateVersionOf(inherited) !== specVersion)
    builder.patch(slot, inherited, { byUpdate: true, takenOverBy: specVersion });
}

/** Reports whether an earlier update has begun this slot's step. Such steps run in any case, so they count towards parallelism first. */
function isBegun(builder: ServicePlanBuilder, slot: Slot): boolean {
  const inherited = inheritedTaskOf(builder, slot);
  return inherited !== undefined && isStepPending(inherited);
}

/** Returns a comparator that sorts slots without a running task first. */
const downFirst =
  ({ view }: ServicePlanBuilder) =>
  (a: Slot, b: Slot): number =>
    Number(runs(view, a)) - Number(runs(view, b)) || byKey(a, b);
const byKey = ({ key: a }: Slot, { key: b }: Slot): number => (a < b ? -1 : a > b ? 1 : 0);

/** Updates one slot. Stop-first prepares the new task while the old one stops; start-first stops the old one when the new one runs. */
function updateSlot(builder: ServicePlanBuilder, slot: Slot, startFirst: boolean): void {
  const inherited = inheritedTaskOf(builder, slot);
  if (inherited !== undefined) return stopOldTask(builder, slot, inherited);
  const oldTasks = wantedOf(slot);
  const predecessor = oldTasks.at(-1) ?? newestOf(slot);
  const waitsForOldTask = !startFirst || oldTasks.length === 0;
  // A task with `replaces` starts only after that task has stopped.
  const wait = waitsForOldTask && predecessor !== undefined ? { replaces: predecessor.id } : {};
  builder.create(slot, { byUpdate: true, ...wait });
  if (!startFirst) for (const task of oldTasks) builder.shutdown(slot, task);
}

/** Stops the old task of a slot if the new one runs or need not run first, even while the update is paused. */
function finishStep(builder: ServicePlanBuilder, slot: Slot, startFirst: boolean): void {
  const current = currentOf(builder, slot);
  if (current === undefined) return;
  const mustRunFirst = startFirst || current === inheritedTaskOf(builder, slot);
  if (current.status.state === 'running' || !mustRunFirst) stopOldTask(builder, slot, current);
}

/** Stops the old task in favour of `current`. */
function stopOldTask(builder: ServicePlanBuilder, slot: Slot, current: Task): void {
  const old = oldOf(builder, slot);
  if (old === undefined) return;
  if (current.desired === 'ready' && current.replaces === undefined)
    builder.patch(slot, current, { replaces: old.id });
  builder.shutdown(slot, old);
}

/** Returns when a step ended, which is when its task began to run or failed. */
const doneAt = (task: Task): number => ranAt(task) ?? task.meta.updatedAt;

/** Reports whether the slot is being updated, or the delay after its update is not over. It requests another plan for the delay's end. */
function isBusy(builder: ServicePlanBuilder, slot: Slot, { delayMs }: Rollout): boolean {
  const step = stepOf(builder, slot);
  if (step === undefined) return false;
  if (isStepPending(step)) return true;
  const freeAt = doneAt(step) + delayMs;
  if (freeAt <= builder.now) return false;
  builder.wake(freeAt);
  return true;
}

/**
 * Completes the update when all steps are done and one more monitor period has passed without a failure. A rollback that
 * found nothing to do is complete at once.
 */
function completeInTime(
  builder: ServicePlanBuilder,
  slots: readonly Slot[],
  { monitorMs }: Rollout,
): void {
  if (isGated(builder.service)) return;
  const hasSteps = builder.service.updateProgress !== undefined;
  const steps = hasSteps ? slots.flatMap((slot) => stepOf(builder, slot) ?? []) : [];
  // A task holds up the end if it is outdated, or has yet to run for the first time. A restart's pending task does not hold up the end.
  const holdsUpEnd = (task: Task): boolean =>
    builder.isDirty(task) || (hasSteps && isStepPending(task) && task.restarts === undefined);
  if (steps.some(isStepPending)) return builder.note({ kind: 'update-starting' });
  const awaited = awaitedTasks(builder).find(holdsUpEnd);
  if (awaited) return builder.note(nodeWaitOf(builder, awaited) ?? { kind: 'update-starting' });
  if (!hasSteps) return completeUpdate(builder);
  let lastDoneAt = builder.service.updateStatus?.startedAt ?? 0;
  for (const step of steps) lastDoneAt = Math.max(lastDoneAt, doneAt(step));
  const completeAt = lastDoneAt + monitorMs;
  if (completeAt <= builder.now) return completeUpdate(builder);
  builder.wake(completeAt);
  builder.note({ kind: 'update-monitored' });
}

/** Returns the tasks that can hold up the end of an update. A global service does not wait for paused nodes or stranded tasks. */
const awaitedTasks = ({ view, slots }: ServicePlanBuilder): readonly Task[] =>
  [...slots.values()].flatMap((slot) => {
    // Only a global service's slots have a node ID as their key.
    const node = view.node(String(slot.key));
    const isExempt = node && (node.spec.Availability === 'pause' || newestOf(slot)?.isStranded);
    return isExempt ? [] : wantedOf(slot);
  });

function completeUpdate(builder: ServicePlanBuilder): void {
  const { service, now } = builder;
  builder.patchService({
    updateStatus: {
      state: isRollback(service) ? 'rollback_completed' : 'completed',
      message: isRollback(service) ? rollbackMessage(service) : 'update completed',
      startedAt: service.updateStatus?.startedAt ?? now,
      completedAt: now,
    },
    updateProgress: undefined,
    moving: undefined,
  });
}
