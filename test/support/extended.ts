// The cases that would make the full tier too long. `deploy/test --extended` runs the files that import this module.

import { isExtended } from './tier.ts';

export { isExtended };

/**
 * Selects the releases for a test that repeats a slow scenario: the oldest and the newest, or in the extended tier all others.
 * @param releases ordered by age
 */
export const releasesOfTier = <T>(releases: readonly T[]): T[] =>
  releases.filter((_, index) => (index > 0 && index < releases.length - 1) === isExtended);
