import type { Task } from '../../model/objects.ts';
import { isWaiting } from '../../model/task-phase.ts';
import { priorityOf } from '../../spec/labels/read.ts';
import type { View } from '../../store/view.ts';

/** Tasks of one version of a service that wait for a node. They have the same spec, so a decision for one applies to all. */
export interface WaitingGroup {
  readonly key: string;
  readonly serviceId: string;
  readonly specVersion: number;
  readonly priority: number;
  ids: string[];
  /** Those of `ids` that no longer wait; taken out by the next pass. */
  readonly left: Set<string>;
  /** Set while no node accepts them: the reason, the scheduler's `#capacityVersion` at that time, and when the reason expires (ms). */
  stuck?: {
    readonly err: string;
    readonly capacityVersion: number;
    readonly until?: number | undefined;
  };
}

export const groupKey = (task: Task): string => `${task.serviceId}/${task.specVersion}`;

/** The tasks that wait for a node, by service and version. */
export class WaitingTasks {
  readonly #groups = new Map<string, WaitingGroup>();
  #lastEntered: WaitingGroup | undefined;

  /** Returns the groups, the highest priority first. */
  groups(): readonly WaitingGroup[] {
    return [...this.#groups.values()].sort((a, b) => b.priority - a.priority);
  }

  enter(task: Task): void {
    const { serviceId, specVersion } = task;
    // Tasks of one service mostly come in a row.
    let group = this.#lastEntered;
    if (group?.serviceId !== serviceId || group.specVersion !== specVersion) {
      const key = groupKey(task);
      const priority = priorityOf(task.serviceLabels);
      group = this.#groups.get(key) ?? {
        key,
        serviceId,
        specVersion,
        priority,
        ids: [],
        left: new Set(),
      };
      this.#groups.set(key, group);
      this.#lastEntered = group;
    }
    group.ids.push(task.id);
  }

  leave(task: Task): void {
    this.#groups.get(groupKey(task))?.left.add(task.id);
  }

  /** Puts tasks back at the front of their group, when the scheduler undoes their tentative assignments. */
  restore(group: WaitingGroup, ids: readonly string[]): void {
    const waiting = this.#groups.getOrInsertComputed(group.key, () => group);
    waiting.ids = [...ids, ...waiting.ids];
  }

  /** Takes out tasks that got a node. */
  remove(group: WaitingGroup, ids: readonly string[]): void {
    if (ids.length < group.ids.length) {
      const gone = new Set(ids);
      group.ids = group.ids.filter((id) => !gone.has(id));
    } else this.drop(group);
  }

  drop(group: WaitingGroup): void {
    group.ids = [];
    this.#groups.delete(group.key);
    if (this.#lastEntered === group) this.#lastEntered = undefined;
  }
}

/**
 * Returns the IDs of the group's tasks that still wait, and removes from the group those that have left it.
 * @param isCurrent whether `view` is the state from which the group is known; otherwise each task is checked in it
 */
export function waitingIds(view: View, group: WaitingGroup, isCurrent: boolean): readonly string[] {
  if (group.left.size > 0) {
    group.ids = group.ids.filter((id) => !group.left.has(id));
    group.left.clear();
  }
  if (isCurrent) return group.ids;
  return group.ids.filter((id) => {
    const task = view.task(id);
    return task !== undefined && isWaiting(task);
  });
}
