import type { Release, ReleaseOrigin } from '../model/release.ts';
import { compact } from '../common/compact.ts';
import type { Change } from '../store/changes.ts';
import type { View } from '../store/view.ts';

/**
 * Queries a stack's history of releases (deploys and rollbacks). A repeat is a deploy that changed nothing, and has no number of its own.
 * An unapplied release has not changed the stack, because it is still fetching its images or ended before it got them.
 * A release has `request` while it waits for its images, and `work` while it runs. A rollback `restores` an earlier release's number.
 * A failed release that was rolled back automatically is `undone`, and `returnsTo` is the release that is current again.
 */

/** Retention limits: releases per stack, removed stacks whose history is kept, and how long such a history is kept, in ms. */
export const historyRetention = {
  releases: 10,
  removedStacks: 50,
  removedStackMs: 7 * 86_400_000,
} as const;
/** How long a release for which no client waits blocks the stack's other deploys, ms. */
const detachedMs = 60_000;
/** A waiting client's presence is stored in `attendedAt` every `noted` ms. The client counts as gone after `gone` ms without that. */
export const attendanceMs = { noted: 10_000, gone: 30_000 } as const;
/** The number of repeats that are retained, so that their clients can still read the outcome. */
const repeatsRetained = 3;
/** The number of unapplied releases that are retained. They have their own limit, so that mistyped tags cannot evict real versions. */
const unappliedRetained = 3;

/** Returns all of the stack's releases, including repeats, in the order of their submission. */
export const releasesOf = (view: View, stack: string): readonly Release[] => [
  ...view.where('release', 'stack', stack),
];

/** Returns the releases that have a number of their own, the oldest first. */
export const numberedReleasesOf = (view: View, stack: string): readonly Release[] =>
  releasesOf(view, stack).filter(({ isRepeat }) => !isRepeat);

/** Returns the numbered releases that have changed the stack, the oldest first. */
export const historyOf = (view: View, stack: string): readonly Release[] =>
  numberedReleasesOf(view, stack).filter(({ isUnapplied }) => !isUnapplied);

/** Returns the release that waits for its images. An earlier unfinished release continues until this one is applied. */
export const fetchingOf = (view: View, stack: string): Release | undefined =>
  releasesOf(view, stack).find(({ request }) => request);

/**
 * Reports whether a rollback may return to the release.
 * A release that has failed only because of "excused" services, which were already broken before (excuses.ts), also counts, unless its own
 * changes are unproven.
 */
export const isGood = ({ outcome, failure }: Release): boolean =>
  outcome === 'succeeded' ||
  outcome === 'recorded' ||
  (failure?.isExcused === true && !failure.isUnproven);

/** Reports whether the release is good, and none of its services has entered a restart loop since. */
export const ranWell = (release: Release): boolean => isGood(release) && !release.loop;

function currentAfter(history: readonly Release[]): Release | undefined {
  const newest = history.at(-1);
  return newest?.undone ? history.find(({ number }) => number === newest.returnsTo) : newest;
}

/** Returns the release that the stack's services should match. */
export const currentOf = (view: View, stack: string): Release | undefined =>
  currentAfter(historyOf(view, stack));

/** Returns the release before this unfinished one, ignoring undone releases. A rollback undoes all releases after its target. */
export function predecessorOf(view: View, { id, stack, restores }: Release): Release | undefined {
  const earlier = historyOf(view, stack).filter((one) => one.id !== id);
  return restores === undefined
    ? currentAfter(earlier)
    : earlier.find(({ number }) => number === restores);
}

/** Returns the release that has been applied and is still running, if there is one. */
export const unfinishedOf = (view: View, stack: string): Release | undefined =>
  releasesOf(view, stack).find(({ work }) => work);

/** Returns the newest release that ran well, or else the newest good one. */
export function lastGoodOf(view: View, stack: string): Release | undefined {
  const history = historyOf(view, stack);
  return history.findLast(ranWell) ?? history.findLast(isGood);
}

/** Returns what the last full deploy up to this release came from. Releases of 0.7 and earlier have only their own commit. */
export const originOf = (release: Release | undefined): ReleaseOrigin =>
  release?.origin ?? compact({ commit: release?.commit });

/** Returns the release for which a new deploy has to wait, if there is one. A ship waits even for one that nobody attends. */
export function blockingReleaseOf(
  view: View,
  stack: string,
  now: number,
  isShip = false,
): Release | undefined {
  const release = fetchingOf(view, stack) ?? unfinishedOf(view, stack);
  if (isShip) return release;
  // every release gets a first minute, so that two deploys in a row do not overlap
  if (release === undefined || now - release.meta.createdAt < detachedMs) return release;
  // A program that has never called `release.attend` does not count as gone, because it may be waiting for the release's event.
  const isAbandoned = now - (release.attendedAt ?? now) >= attendanceMs.gone;
  return release.work?.isDetached || isAbandoned ? undefined : release;
}

/** Returns the deploys that wait for their turn. An entry expires when its client stops polling. */
export const queueOf = (view: View, stack: string, now: number): NonNullable<Release['queue']> =>
  (releasesOf(view, stack).at(-1)?.queue ?? []).filter(({ until }) => until > now);

/** Returns the release's stated author, or else the sender of its command, or ''. */
export const authorOf = ({ author, sender }: Release): string => author ?? sender ?? '';

/** Returns the deletions of the oldest releases beyond the limits. A release that a rollback may need is never deleted. */
export function trimHistory(view: View, stack: string): readonly Change[] {
  const history = historyOf(view, stack);
  const neededNumbers = [
    history.findLast(isGood)?.number,
    history.findLast(ranWell)?.number,
    history.at(-1)?.returnsTo,
    fetchingOf(view, stack)?.restores,
  ];
  const excess = Math.max(0, history.length - historyRetention.releases);
  const deletable = history.filter(({ number }) => !neededNumbers.includes(number));
  const expiredApplied = deletable.slice(0, excess);

  // An unapplied release is deleted if it is older than the retained history, or is not among the newest unapplied ones.
  const unapplied = releasesOf(view, stack).filter(({ isUnapplied }) => isUnapplied);
  const oldestRetainedNumber = history[excess]?.number ?? 0;
  const unappliedExcess = unapplied.length - unappliedRetained;
  const expiredUnapplied = unapplied.filter(
    ({ number }, position) => number < oldestRetainedNumber || position < unappliedExcess,
  );

  const repeats = releasesOf(view, stack).filter(({ isRepeat }) => isRepeat);
  const expiredRepeats = repeats.slice(0, -repeatsRetained);

  const expired = [...expiredUnapplied, ...expiredApplied, ...expiredRepeats];
  return expired.map(({ id }) => ({ op: 'delete', kind: 'release', id }));
}
