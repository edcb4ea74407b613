import type { Plan } from '../orchestration/planners/plan.ts';
import { type Change, patchOf } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { servicesOf } from './content.ts';
import { historyOf, historyRetention, releasesOf } from './history.ts';
import { planReview } from './review.ts';

const releaseDeletions = (view: View, stack: string): readonly Change[] =>
  releasesOf(view, stack).map(({ id }) => ({ op: 'delete', kind: 'release', id }));

/**
 * Plans the expiry of a removed stack's release history, which stays for a while so that a rollback can undo the removal.
 * For a stack that still has services, it reviews the last release instead.
 */
export function planExpiry(view: View, stack: string, now: number): Plan {
  const newest = historyOf(view, stack).at(-1);
  if (newest === undefined) return { changes: [] };
  const { id, removedAt } = newest;
  if (servicesOf(view, stack).length > 0)
    return removedAt
      ? { changes: [patchOf('release', id, { removedAt: undefined })], wakeAt: now }
      : planReview(view, stack, now);
  if (removedAt !== undefined) {
    const wakeAt = removedAt + historyRetention.removedStackMs;
    return now < wakeAt ? { changes: [], wakeAt } : { changes: releaseDeletions(view, stack) };
  }
  // The stack was just removed. The oldest histories are dropped, so that many short-lived stacks do not fill the state.
  const oldest = [...view.list('release')]
    .filter((one) => one.removedAt !== undefined)
    .sort((a, b) => Number(b.removedAt) - Number(a.removedAt))
    .slice(historyRetention.removedStacks - 1);
  const dropped = oldest.flatMap((one) => releaseDeletions(view, one.stack));
  return { changes: [...dropped, patchOf('release', id, { removedAt: now })], wakeAt: now };
}
