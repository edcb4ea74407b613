import { isGivenUp } from '../assign/node-state.ts';
import { isGlobal } from '../model/mode.ts';
import type { Service, Task } from '../model/objects.ts';
import {
  completionOf,
  endedItself,
  isIdle,
  newestOf,
  type Slot,
  slotsOf,
} from '../orchestrate/slot.ts';
import { isActive } from '../orchestrate/update-state.ts';
import type { View } from '../store/view.ts';
import { isTerminal } from '../task-state.ts';

/** The slots that a service should have a running task in, as far as they exist. */
export const slotsInUse = (view: View, service: Service): readonly Slot[] =>
  [...slotsOf(service, view.tasksOfService(service.id)).values()].filter(
    (slot) => newestOf(slot) !== undefined && (!isGlobal(service) || isOfUse(slot)),
  );

/** False for the slot of a node that was drained, or no longer meets the constraints. */
const isOfUse = (slot: Slot): boolean => !isIdle(slot) || slot.tasks.some(endedItself);

/** A task of the slot runs, on a node that is not given up. */
export const isWorking = (view: View, { tasks }: Slot): boolean =>
  tasks.some((task) => runsIn(view, task));

export function runsIn(view: View, { nodeId, status }: Task): boolean {
  const node = view.node(nodeId);
  return status.state === 'running' && node !== undefined && !isGivenUp(node);
}

/** Nothing runs in the slot, it has not done its work, and no update is just replacing its task. */
export function isLacking(view: View, service: Service, slot: Slot): boolean {
  if (isWorking(view, slot)) return false;
  const newest = newestOf(slot);
  if (newest === undefined || (isIdle(slot) && completionOf(slot) === newest)) return false;
  const isStep = isActive(service) && newest.specVersion === service.specVersion;
  // a task that is being prepared shows there how far its image is
  const { state, err } = newest.status;
  return !isStep || (err !== undefined && state !== 'preparing');
}

/** When the last task stopped running; in a slot where none ever ran, when the first one was created. */
export function lackingSince({ tasks }: Slot): number {
  const ends = tasks
    .filter(({ runningAt }) => runningAt !== undefined)
    .map(({ status, meta }) => (isTerminal(status.state) ? status.at : meta.updatedAt));
  return ends.length > 0 ? Math.max(...ends) : Math.min(...tasks.map(({ meta }) => meta.createdAt));
}
