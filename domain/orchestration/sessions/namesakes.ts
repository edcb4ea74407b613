import { nameKey, nodeNameOf, nodeNames } from '../../model/node-names.ts';
import type { Node, NodeName } from '../../model/objects.ts';
import type { Reason } from '../../model/reason.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';

// Resolves conflicts between "namesakes": nodes that report the same hostname or address. "Name" means either of these two values.
// One node, the "holder", owns the name. The other nodes list the name's kind (hostname or address) in `Node.borrowed`.

/**
 * Returns the changes, extended by updates of name ownership. The rules:
 * - The first node with a name owns the name. Constraints match only the owner, so a node cannot attract tasks by copying a name.
 * - A node that is down loses its names to a newly joined node, because joining needs a join token. Existing nodes cannot take them.
 * - When the owner is removed or reports another name, the name goes to the oldest other node that reports it.
 */
export function withNamesakes(view: View, changes: readonly Change[]): readonly Change[] {
  if (!changes.some(({ kind }) => kind === 'node')) return changes;
  const names = new NameOwners(view);
  for (const change of changes) {
    const node = change.kind === 'node' && 'id' in change ? view.node(change.id) : undefined;
    if (node === undefined) continue;
    if (change.op === 'delete') names.leave(node);
    if (change.op !== 'patch' || change.kind !== 'node') continue;
    const { description, status = node.status } = change.fields;
    if (description !== undefined) names.applyDescription(node, { ...node, description, status });
  }
  const ownershipChanges = names.changes();
  // Ownership changes come first, so that no node gets the name of another if only the beginning of the list is committed.
  return ownershipChanges.length === 0 ? changes : [...ownershipChanges, ...changes];
}

/** Explains why constraints do not match a node by the names that it reports. */
export const namesakeReasons = (view: View, node: Node): readonly Reason[] =>
  (node.borrowed ?? []).map((name) => ({
    kind: 'name-taken',
    name,
    value: nodeNameOf(node, name),
    holder: new NameOwners(view).holder(node, name)?.id,
  }));

/** Tracks which node owns each name, including changes that are not committed yet. */
class NameOwners {
  readonly #view: View;
  readonly #borrowed = new Map<string, ReadonlySet<NodeName>>();

  constructor(view: View) {
    this.#view = view;
  }

  /** Applies a new description of a node. */
  applyDescription(before: Node, after: Node): void {
    for (const name of nodeNames) {
      const isSame = nodeNameOf(before, name) === nodeNameOf(after, name);
      if (!isSame) this.#passOn(before, name);
      const holder = this.holder(after, name);
      // An earlier version may have let both nodes own the name. The older node keeps it.
      const keepsAsOlderOwner =
        isSame && this.#owns(before, name) && isOlder(before, holder ?? before);
      // A node that has just joined, and so has no description yet, takes the name from an owner that is down.
      const takesFromDownOwner =
        holder !== undefined && before.description === undefined && isGone(holder);
      this.#setOwns(after, name, holder === undefined || keepsAsOlderOwner || takesFromDownOwner);
      if (takesFromDownOwner) this.#setOwns(holder, name, false);
    }
  }
  leave(node: Node): void {
    for (const name of nodeNames) this.#passOn(node, name);
  }

  /** Passes the node's name to the oldest other node with it. */
  #passOn(node: Node, name: NodeName): void {
    if (!this.#owns(node, name)) return;
    const [heir] = [...this.#namesakes(node, name)].toSorted(
      (a, b) => a.meta.createdAt - b.meta.createdAt,
    );
    if (heir !== undefined) this.#setOwns(heir, name, true);
  }

  /** Returns the other node that owns this node's name, if there is one. */
  holder(node: Node, name: NodeName): Node | undefined {
    for (const other of this.#namesakes(node, name)) if (this.#owns(other, name)) return other;
    return undefined;
  }

  /** Returns a patch for each node whose `borrowed` list has changed. */
  changes(): readonly Change[] {
    return [...this.#borrowed].flatMap(([id, borrowed]) => {
      const before = this.#view.node(id)?.borrowed ?? [];
      const isSame = before.length === borrowed.size && before.every((one) => borrowed.has(one));
      return isSame
        ? []
        : [patchNode(id, { borrowed: borrowed.size > 0 ? [...borrowed] : undefined })];
    });
  }

  /** Yields the other nodes with this name. It is lazy, because all nodes behind a NAT share an address, and the first usually owns it. */
  *#namesakes(node: Node, name: NodeName): Iterable<Node> {
    const key = nameKey(node, name);
    if (key === undefined) return;
    for (const other of this.#view.where('node', 'name', key))
      if (other.id !== node.id) yield other;
  }
  #owns(node: Node, name: NodeName): boolean {
    return !(this.#borrowed.get(node.id) ?? new Set(node.borrowed)).has(name);
  }
  #setOwns(node: Node, name: NodeName, owns: boolean): void {
    const next = new Set(this.#borrowed.get(node.id) ?? node.borrowed);
    if (owns) next.delete(name);
    else next.add(name);
    this.#borrowed.set(node.id, next);
  }
}

const isOlder = (one: Node, other: Node): boolean => one.meta.createdAt < other.meta.createdAt;

/** Reports whether the node is down because its agent does not respond. If only its engine does not, the machine is still up. */
const isGone = ({ status, engineAwaySince }: Partial<Node>): boolean =>
  status?.state === 'down' && engineAwaySince === undefined;
