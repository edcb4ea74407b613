/** Enforces the floor, which is the feature level of the previous natswarm version. No decision runs on a swarm or node below it. */
import { ingressFor } from '../../orchestration/allocator/ingress.ts';
import { Fault } from '../../common/errors.ts';
import {
  floorLevel,
  isBelowFloor,
  levelOfUnversioned,
  levelOf,
} from '../../store/format/levels.ts';
import type { Cluster } from '../../model/objects.ts';
import type { NodeRole } from '../../model/spec.ts';
import { type Change, patchNode, patchOf } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';

/** Swarms below this level have no ingress network. */
const ingressLevel = 2;

export const isSwarmOutdated = (view: View): boolean =>
  view.cluster() !== undefined && isBelowFloor(view.cluster());

export function requireFloor(view: View): void {
  if (!isSwarmOutdated(view)) return;
  throw new Fault(
    'FailedPrecondition',
    `the swarm is at feature level ${levelOf(view.cluster())}, and this natswarm needs ${floorLevel}: upgrade the other managers, for example with natswarm node upgrade`,
  );
}

/** Refuses a joining node whose feature level is too low for this role. Only versions below the floor report no level. */
export function requireJoinLevel(
  cluster: Cluster,
  role: NodeRole,
  level = levelOfUnversioned,
): void {
  const needed = role === 'manager' ? Math.max(levelOf(cluster), floorLevel) : floorLevel;
  if (level >= needed) return;
  throw new Fault(
    'FailedPrecondition',
    `natswarm on this node is too old for a ${role} of this swarm, which needs feature level ${needed}. Upgrade this node, and join again`,
  );
}

/**
 * Returns the changes that raise the swarm to the floor. They go into a leader's first record, so that none of its decisions sees an
 * outdated swarm. A node that was last seen below the floor may have been upgraded since, so it only gets no new tasks until it reconnects.
 */
export function liftToFloor(view: View, { newId }: Pick<Context, 'newId'>): readonly Change[] {
  const cluster = view.cluster();
  const unconfirmedNodes = [...view.list('node')]
    .filter(({ status, description }) => status.state === 'ready' && isBelowFloor(description))
    .map(({ id, status }) => patchNode(id, { status: { ...status, state: 'unknown' } }));
  if (cluster === undefined || !isBelowFloor(cluster)) return unconfirmedNodes;
  return [
    ...(levelOf(cluster) < ingressLevel ? ingressFor(view, newId) : []),
    patchOf('cluster', cluster.id, { featureLevel: floorLevel }),
    ...unconfirmedNodes,
  ];
}
