/*
 * A server that leaves the swarm and rejoins has a new node ID, but the same disks. A volume's home (the copy that its tasks use) follows
 * it to the new ID if all of this holds:
 *
 * 1. The old node was removed, or is down and had the same address.
 * 2. Exactly one ready node has its hostname.
 * 3. That node reports the data ID that is recorded for the home.
 * 4. The swarm knows of no leftover on that node. The outdated source of a move has the same data ID.
 *
 * Only that copy and the constraints on its old node's ID change. The volume's other homes stay, unlike in `volume adopt`.
 */
import { isDown } from '../../model/node-state.ts';
import type { Node } from '../../model/objects.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import type { Change } from '../../store/changes.ts';
import { type Home, homesOf, isHome } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { pinsRenamed } from '../transfers/pins.ts';
import {
  evictions,
  slotsMounting,
  tasksUsing,
} from '../../orchestration/volume-placement/claims.ts';
import { copyOn, namesakesOf, putHome } from '../../orchestration/volume-placement/copies.ts';
import { rejoined } from '../../orchestration/volume-placement/lifecycle.ts';
import type { Reports } from '../../orchestration/volume-placement/sizes.ts';

/** Returns the node that may have this home's data under a new ID, by all rules but the third. */
function successorOf(view: View, home: Home, copy: VolumeCopy): Node | undefined {
  const old = view.node(copy.nodeId);
  if (!isDown(old) || copy.dataId === undefined || copy.isLost || home.transfer) return undefined;
  const [node, other] = namesakesOf(view, copy);
  if (node === undefined || other !== undefined) return undefined;
  if (old !== undefined && old.status.addr !== node.status.addr) return undefined;
  const known = copyOn(home, node.id);
  // Rule 4. A copy that a search has merely `found` there may be the home's own data, unless a user has asked to delete it.
  const isLeftover = known && !isHome(known) && (known.state !== 'found' || known.isPruned);
  return isLeftover ? undefined : node;
}

/** Returns the volume's homes as they would be on their nodes' successors, so that those can report on them. */
export const copiesOnSuccessors = (view: View, home: Home): readonly VolumeCopy[] =>
  homesOf(home).flatMap((copy) => {
    const node = successorOf(view, home, copy);
    return node ? { ...copy, nodeId: node.id } : [];
  });

/**
 * Returns the changes that move homes to their servers' new node IDs. One home per volume moves at a time; that change triggers the next
 * measurement.
 */
export function planRejoins(
  view: View,
  homes: readonly Home[],
  reportsOn: (home: Home) => Reports,
  now: number,
): readonly Change[] {
  const moves = homes.flatMap((home) =>
    homesOf(home)
      .flatMap((copy) => {
        const to = successorOf(view, home, copy)?.id;
        const isSameData = to && reportsOn(home)({ ...copy, nodeId: to })?.dataId === copy.dataId;
        return isSameData ? { home, copy, to } : [];
      })
      .slice(0, 1),
  );
  const renames = moves.flatMap(({ home, copy, to }) =>
    slotsMounting(view, home.id).map(({ serviceId }) => ({ serviceId, from: copy.nodeId, to })),
  );
  // the homes come last, because a plan that is cut short is repeated only for those that have not moved
  return [
    ...evictions(moves.flatMap(({ home, copy }) => tasksUsing(view, home.id, copy.nodeId))),
    ...pinsRenamed(view, renames, now),
    ...moves.map(({ home, copy, to }) => putHome(rejoined(home, copy, to))),
  ];
}
