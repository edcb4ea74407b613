import type { Task } from '../../model/objects.ts';
import type { Load, LoadedNode } from './node-set.ts';
import type { Vacancies } from './vacancies.ts';

/** What a task has used of its node before it ended. */
export interface Vacated {
  readonly host: LoadedNode;
  readonly load: Load;
}

/**
 * Remembers the capacity of tasks that have ended and will be replaced. The scheduler withholds it from tasks of lower priority, because
 * the replacement would soon preempt them. An entry has this life cycle:
 *
 * 1. It is added under the task's ID when the task ends.
 * 2. It passes to the replacement's ID when the replacement is created.
 * 3. It is deleted when the replacement waits for a node, since waiting tasks get capacity in the order of their priority anyway. It is
 *    also deleted if its task is assigned, told to stop, or deleted.
 */
export class VacatedCapacity {
  readonly #byTaskId = new Map<string, Vacated>();

  add(taskId: string, vacated: Vacated): void {
    this.#byTaskId.set(taskId, vacated);
  }

  /** Gives a new task the entry of the task that it replaces, if there is one. */
  passToReplacement({ id, replaces = '' }: Task): void {
    const vacated = this.#byTaskId.get(replaces);
    if (vacated === undefined) return;
    this.#byTaskId.delete(replaces);
    this.#byTaskId.set(id, vacated);
  }

  delete(taskId: string): void {
    this.#byTaskId.delete(taskId);
  }

  /** Returns the entries that a pass has to withhold, the highest priority last. It omits those that `vacancies` protects already. */
  toWithhold(vacancies: Vacancies): Vacated[] {
    return [...this.#byTaskId]
      .flatMap(([id, vacated]) => (vacancies.has(id, vacated.host) ? [] : vacated))
      .sort((a, b) => a.load.priority - b.load.priority);
  }
}
