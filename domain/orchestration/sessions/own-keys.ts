import type { Node, NodeDescription } from '../../model/objects.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';

/** The beginning of the status message for a duplicate WireGuard key. It also identifies that message when it is to be cleared. */
const duplicateKeyPrefix = 'its key for encrypted networks is that of node';

/**
 * Removes a key for encrypted networks from a node's description if another node has it, since that one would lose its packets. The node
 * then gets no tasks on encrypted networks, and its status message explains why.
 * @param decide turns the accepted description into at most one change
 */
export function withOwnKey(
  view: View,
  nodeId: string,
  reported: NodeDescription,
  decide: (description: NodeDescription) => readonly Change[],
): readonly Change[] {
  const node = view.node(nodeId);
  if (node === undefined) return decide(reported);
  const holder = holderOf(view, node, reported.wireguardKey);
  const { wireguardKey: _, ...keyless } = reported;
  const [change] = decide(holder === undefined ? reported : keyless);
  const fields = change?.op === 'patch' && change.kind === 'node' ? change.fields : {};
  const { status = node.status } = fields;
  const message =
    holder === undefined
      ? ''
      : `${duplicateKeyPrefix} ${holder.id}: remove its wireguard.key and restart it`;
  // The message is set or cleared only on a ready node, and never replaces one about another problem.
  const mayReplaceMessage = status.message === '' || status.message.startsWith(duplicateKeyPrefix);
  if (status.state !== 'ready' || !mayReplaceMessage || status.message === message)
    return change === undefined ? [] : [change];
  return [patchNode(nodeId, { ...fields, status: { ...status, message } })];
}

/** Finds another node that had the key first; the older one if an earlier version stored it for both. */
function holderOf(view: View, node: Node, key: string | undefined): Node | undefined {
  if (key === undefined) return undefined;
  const hadKeyBefore = node.description?.wireguardKey === key;
  for (const other of view.where('node', 'wireguardKey', key)) {
    if (other.id === node.id) continue;
    const isOlder = node.meta.createdAt < other.meta.createdAt;
    if (!(hadKeyBefore && isOlder)) return other;
  }
  return undefined;
}
