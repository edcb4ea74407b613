// A host may have failed together with the last leader. A new leader therefore does not rely on the stored state of a replicated
// database's members until their nodes have contacted it.
import { isLiveOnNode } from '../../model/task-phase.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';

/** Marks the nodes that run members of replicated databases, in a new leader's first record. Their hellos remove the mark. */
export function memberNodesUnheard(view: View): readonly Change[] {
  const nodeIds = [...view.list('service')]
    .filter(({ spec }) => isMemberSpec(spec))
    .flatMap(({ id }) => [...view.tasksOfService(id)].filter(isLiveOnNode))
    .map(({ nodeId }) => nodeId);
  return [...new Set(nodeIds)].flatMap((id) => {
    const node = view.node(id);
    return node === undefined || node.isUnheard ? [] : patchNode(id, { isUnheard: true });
  });
}
