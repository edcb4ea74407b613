import { assert } from '../common/assert.ts';
import type { VolumeCopy } from '../model/volume-home.ts';
import type { Draft } from './changes.ts';

/** The record of a local volume. It lists the volume's copies on the nodes. A copy to which tasks are tied is called a "home". */
export type Home = Draft<'home'>;

export const isHome = ({ state }: VolumeCopy): boolean => state === 'live' || state === 'missing';

/** Returns the copies to which tasks are tied, including those that are missing from their node. */
export const homesOf = (home: Home | undefined): readonly VolumeCopy[] =>
  home?.copies.filter(isHome) ?? [];

export const isSameCopy = (a: VolumeCopy, b: VolumeCopy): boolean =>
  a.nodeId === b.nodeId && a.volume === b.volume;

/**
 * Asserts that a change of a volume's record erases no data that is still needed. The leader calls it before it commits such a change.
 * These are rules 1 to 3 of `domain/orchestration/volume-placement/lifecycle.ts`:
 * - A home is never marked for erasure (`isPruned`).
 * - A copy is erased only at a user's request.
 * - A copy is erased only after the homes were confirmed, unless the user has given up the whole volume.
 */
export function assertCopyRules(before: Home | undefined, after: Home): void {
  for (const copy of after.copies) {
    const where = `the copy of ${after.id} on ${copy.nodeId}`;
    assert(!(isHome(copy) && copy.isPruned), `${where} is a home, and cannot be erased`);
    const copyBefore = before?.copies.find((one) => isSameCopy(one, copy));
    // Setting `erasingAt` is what allows the copy's node to erase it.
    const startsErasure = copy.erasingAt !== undefined && copy.erasingAt !== copyBefore?.erasingAt;
    if (!startsErasure) continue;
    assert(copyBefore?.isPruned === true, `nobody has requested that ${where} be erased`);
    const isWholeVolumeGivenUp = copyBefore.proof === 'none';
    assert(
      isWholeVolumeGivenUp || areHomesConfirmedFor(copy, after),
      `no home was confirmed in place of ${where}`,
    );
  }
}

/**
 * Reports whether the volume has a home, and the decision that starts this copy's erasure has seen every home on its disk. That decision
 * writes the same time to the copy's `erasingAt` and to each home's `seenAt`.
 */
function areHomesConfirmedFor({ erasingAt }: VolumeCopy, record: Home): boolean {
  const homes = homesOf(record);
  return (
    homes.length > 0 && homes.every((home) => home.state === 'live' && home.seenAt === erasingAt)
  );
}
