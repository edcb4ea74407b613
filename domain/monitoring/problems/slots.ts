import { expectedUntil, isDown, isLostWith } from '../../model/node-state.ts';
import { isGlobal } from '../../model/mode.ts';
import type { Service, Task } from '../../model/objects.ts';
import { endedItself } from '../../model/task-phase.ts';
import { isUnhealthy } from '../../model/task-status.ts';
import { healthIn, notRunningSince, presentSlots } from '../../orchestration/replicas/exits.ts';
import { completionOf, isIdle, newestOf, type Slot } from '../../orchestration/replicas/slot.ts';
import { isActive } from '../../orchestration/planners/update-state.ts';
import type { View } from '../../store/view.ts';

/** Returns the existing slots in which a service should have a running task. A slot is a replica's identity across successive tasks. */
export const slotsInUse = (view: View, service: Service): readonly Slot[] =>
  presentSlots(view, service).filter(
    (slot) => newestOf(slot) !== undefined && (!isGlobal(service) || isGlobalSlotNeeded(slot)),
  );

/** Reports whether a global service still needs the slot. It does not if the node is lost, drained, or fails the constraints. */
const isGlobalSlotNeeded = (slot: Slot): boolean =>
  // An idle slot has no task that should run. It is still needed if its last task ended by itself, instead of being stopped.
  // A "stranded" task stays on a node that is down after its grace period.
  isIdle(slot) ? slot.tasks.slice(-1).some(endedItself) : !newestOf(slot)?.isStranded;

export const isWorking = (view: View, { tasks }: Slot, now: number): boolean =>
  tasks.some((task) => runsIn(view, task, now));

/** Reports whether the task counts as running. It does during a brief outage of its node, but a long grace period hides no outage. */
export function runsIn(view: View, task: Task, now: number): boolean {
  const node = view.node(task.nodeId);
  if (task.status.state !== 'running' || node === undefined || isLostWith(node, task)) return false;
  return !isUnhealthy(task) && (!isDown(node) || now < expectedUntil(node));
}

/** Reports whether the slot's task has exited as intended: for good, or until its next run. */
export const isDone = (view: View, slot: Slot, now: number): boolean =>
  (isIdle(slot) && completionOf(slot) === newestOf(slot)) ||
  healthIn(view, slot, now).state === 'resting';

/** How long an update may leave a slot empty while its new task starts, ms. */
const stepMs = 240_000;

/** Reports whether the slot lacks a task: nothing runs in it, it has not done its work, and no update is just replacing its task. */
export function isLacking(view: View, service: Service, slot: Slot, now: number): boolean {
  const newest = newestOf(slot);
  if (newest === undefined || isWorking(view, slot, now) || isDone(view, slot, now)) return false;
  const isBeingUpdated =
    isActive(service) &&
    newest.specVersion === service.specVersion &&
    now - notRunningSince(slot) < stepMs;
  // A preparing or starting task uses `err` for progress: how far its image is, or which port it has yet to open.
  const { state, err } = newest.status;
  // In any other state, `err` is an obstacle, and the slot counts as lacking even during an update.
  return !isBeingUpdated || (err !== undefined && state !== 'preparing' && state !== 'starting');
}
