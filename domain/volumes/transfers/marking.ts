import type { MoveMark, VolumeCopy } from '../../model/volume-home.ts';
import { type Home, homesOf, isHome } from '../../store/homes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import {
  isOutdatedCopy,
  isUnknownMove,
  lastMoveOf,
} from '../../orchestration/volume-placement/marks.ts';
import type { Reports } from '../../orchestration/volume-placement/sizes.ts';

/**
 * Decides when nodes write and remove move marks. A mark on the source's disk records that the volume was moved, and where to.
 * `domain/orchestration/volume-placement/marks.ts` has the rules for reading them.
 */

/** What a node must do with its copy of a volume. `ask` is the wire name of the request kind. */
export type MarkChange = { readonly nodeId: string; readonly volume: string } & (
  | { readonly ask: 'mark'; readonly mark: MoveMark }
  | { readonly ask: 'unmark'; readonly movedAt: number }
);

/** Returns the request to mark the copy on `from` as moved to `to`. */
export const markingOf = (view: View, home: Home, from: string, to: string): MarkChange => ({
  ask: 'mark',
  nodeId: from,
  volume: home.id,
  mark: { nodeId: to, hostname: hostOfNode(view, to), at: lastMoveOf(home) },
});

/** Returns the warning of a move whose source has no mark. */
export const unmarkedWarning = (view: View, { nodeId, volume }: MarkChange, why: string): string =>
  `the old copy of volume ${volume} on node ${hostOfNode(view, nodeId)} is not marked as moved yet (${why}). If you restored an earlier backup of the swarm's state, its services would start on that copy: take a new backup with "natswarm backup FILE"`;

/** Returns the home (a copy in use) that continues a moved copy's data. If there are several, it is the one with the same data ID. */
function successorOf(home: Home, copy: VolumeCopy): VolumeCopy | undefined {
  const homes = homesOf(home);
  return homes.length === 1 ? homes[0] : homes.find(({ dataId }) => dataId === copy.dataId);
}

/**
 * Returns the changes that bring the disks in line with the record. They mark a source that was down or ran 0.7 during its move, name
 * the new target after a further move, and remove the mark from a copy that is a home again.
 */
export function dueMarkChanges(view: View, home: Home, reportOf: Reports): readonly MarkChange[] {
  const { id: volume, movedAt } = home;
  // A record that is older than the disks must not overwrite what they know.
  const isRecordStale = home.copies.some(
    (copy) => isOutdatedCopy(copy) || isUnknownMove(reportOf(copy)?.mark, movedAt),
  );
  if (home.transfer || movedAt === undefined || isRecordStale) return [];
  return home.copies.flatMap((copy): MarkChange | [] => {
    const { mark, dataId } = reportOf(copy) ?? {};
    // Skip a copy whose node reports no data, a spare (which has its own `volume` name), and a copy that is about to be deleted.
    if (dataId === undefined || copy.volume || copy.isPruned) return [];
    const { nodeId } = copy;
    if (isHome(copy)) return mark ? { ask: 'unmark', nodeId, volume, movedAt } : [];
    const to = copy.state === 'moved' ? successorOf(home, copy)?.nodeId : undefined;
    return to && to !== mark?.nodeId ? markingOf(view, home, nodeId, to) : [];
  });
}
