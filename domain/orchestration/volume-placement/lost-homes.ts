/*
 * A state that was restored from before a move does not know the move's target. If the source was pruned or its node is gone, no mark names
 * the target either (`marks.ts`). The nodes are therefore searched for a volume while one of its homes is out of reach. What is found
 * becomes a leftover copy: only a user makes it the home.
 */
import { isDown } from '../../model/node-state.ts';
import type { VolumeCopy } from '../../model/volume-home.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { copiesIn } from './copies.ts';
import { isDirectory } from './directories.ts';

export const isGone = (view: View, { state, nodeId }: VolumeCopy): boolean =>
  state === 'missing' || view.node(nodeId) === undefined;

/** Returns the homes for whose data the other nodes are searched. No move takes a directory elsewhere. */
export const homesOutOfReach = (view: View, home: Home): readonly VolumeCopy[] =>
  home.transfer || isDirectory(home.id)
    ? []
    : homesOf(home).filter((copy) => isGone(view, copy) || isDown(view.node(copy.nodeId)));

/** Returns the found copies that have this home's data, and that no later move has left. */
export const continuationsOf = (home: Home, { dataId }: VolumeCopy): readonly VolumeCopy[] =>
  copiesIn(home, 'found').filter(
    (copy) =>
      dataId !== undefined &&
      copy.dataId === dataId &&
      !(copy.mark ?? copy.volume ?? copy.isPruned),
  );
