import type { Node } from '../../model/objects.ts';
import type { TaskSpec } from '../../model/spec.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';

/** Returns how many of the nodes that may run a task have its image. If none may run it now, all nodes count. */
export function holdersAmong(
  nodes: readonly Node[],
  { Placement }: TaskSpec,
  hasImage: (node: Node) => boolean,
): 'all' | 'some' | 'none' {
  const constraints = parseConstraints(Placement?.Constraints ?? []);
  const eligible = nodes.filter(
    (node) => node.spec.Availability === 'active' && nodeMatches(constraints, node),
  );
  const counted = eligible.length > 0 ? eligible : nodes;
  if (!counted.some(hasImage)) return 'none';
  return counted.every(hasImage) ? 'all' : 'some';
}
