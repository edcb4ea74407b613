/** The problems that are muted in this browser. */

import type { State } from '../model/state.ts';

/** When each muted problem was last seen, by its key; ms by the manager's clock. */
export type Mutes = Readonly<Record<string, number>>;

/**
 * Returns the mutes whose problems still last. A problem that began after it was last seen is a new one: the muted one has ended while
 * no page was watching.
 */
export const lastingMutes = (mutes: Mutes, { troubles, at }: State): Mutes =>
  Object.fromEntries(
    troubles.flatMap(({ key, since = 0 }) => {
      const seenAt = mutes[key];
      return typeof seenAt === 'number' && since <= seenAt ? [[key, Math.max(seenAt, at)]] : [];
    }),
  );

const ITEM = 'natswarm.mutes';
/** For browsers that deny storage: mutes then last until the page is closed. */
let unsaved: Mutes | undefined;

/** Changes the stored mutes, which other tabs change too, and returns the result. */
export function changeMutes(change: (mutes: Mutes) => Mutes): Mutes {
  const next = change(currentMutes());
  try {
    localStorage.setItem(ITEM, JSON.stringify(next));
  } catch {
    unsaved = next;
  }
  return next;
}

export const currentMutes = (): Mutes => unsaved ?? storedMutes();

function storedMutes(): Mutes {
  try {
    return { ...(JSON.parse(localStorage.getItem(ITEM) ?? '{}') as Mutes) };
  } catch {
    return {};
  }
}
