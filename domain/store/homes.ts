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
 * Asserts that a change of a volume's record erases no data that is still needed (rules 1 to 3 of `domain/orchestration/volume-placement/lifecycle.ts`). The
 * leader calls it for each such change, before the commit.
 */
export function assertCopyRules(before: Home | undefined, after: Home): void {
  for (const copy of after.copies) {
    const where = `the copy of ${after.id} on ${copy.nodeId}`;
    assert(!(isHome(copy) && copy.isPruned), `${where} is a home, and cannot be erased`);
    const old = before?.copies.find((one) => isSameCopy(one, copy));
    if (copy.erasingAt === undefined || copy.erasingAt === old?.erasingAt) continue;
    // This change allows the node to erase the copy. A user must have requested that (`isPruned`). Unless the user has given up the
    // whole volume (proof `none`), the same decision must have seen every home on its disk, so that `seenAt` equals `erasingAt`.
    const homes = homesOf(after);
    const isProven =
      homes.length > 0 &&
      homes.every((one) => one.state === 'live' && one.seenAt === copy.erasingAt);
    assert(old?.isPruned === true, `nobody has requested that ${where} be erased`);
    assert(old.proof === 'none' || isProven, `no home was confirmed in place of ${where}`);
  }
}
