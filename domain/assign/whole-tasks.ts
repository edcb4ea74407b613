import { levelBefore, levelOf } from '../format/levels.ts';
import type { Cluster, Task } from '../model/objects.ts';
import { templateKey, templateOf } from '../model/template.ts';
import type { AssignmentPart, OutboxInput } from './outbox.ts';

/*
 * Support for managers and nodes of 8ddd89b, for which each task in the log, in checkpoints and in assignments has its whole template.
 * Version 1.0 removes this file and its users (docs/early-versions.md).
 */

/** Whether a manager of that version may read the state: until all managers have reported their feature levels. */
export const areTasksWhole = (cluster: Cluster | undefined): boolean =>
  cluster !== undefined && levelOf(cluster) === levelBefore;

/** Assignments for nodes of version 0 (`wireFormat`): the full set in one part, then increments. */
export class WholeTasks {
  readonly #input: Omit<OutboxInput, 'has'>;
  readonly #waiting: Set<string>;
  readonly #told = new Set<string>();
  #isFirst = true;
  /** Such a node acknowledges a part only with its next heartbeat. */
  readonly isTakenUnsaid = true;

  constructor(input: Omit<OutboxInput, 'has'>) {
    this.#input = input;
    this.#waiting = new Set(input.ids);
  }

  add(ids: Iterable<string>): void {
    for (const id of ids) this.#waiting.add(id);
  }

  /** Returns everything that is due; undefined if there is nothing. The node ignores unknown fields. */
  next(): { readonly part: AssignmentPart; readonly bytes: number } | undefined {
    const full = this.#isFirst;
    this.#isFirst = false;
    const put: Task[] = [];
    const remove: string[] = [];
    for (const id of this.#waiting) {
      const task = this.#input.task(id);
      if (task !== undefined) put.push(task);
      else if (this.#told.delete(id)) remove.push(id);
    }
    this.#waiting.clear();
    for (const { id } of put) this.#told.add(id);
    if (!full && put.length + remove.length === 0) return undefined;
    const part = { full, more: false, templates: [], put, ended: [], remove };
    return { part, bytes: this.#input.sizeOf(put) };
  }
}

/** Converts an assignment of a manager of version 0; returns other bodies unchanged. */
export function fromWholeTasks(body: Readonly<Record<string, unknown>>): typeof body {
  const { put, templates } = body;
  if (templates !== undefined || !Array.isArray(put)) return body;
  const shared = new Map((put as readonly Task[]).map((task) => [templateKey(task), task]));
  return { ...body, more: false, templates: [...shared.values()].map(templateOf), ended: [] };
}
