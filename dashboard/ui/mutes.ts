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
export function lastingMutes(mutes: Mutes, state: State): Mutes {
  const lasting: [key: string, seenAt: number][] = [];
  for (const [key, seenAt] of Object.entries(mutes)) {
    // The mutes come unchecked from `localStorage`.
    if (typeof seenAt !== 'number') continue;
    const problem = state.troubles.find((one) => one.key === key);
    if (problem) {
      const isSameProblem = (problem.since ?? 0) <= seenAt;
      if (isSameProblem) lasting.push([key, Math.max(seenAt, state.at)]);
    } else {
      const isRecentRestartLoop = key.startsWith(loopKeyPrefix) && state.at - seenAt < DAY;
      if (isRecentRestartLoop) lasting.push([key, seenAt]);
    }
  }
  return Object.fromEntries(lasting);
}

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
