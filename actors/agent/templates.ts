import { limits } from '../../domain/common/limits.ts';
import type { Task } from '../../domain/model/objects.ts';
import { type Template, templateKey } from '../../domain/model/template.ts';

interface CachedTemplate {
  readonly template: Template;
  /** The state log generation in which it was sent. In another generation, the key may refer to another template. */
  readonly generation: number;
  /** The number of tasks that use it. It is dropped when the last one is released. */
  users: number;
}

/** Caches templates while tasks use them. A template is what all tasks of one service version share; the leader sends it only once. */
export class TaskTemplates {
  readonly #cache = new Map<string, CachedTemplate>();

  add(template: Template, generation: number): void {
    const key = templateKey(template);
    const users = this.#cache.get(key)?.users ?? 0;
    this.#cache.set(key, { template, generation, users });
  }

  /** Returns a task's template. Throws if the leader has not sent it. */
  of(task: Pick<Task, 'serviceId' | 'specVersion'>): Template {
    const cached = this.#cache.get(templateKey(task));
    if (cached === undefined) throw new Error(`no spec of ${templateKey(task)} has been sent`);
    return cached.template;
  }

  use(task: Task): void {
    const cached = this.#cache.get(templateKey(task));
    if (cached !== undefined) cached.users += 1;
  }

  release(task: Task): void {
    const key = templateKey(task);
    const cached = this.#cache.get(key);
    if (cached === undefined) return;
    cached.users -= 1;
    if (cached.users <= 0) this.#cache.delete(key);
  }

  /** Returns the keys of the templates that need not be sent again in this log generation, as many as fit into a session's hello. */
  keysOf(tasks: Iterable<Task>, generation: number): readonly string[] {
    const keys = new Set<string>();
    for (const task of tasks) {
      if (keys.size >= limits.helloTemplatesMax) break;
      const key = templateKey(task);
      if (this.#cache.get(key)?.generation === generation) keys.add(key);
    }
    return [...keys];
  }
}
