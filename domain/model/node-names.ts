import type { Node, NodeName } from './objects.ts';

export const nodeNames: readonly NodeName[] = ['hostname', 'addr'];

/** Returns a node's hostname or address. Returns '' for a missing or invalid value, which earlier versions may have stored. */
export function nodeNameOf({ description, status }: Partial<Node>, name: NodeName): string {
  const value: unknown = name === 'hostname' ? description?.hostname : status?.addr;
  return typeof value === 'string' ? value : '';
}

/** Returns the key under which the store indexes nodes with this hostname or address, or undefined if the node has none. */
export function nameKey(node: Node, name: NodeName): string | undefined {
  const value = nodeNameOf(node, name);
  return value === '' ? undefined : `${name} ${value.toLowerCase()}`;
}
