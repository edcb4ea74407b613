import { isGlobal } from '../../model/mode.ts';
import { takesClients } from '../../model/node-state.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';

export type SlotKey = number | string;

/** The place of one replica, or one node of a global service, with its present and past tasks. */
export interface Slot {
  readonly key: SlotKey;
  /** Oldest first, with the plan's own changes. */
  tasks: Task[];
}

export function slotsOf(service: Service, tasks: Iterable<Task>): Map<SlotKey, Slot> {
  const slots = new Map<SlotKey, Slot>();
  const keyOf = isGlobal(service) ? (t: Task) => t.nodeId : (t: Task) => t.slot;
  for (const task of tasks) {
    const slot = slots.get(keyOf(task));
    if (slot === undefined) slots.set(keyOf(task), { key: keyOf(task), tasks: [task] });
    else slot.tasks.push(task);
  }
  for (const slot of slots.values())
    if (slot.tasks.length > 1) slot.tasks.sort((a, b) => a.meta.createdAt - b.meta.createdAt);
  return slots;
}

/** Returns the slot's tasks that the leader wants to run, as opposed to those that should stop or be removed. */
export const wantedOf = (slot: Slot): Task[] => slot.tasks.filter((t) => isWanted(t.desired));

/** Returns the newest task that is not being removed, or undefined if the whole slot is being removed. */
export function newestOf({ tasks }: Slot): Task | undefined {
  const last = tasks[tasks.length - 1];
  return last?.desired === 'remove' ? tasks.findLast((t) => t.desired !== 'remove') : last;
}

/** Returns the task that has completed a job's slot, if there is one. */
export const completionOf = (slot: Slot): Task | undefined =>
  slot.tasks.find(({ status }) => status.state === 'complete');

/** Reports whether the slot has no wanted task: the newest one ended for good, or the slot is being removed. */
export const isIdle = (slot: Slot): boolean => !slot.tasks.some((t) => isWanted(t.desired));

/** Reports whether a wanted task of the slot runs on a node that can serve clients. */
export const runs = (view: View, slot: Slot): boolean =>
  slot.tasks.some(
    (t) => isWanted(t.desired) && t.status.state === 'running' && takesClients(view.node(t.nodeId)),
  );
