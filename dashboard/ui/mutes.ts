/** The problems that are muted in this browser. */

import { loopKeyPrefix } from '../model/protocol.ts';
import type { State } from '../model/state.ts';
import { DAY } from '../model/words.ts';

/** When each muted problem was last seen, by its key; ms by the manager's clock. */
export type Mutes = Readonly<Record<string, number>>;

/**
 * Returns the mutes whose problems still last. A problem that began after it was last seen is a new one: the muted one has ended while
 * no page was watching. A restart loop drops off the list whenever its task stays up a little longer, so its mute is kept for a day.
 */
export const lastingMutes = (mutes: Mutes, { troubles, at }: State): Mutes =>
  Object.fromEntries(
    Object.entries(mutes).flatMap(([key, seenAt]) => {
      // The mutes come unchecked from `localStorage`.
      if (typeof seenAt !== 'number') return [];
      const problem = troubles.find((one) => one.key === key);
      if (problem) return (problem.since ?? 0) <= seenAt ? [[key, Math.max(seenAt, at)]] : [];
      return key.startsWith(loopKeyPrefix) && at - seenAt < DAY ? [[key, seenAt]] : [];
    }),
  );

const STORAGE_KEY = 'natswarm.mutes';
/** The mutes in a browser that denies storage. They last until the page is closed. */
let unsaved: Mutes | undefined;

/** Changes the stored mutes, which other tabs change too, and returns the result. */
export function changeMutes(change: (mutes: Mutes) => Mutes): Mutes {
  const next = change(currentMutes());
  try {
    localStorage.setItem(STORAGE_KEY, JSON.stringify(next));
  } catch {
    unsaved = next;
  }
  return next;
}

export const currentMutes = (): Mutes => unsaved ?? storedMutes();

function storedMutes(): Mutes {
  try {
    return { ...(JSON.parse(localStorage.getItem(STORAGE_KEY) ?? '{}') as Mutes) };
  } catch {
    return {};
  }
}
