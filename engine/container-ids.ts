import type { LogSubject } from '../actors/agent/ports/executor.ts';

export const containerIdsMax = 1_000;

const keyOf = ({ nodeId, id }: LogSubject): string => `${nodeId}/${id}`;

/** Remembers the containers of recent tasks, because searching for one costs as much as reading its short log. */
export class ContainerIds {
  /** Oldest first. */
  readonly #ids = new Map<string, string>();

  get(task: LogSubject): string | undefined {
    return this.#ids.get(keyOf(task));
  }

  set(task: LogSubject, containerId: string | undefined): void {
    this.#ids.delete(keyOf(task));
    if (containerId !== undefined) this.#ids.set(keyOf(task), containerId);
    const [oldest = ''] = this.#ids.keys();
    if (this.#ids.size > containerIdsMax) this.#ids.delete(oldest);
  }
}
