import { listIn } from '../../store/kinds/kind.ts';
import type { Node, Task } from '../../model/objects.ts';
import type { DiscreteOrNamedResource } from '../../model/spec.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, taskStateRank } from '../../common/task-state.ts';
import type { Needs } from '../../spec/needs.ts';

/** Reports whether a task occupies resources of its node, which it does from its assignment until it has stopped, wanted or not. */
export const holdsPlace = (task: Task): boolean =>
  taskStateRank[task.status.state] >= taskStateRank.assigned && !isTerminal(task.status.state);

/**
 * Assigns generic resources to tasks. A node has either a number of a kind, or named ones such as GPUs by their IDs, each of which
 * goes to one task. Which ones are in use is looked up once per node and scheduler pass.
 */
export class Claims {
  readonly #view: View;
  /** The named resources that are in use, by node, as `kind=name`. */
  readonly #taken = new Map<string, Set<string>>();

  constructor(view: View) {
    this.#view = view;
  }

  /** Assigns the generic resources that a task needs, and returns them. The scheduler must have checked that the node has enough. */
  claim(node: Node, { generic }: Needs): readonly DiscreteOrNamedResource[] {
    return generic.flatMap(({ kind, count }): readonly DiscreteOrNamedResource[] => {
      const named = (node.description?.resources.generic ?? []).flatMap(
        ({ NamedResourceSpec: one }) => (one?.Kind === kind ? [one] : []),
      );
      if (named.length === 0) return [{ DiscreteResourceSpec: { Kind: kind, Value: count } }];
      const taken = this.#taken.getOrInsertComputed(node.id, () => this.#takenOn(node.id));
      const free = named.filter((one) => !taken.has(`${kind}=${one.Value}`)).slice(0, count);
      for (const { Value } of free) taken.add(`${kind}=${Value}`);
      return free.map((NamedResourceSpec) => ({ NamedResourceSpec }));
    });
  }

  #takenOn(nodeId: string): Set<string> {
    const taken = new Set<string>();
    for (const task of this.#view.tasksOfNode(nodeId))
      if (holdsPlace(task))
        for (const { NamedResourceSpec: one } of listIn<DiscreteOrNamedResource>(task.generic))
          if (one !== undefined) taken.add(`${one.Kind}=${one.Value}`);
    return taken;
  }
}
