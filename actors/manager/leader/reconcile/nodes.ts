import type { Node } from '../../../../domain/model/objects.ts';
import { planNode } from '../../../../domain/orchestration/planners/plan-node.ts';
import type { View } from '../../../../domain/store/view.ts';
import { type ObjectReconciler } from './reconciler.ts';
import { nodeMattersToPlans } from './services.ts';

/**
 * Returns the reconciler for the tasks and grace periods of drained, lost and stopped nodes.
 * @param mayBeBack reports whether a node that is down in the store may have returned
 */
export const nodePlans = (mayBeBack: (nodeId: string) => boolean): ObjectReconciler => ({
  name: 'node-plans',
  field: 'member',
  *all(view) {
    for (const { id } of view.list('node')) yield id;
  },
  *keys(applied, view) {
    for (const change of applied)
      if (change.kind === 'node' && nodeMattersToPlans(change)) yield change.id;
      else if (change.kind === 'task') yield* inGrace([view.node(change.before?.nodeId ?? '')]);
    // The labels of services and of the cluster set the grace periods.
    if (applied.some(({ kind }) => kind === 'service' || kind === 'cluster'))
      yield* inGrace(view.list('node'));
  },
  needsActor,
  plan: (view, id, ctx) => planNode(view, id, ctx, mayBeBack(id)),
  isBusy: (view, id) => view.node(id)?.heldUntil !== undefined,
  isGone: (view, id) => view.node(id) === undefined,
});

/** Yields the IDs of the nodes whose tasks are in a grace period, in which they are not replaced. `heldUntil` is when the next ends. */
function* inGrace(nodes: Iterable<Node | undefined>): Iterable<string> {
  for (const node of nodes) if (node?.heldUntil !== undefined) yield node.id;
}

/** Reports whether a node has tasks or a pending deadline. Others need no plan, as the scheduler already avoids nodes by their state. */
function needsActor(view: View, id: string): boolean {
  const node = view.node(id);
  // The deadlines concern a grace period, a flapping node's cooldown, and the note that a node was refused for its old version.
  if ((node?.heldUntil ?? node?.restUntil ?? node?.refusedAt) !== undefined) return true;
  for (const _ of view.tasksOfNode(id)) return true;
  return false;
}
