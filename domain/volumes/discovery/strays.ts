/**
 * Records strays: copies of a volume that are found on other nodes while its home, the copy that its tasks use, is unreachable.
 * `domain/orchestration/volume-placement/lost-homes.ts` has the rules.
 */
import type { VolumeCopy } from '../../model/volume-home.ts';
import { sameData } from '../../common/same-data.ts';
import type { Change } from '../../store/changes.ts';
import type { Home } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { namesakesOf, putHome } from '../../orchestration/volume-placement/copies.ts';
import { homesOutOfReach, isGone } from '../../orchestration/volume-placement/lost-homes.ts';
import { isUnknownMove, lastMoveOf } from '../../orchestration/volume-placement/marks.ts';
import type { Reports } from '../../orchestration/volume-placement/sizes.ts';

/**
 * Records the copies that the search has found.
 * @param found the result of `newlyFound`
 */
export function planStrays(
  view: View,
  found: readonly (readonly [Home, VolumeCopy])[],
  reportsOn: (home: Home) => Reports,
  now: number,
): readonly Change[] {
  return [...Map.groupBy(found, ([{ id }]) => id)].flatMap(([id, own]) => {
    const home = view.get('home', id);
    // A record that has changed since the search is searched for again.
    if (home === undefined || own.some(([searched]) => !sameData(searched, home))) return [];
    const strays = own.flatMap(([, copy]) => strayOf(view, home, copy, reportsOn(home), now) ?? []);
    return strays.length > 0 ? putHome({ ...home, copies: [...home.copies, ...strays] }) : [];
  });
}

/** Returns the record for a found copy, or undefined if it is not to be recorded. */
function strayOf(
  view: View,
  home: Home,
  copy: VolumeCopy,
  reportOf: Reports,
  now: number,
): VolumeCopy | undefined {
  const { dataId, isEmpty, mark } = reportOf(copy) ?? {};
  const lost = homesOutOfReach(view, home);
  // `rejoin.ts` decides on a server that has joined again.
  const hasRejoined = (old: VolumeCopy): boolean =>
    old.state !== 'missing' && namesakesOf(view, old).some(({ id }) => id === copy.nodeId);
  // A copy with the same data ID always counts. One with other data counts only if it has files and the home cannot return.
  const mayReplace = (old: VolumeCopy): boolean =>
    old.dataId === dataId || (isGone(view, old) && isEmpty === false);
  if (dataId === undefined || lost.some(hasRejoined) || !lost.some(mayReplace)) return undefined;
  const stray = { ...copy, dataId, confirmedAt: now };
  // A mark on the disk says that the data was moved away from this copy. If the record knows of that move, the copy is just outdated.
  if (mark === undefined) return stray;
  if (!isUnknownMove(mark, lastMoveOf(home))) return { ...stray, state: 'replaced' };
  // The move is unknown, so the copy is recorded only if no home can return. The mark of a returning home may point to this copy, and
  // adopting it follows the marks on to the newest copy only while it has no record.
  return lost.every((old) => isGone(view, old)) ? { ...stray, mark } : undefined;
}
