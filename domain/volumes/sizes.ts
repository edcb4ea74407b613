import { limits } from '../limits.ts';
import type { VolumeCopy, VolumeHome } from '../model/volume-home.ts';
import { sameData } from '../same-data.ts';
import type { Change } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { presentUsers, tasksUsing } from './claims.ts';
import { copiesIn, type Home, putHome, retiredCopy } from './copies.ts';

/** A node's report on one copy: its size in bytes, or why it has none. */
export type Measurement = number | 'missing' | 'shared' | 'unknown';

/** Smaller changes are not worth a record in the log. */
const changeMin = 0.02;

/** Applies the nodes' reports on a volume, and forgets copies that no longer exist and that no task relies on. */
export function measured(
  view: View,
  home: VolumeHome,
  reportOf: (nodeId: string) => Measurement,
  now: number,
): readonly Change[] {
  if (home.transfer) return [];
  const live = copiesIn(home, 'live');
  if (live.length > 0 && live.every(({ nodeId }) => reportOf(nodeId) === 'shared'))
    return [
      putHome({ ...home, isShared: true, copies: live.map((copy) => retiredCopy(copy, 'found')) }),
    ];
  const copies = home.copies.flatMap((copy) => {
    const { nodeId, state, bytes = -1 } = copy;
    const report = reportOf(nodeId);
    if (typeof report === 'number')
      return Math.abs(report - bytes) > bytes * changeMin
        ? { ...copy, bytes: report, confirmedAt: copy.confirmedAt ?? now }
        : copy;
    const isGone =
      report === 'missing' || (!view.node(nodeId) && (state !== 'live' || home.anonymousOf));
    return isGone && !isNeeded(view, home, copy) ? [] : copy;
  });
  const isForgotten = copies.length === 0 && now - home.meta.updatedAt > limits.emptyHomeKeptMs;
  if (isForgotten) return [{ op: 'delete', kind: 'home', id: home.id }];
  return sameData(copies, home.copies) ? [] : [putHome({ ...home, copies })];
}

/** A home whose tasks were all rejected before they created the volume does not bind later ones. */
const isNeeded = (view: View, { id }: Home, copy: VolumeCopy): boolean =>
  copy.state === 'live' &&
  (copy.confirmedAt === undefined
    ? tasksUsing(view, id, copy.nodeId)
    : presentUsers(view, id, copy)
  ).length > 0;
