/*
 * Finds a volume's data after the swarm has lost track of it. A "home" is a copy of the volume that tasks use.
 *
 * Example: a volume is moved from node A to node B, and the swarm's state is then restored from an earlier backup, so A is the home again.
 * Normally a mark on A's disk points to B (`marks.ts`). If A is gone or its copy was pruned, nothing does. The nodes are therefore searched
 * for a volume while one of its homes is out of reach. B's copy is then recorded as `found`, and only a user can make it the home.
 */
import { isDown } from '../../model/node-state.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { copiesIn } from './copies.ts';
import { isDirectory } from './directories.ts';

/** Reports whether the copy has vanished from its disk, or its node was removed. */
export const isGone = (view: View, { state, nodeId }: VolumeCopy): boolean =>
  state === 'missing' || view.node(nodeId) === undefined;

/** Returns the homes for whose data the other nodes are searched. No move takes a directory elsewhere. */
export const homesOutOfReach = (view: View, home: Home): readonly VolumeCopy[] =>
  home.transfer || isDirectory(home.id)
    ? []
    : homesOf(home).filter((copy) => isGone(view, copy) || isDown(view.node(copy.nodeId)));

/** Returns the found copies that have the same data as this home, and that could replace it. */
export const continuationsOf = (home: Home, { dataId }: VolumeCopy): readonly VolumeCopy[] =>
  copiesIn(home, 'found').filter(
    (copy) => dataId !== undefined && copy.dataId === dataId && !isUnfit(copy),
  );

/** Reports whether a later move has left the copy behind, it is in a spare Docker volume, or it is to be erased. */
const isUnfit = ({ mark, volume, isPruned }: VolumeCopy): boolean =>
  Boolean(mark ?? volume ?? isPruned);
