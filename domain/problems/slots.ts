import { expectedUntil, isDown, isLostWith } from '../model/node-state.ts';
import { isGlobal } from '../model/mode.ts';
import type { Service, Task } from '../model/objects.ts';
import { endedItself } from '../model/task-phase.ts';
import { isUnhealthy } from '../model/task-status.ts';
import { healthIn, lackingSince, presentSlots } from '../replicas/exits.ts';
import { completionOf, isIdle, newestOf, type Slot } from '../replicas/slot.ts';
import { isActive } from '../orchestrate/update-state.ts';
import type { View } from '../store/view.ts';

/** The slots that a service should have a running task in, as far as they exist. */
export const slotsInUse = (view: View, service: Service): readonly Slot[] =>
  presentSlots(view, service).filter(
    (slot) => newestOf(slot) !== undefined && (!isGlobal(service) || isOfUse(slot)),
  );

/** False for the slot of a node that is lost, was drained, or no longer meets the constraints. */
const isOfUse = (slot: Slot): boolean =>
  isIdle(slot) ? slot.tasks.slice(-1).some(endedItself) : !newestOf(slot)?.isStranded;

export const isWorking = (view: View, { tasks }: Slot, now: number): boolean =>
  tasks.some((task) => runsIn(view, task, now));

/** A brief outage of its node is no problem yet, but a long grace period must not hide one. */
export function runsIn(view: View, task: Task, now: number): boolean {
  const node = view.node(task.nodeId);
  if (task.status.state !== 'running' || node === undefined || isLostWith(node, task)) return false;
  return !isUnhealthy(task) && (!isDown(node) || now < expectedUntil(node));
}

/** Its task has ended as it was meant to: for good, or until its next run. */
export const isDone = (view: View, slot: Slot, now: number): boolean =>
  (isIdle(slot) && completionOf(slot) === newestOf(slot)) ||
  healthIn(view, slot, now).state === 'resting';

/** How long an update may leave a slot empty while its new task starts, ms. */
const stepMs = 240_000;

/** Nothing runs in the slot, it has not done its work, and no update is just replacing its task. */
export function isLacking(view: View, service: Service, slot: Slot, now: number): boolean {
  const newest = newestOf(slot);
  if (newest === undefined || isWorking(view, slot, now) || isDone(view, slot, now)) return false;
  const isStep =
    isActive(service) &&
    newest.specVersion === service.specVersion &&
    now - lackingSince(slot) < stepMs;
  // a task on its way shows there how far its image is, or which port it has yet to open
  const { state, err } = newest.status;
  return !isStep || (err !== undefined && state !== 'preparing' && state !== 'starting');
}
