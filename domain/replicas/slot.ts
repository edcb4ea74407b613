import { isGlobal } from '../model/mode.ts';
import { takesClients } from '../model/node-state.ts';
import type { Service, Task } from '../model/objects.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../task-state.ts';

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

export const wantedOf = (slot: Slot): Task[] => slot.tasks.filter((t) => isWanted(t.desired));

/** The newest task that is not being removed; undefined in a slot that is being removed. */
export function newestOf({ tasks }: Slot): Task | undefined {
  const last = tasks[tasks.length - 1];
  return last?.desired === 'remove' ? tasks.findLast((t) => t.desired !== 'remove') : last;
}

/** The complete task of a job's slot. */
export const completionOf = (slot: Slot): Task | undefined =>
  slot.tasks.find(({ status }) => status.state === 'complete');

/** The slot has no wanted task: the newest one ended for good, or the slot is being removed. */
export const isIdle = (slot: Slot): boolean => !slot.tasks.some((t) => isWanted(t.desired));

/** A wanted task of the slot runs, on a node that can serve. */
export const runs = (view: View, slot: Slot): boolean =>
  slot.tasks.some(
    (t) => isWanted(t.desired) && t.status.state === 'running' && takesClients(view.node(t.nodeId)),
  );
