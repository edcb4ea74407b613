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

/**
 * Rolling updates and rollbacks (swarm-compat §4.7) as functions of the store. Their progress is in the tasks (`byUpdate`,
 * `runningAt`) and in the service (`updateStatus`, `updateProgress`), so any leader can continue them.
 *
 * A "step" is the task that an update has created in a slot. A "steady" slot has one task that needs no restart or update. "Gates" are the
 * pre-update job, the canaries and the URL check, which must pass before the other slots are updated.
 * A slot is one replica with its successive tasks. A "dirty" task is outdated, and a "wanted" task has not been told to stop.
 * A slot is "halfway" if it has both a new and an old wanted task. It was "left halfway" if an earlier update created that new task, and
 * its step is "begun" if that task has yet to run. A slot is "due" until it has a step, and "busy" until the step and its delay are over.
 */

/** Starts the update that a new spec requires. The command that set the spec has cleared the status. */
export function beginUpdate(builder: ServicePlanBuilder, slots: readonly Slot[]): void {
  const { service } = builder;
  const { updateProgress: progress, updateStatus } = service;
  // Only a new update continues here, or an active one whose slots are not counted yet, such as a rollback that has just begun.
  if (updateStatus !== undefined && (!isActive(service) || (progress?.total ?? 0) > 0)) return;
  const slotsToUpdate = new Set(
    slots.filter((slot) => needsUpdate(builder, slot) || isHalfway(builder, slot)),
  );
  if (isGated(service))
    for (const slot of builder.slots.values()) if (canaryIn(builder, slot)) slotsToUpdate.add(slot);
  const total = slotsToUpdate.size;
  if (updateStatus === undefined && (total > 0 || isUnprepared(builder)))
    setStatus(builder, 'updating', 'update in progress');
  if (total > 0) builder.patchService({ updateProgress: { failed: 0, ...progress, total } });
  else if (updateStatus === undefined && progress?.hasPassed)
    builder.patchService({ updateProgress: undefined });
}

/**
 * Updates the next slots, as parallelism and delay allow, and completes the update after the last one.
 * - First, steps in progress are finished, even if the update is paused. A paused update does nothing more.
 * - `isOpen` means that the registry, the update window and the pre-update job allow new steps. The canaries then limit the fresh slots.
 * - The waiting slots are updated, begun slots first, as far as parallelism or a replicated database's rule allows.
 * - If no slot waits, the update is stopped if it is stuck, and otherwise completed after the monitor period.
 * @param unsteadySlots the slots that are not steady
 */
export function advanceUpdate(
  builder: ServicePlanBuilder,
  slots: readonly Slot[],
  unsteadySlots: readonly Slot[],
): void {
  const rollout = rolloutOf(builder.service);
  const startFirst = startsFirst(builder.view, builder.service);
  monitorCanaries(builder);
  for (const slot of unsteadySlots) {
    if (isActive(builder.service)) takeOver(builder, slot);
    finishStep(builder, slot, startFirst);
  }
  if (isPaused(builder.service)) return builder.note({ kind: 'update-paused' });
  // The slots that are due split into those whose step an earlier update has begun, and fresh ones. Only the fresh ones wait for gates.
  const begun: Slot[] = [];
  const fresh: Slot[] = [];
  const due = new Set(
    unsteadySlots.filter(
      (slot) =>
        isDue(builder, slot, startFirst) &&
        !wantedOf(slot).some((task) => nodeWaitOf(builder, task)),
    ),
  );
  for (const slot of due) (isBegun(builder, slot) ? begun : fresh).push(slot);
  const busyCount = slots.filter((slot) => !due.has(slot) && isBusy(builder, slot, rollout)).length;
  const isOpen =
    (fresh.length === 0 && !isUnprepared(builder)) ||
    mayTakeMore(builder, Math.max(1, fresh.length));
  const next = isOpen ? canariesFirst(builder, fresh.sort(downFirst(builder))) : [];
  const waiting = [...begun.sort(downFirst(builder)), ...next];
  // The members of a replicated database take turns by their own rule, instead of `--update-parallelism`.
  const inTurn = isMemberSpec(builder.service.spec)
    ? membersInTurn(builder, slots, waiting)
    : waiting.slice(0, Math.max(0, parallelismOf(builder.view, builder.service) - busyCount));
  for (const slot of inTurn) {
    if (builder.isFull) return builder.wake(builder.now);
    updateSlot(builder, slot, startFirst);
  }
  if (waiting.length > 0) builder.note({ kind: 'update-queued' }, waiting.length);
  else if (isOpen && isActive(builder.service) && !stopIfStuck(builder, slots, rollout))
    completeInTime(builder, slots, rollout);
}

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
function mayTakeMore(builder: ServicePlanBuilder, count: number): boolean {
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
  needsUpdate(builder, slot) || (!startFirst && leftHalfway(builder, slot) !== undefined);

/** Returns the new task of an earlier, unfinished update if it fits the present spec, so that this update can continue with it. */
function leftHalfway(builder: ServicePlanBuilder, slot: Slot): Task | undefined {
  const current = currentOf(builder, slot);
  const isLeft = current?.specVersion !== builder.service.specVersion;
  return isLeft && oldOf(builder, slot) !== undefined ? current : undefined;
}

/** Makes a task of an earlier update a step of this one, watched by its monitor. */
function takeOver(builder: ServicePlanBuilder, slot: Slot): void {
  const left = leftHalfway(builder, slot);
  const { specVersion } = builder.service;
  if (left !== undefined && isStepPending(left) && updateVersionOf(left) !== specVersion)
    builder.patch(slot, left, { byUpdate: true, takenOverBy: specVersion });
}

/** Reports whether an earlier update has begun this slot's step. Such steps run in any case, so they count towards parallelism first. */
function isBegun(builder: ServicePlanBuilder, slot: Slot): boolean {
  const left = leftHalfway(builder, slot);
  return left !== undefined && isStepPending(left);
}

/** Returns a comparator that sorts slots without a running task first. */
const downFirst =
  ({ view }: ServicePlanBuilder) =>
  (a: Slot, b: Slot): number =>
    Number(runs(view, a)) - Number(runs(view, b)) || byKey(a, b);
const byKey = ({ key: a }: Slot, { key: b }: Slot): number => (a < b ? -1 : a > b ? 1 : 0);

/** Updates one slot. Stop-first prepares the new task while the old one stops; start-first stops the old one when the new one runs. */
function updateSlot(builder: ServicePlanBuilder, slot: Slot, startFirst: boolean): void {
  const left = leftHalfway(builder, slot);
  if (left !== undefined) return stopOldTask(builder, slot, left);
  const old = wantedOf(slot);
  const last = old.at(-1) ?? newestOf(slot);
  const waitsForOldTask = !startFirst || old.length === 0;
  builder.create(slot, {
    byUpdate: true,
    ...(waitsForOldTask && last !== undefined && { replaces: last.id }),
  });
  if (!startFirst) for (const task of old) builder.shutdown(slot, task);
}

/** Stops the old task of a slot if the new one runs or need not run first, even while the update is paused. */
function finishStep(builder: ServicePlanBuilder, slot: Slot, startFirst: boolean): void {
  const current = currentOf(builder, slot);
  if (current === undefined) return;
  const mayWait = startFirst || current === leftHalfway(builder, slot);
  if (current.status.state === 'running' || !mayWait) stopOldTask(builder, slot, current);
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

/** Returns the tasks that can hold up the end of an update. Paused nodes keep their tasks of global services, as in Swarm. */
const awaitedTasks = ({ view, slots }: ServicePlanBuilder): readonly Task[] =>
  [...slots.values()].flatMap((slot) => {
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
