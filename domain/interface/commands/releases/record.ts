import type { Release, StackContent } from '../../../model/release.ts';
import { compact } from '../../../common/compact.ts';
import { patchOf, type Draft as Unstored } from '../../../store/changes.ts';
import type { View } from '../../../store/view.ts';
import { contentOf, driftedIn, hasDrifted, isSameContent } from '../../../releases/content.ts';
import type { Draft } from './draft.ts';
import {
  currentOf,
  fetchingOf,
  historyOf,
  isGood,
  numberedReleasesOf,
  originOf,
  ranWell,
  trimHistory,
  unfinishedOf,
} from '../../../releases/history.ts';
import { failureOf } from '../../../releases/plan-release.ts';
import { driftsRetained, hasRecovered, loopMarkOf, reviewMs } from '../../../releases/review.ts';
import { brokenServices, ranForMs } from '../../../releases/standing.ts';

/**
 * Adds releases to a stack's history. That includes releases that record drift: changes to the stack's services that were made outside
 * a deploy, for example with `docker service update`.
 */

/** The fields of a new release that the caller supplies. Its `content` is the stack's services, networks, secrets and configs. */
export type OwnFields = Pick<Release, 'content'> & Partial<Unstored<'release'>>;

/** Adds a release to the draft. A deploy that changes nothing (`isRepeat`) reuses the last release's number. */
export function addRelease(draft: Draft, stack: string, own: OwnFields): Release {
  const lastApplied = historyOf(draft.view, stack).at(-1);
  const number = own.isRepeat ? (lastApplied?.number ?? 0) : nextNumber(draft.view, stack);
  // `removedAt` marks the history of a removed stack for expiry. The new release brings the stack back.
  if (lastApplied?.removedAt)
    draft.apply(patchOf('release', lastApplied.id, { removedAt: undefined }));
  const id = draft.ctx.newId();
  const origin = originOf(currentOf(draft.view, stack));
  const defaults = { id, stack, number, outcome: 'running', origin } as const;
  draft.apply({ op: 'put', kind: 'release', object: compact({ ...defaults, ...own }) });
  draft.apply(...trimHistory(draft.view, stack));
  return draft.view.get('release', id) as Release;
}

const nextNumber = (view: View, stack: string): number =>
  (numberedReleasesOf(view, stack).at(-1)?.number ?? 0) + 1;

/** Records the stack's present state in its history, so that a rollback can return to it. Returns the releases that record drift. */
export function recordPresent(draft: Draft, stack: string): readonly Release[] {
  const content = contentOf(draft.view, stack);
  if (historyOf(draft.view, stack).length === 0 && content.services.length > 0)
    recordFirst(draft, stack, content);
  return recordDrift(draft, stack);
}

/** Reports whether the current release is good, and the stack matches it both before and after the deploy. */
export function repeatsRelease(
  current: Release | undefined,
  before: StackContent,
  after: StackContent,
): boolean {
  if (current === undefined || !isGood(current)) return false;
  return isSameContent(before, current.content) && isSameContent(after, current.content);
}

/** Begins the stack's history with a release that records what currently runs. */
function recordFirst(draft: Draft, stack: string, content: StackContent): void {
  const release = addRelease(draft, stack, { content, outcome: 'recorded' });
  const notRunning = brokenServices(draft.view, stack, draft.ctx.now);
  const failure = failureOf('did not run before the first release', notRunning);
  if (notRunning.length > 0)
    draft.apply(patchOf('release', release.id, { outcome: 'failed', failure }));
}

/** How long the state that a failed release has left must run before it counts as a version of its own, ms. */
const leftoverMs = 3_600_000;

/**
 * Reports whether `content` is only the remains of a failed release. That is so if any service that failed in the release:
 * - is still exactly as the release deployed it;
 * - or is back at its version from the last good release;
 * - or has the last good release's image again, which the failed release had changed.
 * A service that the failed release did not change is ignored.
 */
function isLeftover(view: View, release: Release, content: StackContent): boolean {
  const { failure, stack } = release;
  const lastGood = historyOf(view, stack).findLast(isGood)?.content;
  const baseline = lastGood ?? release.content;
  // Returns how one service differs between two contents of the stack, or undefined if it does not.
  const serviceDifference = (from: StackContent, to: StackContent, name: string) =>
    driftedIn(from, to).find((one) => one.name === name);
  return (failure?.services ?? []).some(({ name }) => {
    const changeByRelease = serviceDifference(baseline, release.content, name);
    if (lastGood && !changeByRelease) return false;
    const changeSinceGood = serviceDifference(baseline, content, name);
    const isStillAsDeployed = !serviceDifference(release.content, content, name);
    const isBackAtGoodVersion = !changeSinceGood;
    const hasGoodImageAgain = changeByRelease?.hasOtherImage && !changeSinceGood?.hasOtherImage;
    return isStillAsDeployed || isBackAtGoodVersion || hasGoodImageAgain;
  });
}

/** Reports whether the service whose restart loop is recorded in the release still has the same image, and has not recovered yet. */
const mayStillLoop = (view: View, { loop, content }: Release, present: StackContent, now: number) =>
  loop !== undefined &&
  !driftedIn(content, present).some((one) => one.name === loop.service && one.hasOtherImage) &&
  !hasRecovered(view, loop.service, now);

/**
 * Records drifted states of the stack that ran well as releases, so that a rollback can return to them after the next release.
 * It writes to the draft, and returns the added releases. The candidates are the earlier snapshots in `drifts`, and the present state
 * if that runs well. A candidate is skipped if it is the remains of a recently failed release, or equals the last good release.
 * It also updates the current release's `loop`. It does nothing while a release is unfinished or is fetching its images.
 */
export function recordDrift(draft: Draft, stack: string): readonly Release[] {
  const { view, ctx } = draft;
  const [current, present] = [currentOf(view, stack), contentOf(view, stack)];
  if (!current || unfinishedOf(view, stack) || fetchingOf(view, stack)) return [];
  // `drifts` are earlier snapshots of the drifted stack that ran well, oldest first. They are taken off the release here.
  const { drifts = [] } = current;
  if (current.drifts) draft.apply(patchOf('release', current.id, { drifts: undefined }));
  const matchesRelease = !hasDrifted(current.content, present);
  // `loop` names a service that entered a restart loop after the release had succeeded. It is updated only if the release still runs.
  const isSuperseded = true;
  const loop = matchesRelease ? loopMarkOf(view, current, ctx.now, isSuperseded) : current.loop;
  if (loop !== current.loop) draft.apply(patchOf('release', current.id, { loop }));

  const hasRunLongEnough = (ranForMs(view, stack, ctx.now) ?? -1) >= reviewMs.release;
  const presentRunsWell = hasRunLongEnough && !mayStillLoop(view, current, present, ctx.now);
  // If the current release itself runs well, it is the version to return to, and nothing needs to be recorded.
  if (presentRunsWell && matchesRelease && isGood(current) && !loop) return [];
  const goodSnapshots = presentRunsWell
    ? [...drifts.filter((one) => hasDrifted(one, present)), present]
    : drifts;
  return recordSnapshots(draft, current, goodSnapshots.slice(-driftsRetained));
}

/** Adds a release for each snapshot that is a version of its own, and returns the added releases. */
function recordSnapshots(
  draft: Draft,
  current: Release,
  snapshots: readonly StackContent[],
): readonly Release[] {
  const { view, ctx } = draft;
  const { stack } = current;
  // Soon after a failed release, the stack may be a mix of old and new versions, which is no target for a rollback.
  const hasFailedRecently = !isGood(current) && ctx.now - (current.endedAt ?? 0) < leftoverMs;
  const added: Release[] = [];
  for (const content of snapshots) {
    if (hasFailedRecently && isLeftover(view, current, content)) continue;
    // The history may have this version already, for example if a service has rolled itself back.
    const lastGood = historyOf(view, stack).findLast(isGood);
    if (lastGood && !hasDrifted(lastGood.content, content)) continue;
    added.push(addRelease(draft, stack, { content, outcome: 'recorded' }));
  }
  return added;
}

/**
 * Returns the default target of a rollback: the last release that ran well before the present version.
 * @param current The current release as it was before the drift was `recorded`.
 */
export function defaultTargetOf(
  { view, ctx }: Draft,
  current: Release,
  recorded: readonly Release[],
): Release | undefined {
  const { stack } = current;
  const present = contentOf(view, stack);
  const latest = recorded.findLast(({ content }) => hasDrifted(content, present)) ?? current;
  const broken = brokenServices(view, stack, ctx.now).map(({ name }) => name);
  // The latest release is itself a target if the stack has left it: it was removed, or a drifted service has another image or is broken.
  // A setting that somebody has adjusted, and that works, does not make another version.
  const isReplaced =
    present.services.length === 0 ||
    driftedIn(latest.content, present).some(
      ({ name, hasOtherImage }) => hasOtherImage || broken.includes(name),
    );
  const earlier = historyOf(view, stack).filter(
    ({ number }) => number < latest.number || (isReplaced && number === latest.number),
  );
  return earlier.findLast(ranWell) ?? earlier.findLast(isGood);
}
