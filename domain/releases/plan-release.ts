import { limits } from '../common/limits.ts';
import type { Service } from '../model/objects.ts';
import type { Outcome, Release, ReleaseFailure, StackContent } from '../model/release.ts';
import { isDraining } from '../proxy/drain.ts';
import { sameData } from '../common/same-data.ts';
import { isMemberSpec } from '../spec/labels/quorum.ts';
import { type Change, patchOf } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { contentOf, driftedIn, isSameContent, servicesOf } from './content.ts';
import { isExcused, staysExcused, wellCountOf } from './excuses.ts';
import { currentOf, historyOf, isGood, predecessorOf, releasesOf } from './history.ts';
import { servicesToFetch } from './likely-nodes.ts';
import { lacksOnlyNodes } from './review.ts';
import { serviceStandings, siteStandings, type Standing } from './standing.ts';
import { hasOnlyWatchedTasks } from './watched.ts';

/*
 * Decides how a running release (a deploy or rollback of a stack) ends. The rules:
 *
 * 1. A release succeeds when all its services have run for a few seconds, and their sites (proxied hostnames) respond. A repeat skips those
 *    seconds if an earlier release has already watched the same tasks.
 * 2. A release fails early only for a fault that waiting cannot fix, such as a paused update. Other problems get until the deadline.
 * 3. A missing certificate never fails a release: the domain's DNS record may follow later, and a rollback would not supply a certificate.
 * 4. If only excused services prevent success, the release fails but keeps its changes. The other services must first pass rule 1.
 * 5. Services that `--prune` removes are deleted only when the release keeps its changes, so that a rollback can restore them.
 * 6. All timestamps are stored in the release, so that a new leader can continue the release.
 *
 * A repeat is a deploy that changes nothing. An excused service already lacked replicas, and the release did not change it (excuses.ts).
 * A `Standing` is the state (done, waiting or failed) of one service or site. A release is "good" if a rollback may return to it.
 * `release.work` holds the settings of a running release, and `release.undone` is set when a failed release is rolled back automatically.
 * `release.likelyNodes` lists the nodes that fetch each changed image in advance. Until the release ends, its updates prefer those nodes.
 * `release.fetch` is the progress of that fetch, and `release.request` is the command to carry out after the fetch.
 * `release.attendedAt` is when the submitting client last confirmed that it still waits for the outcome.
 */

/**
 * The durations of a release, ms:
 * - `poll`: the interval between two checks of the release.
 * - `stable`: how long success or failure must last before it counts, because a task may exit soon after its start.
 * - `logs`: the delay before an automatic rollback, in which clients read the logs of the failed tasks.
 * - `undo`: the time limit of an automatic rollback.
 * - `sites`: how long certificates and the first checks of sites are awaited.
 */
export const releaseTimeMs = {
  poll: 200,
  stable: 5_000,
  logs: 3_000,
  undo: 600_000,
  sites: 90_000,
} as const;

/** The snapshot of an empty stack. */
export const noContent: StackContent = { services: [], files: [], networks: [] };

/** Returns the change that ends a release with this outcome, and clears the fields that only a running release needs. */
export const endRelease = (
  { id, isRepeat, likelyNodes }: Release,
  outcome: Outcome,
  now: number,
): Change =>
  patchOf('release', id, {
    outcome,
    endedAt: now,
    work: undefined,
    ...(likelyNodes && { likelyNodes: undefined, fetch: undefined, request: undefined }),
    deadline: undefined,
    drainingSince: undefined,
    runningSince: undefined,
    failingSince: undefined,
    attendedAt: undefined,
    ...(isRepeat && { content: noContent }),
  });

/**
 * Returns the release's present deadline, and the changes that store the deadline. Two things postpone it:
 * - The clock stops while old tasks drain, that is, finish their open requests, because visitors decide how long that takes.
 * - The time limit restarts whenever an updated member of a replicated database comes up, because members are updated one at a time.
 */
export function deadlineOf(view: View, release: Release, now: number) {
  const { id, stack, drainingSince, outcome, undone, work } = release;
  // The stored deadline, postponed by the time that the present drain has taken.
  const postponedDeadline = (release.deadline ?? 0) + now - (drainingSince ?? now);
  const services = outcome === 'running' || undone !== undefined ? servicesOf(view, stack) : [];
  const limitMs = undone ? releaseTimeMs.undo : (work?.timeoutMs ?? 0);
  const deadline = Math.max(postponedDeadline, lastMemberUpAt(view, services) + limitMs);
  const drains = services.some((service) => isDraining(view, service, now));
  if (deadline === postponedDeadline && drains === (drainingSince !== undefined))
    return { deadline, changes: [] };
  const fields = { deadline, drainingSince: drains ? now : undefined };
  return { deadline, changes: [patchOf('release', id, fields)] };
}

/** Returns when an updated database member last came up. Restarts do not count, so a crashing member cannot prolong a release. */
const lastMemberUpAt = (view: View, services: readonly Service[]): number =>
  services
    .filter(({ spec }) => isMemberSpec(spec))
    .flatMap(({ id }) => [...view.tasksOfService(id)])
    .filter(({ byUpdate }) => byUpdate)
    .reduce((last, { runningAt = -Infinity }) => Math.max(last, runningAt), -Infinity);

/** Returns the standings that are in any of these states. */
export const inStates = (
  all: readonly Standing[],
  ...states: readonly string[]
): readonly Standing[] => all.filter(({ state }) => states.includes(state));

/**
 * Returns the changes that record since when all services have run, and since when something has been failing.
 * `hasRun` and `hasFailed` tell whether the respective condition has lasted for `releaseTimeMs.stable`.
 */
export function trackStability(
  release: Release,
  isRunning: boolean,
  isFailing: boolean,
  now: number,
) {
  const runningSince = isRunning ? (release.runningSince ?? now) : undefined;
  const failingSince = isFailing ? (release.failingSince ?? now) : undefined;
  const isSame = runningSince === release.runningSince && failingSince === release.failingSince;
  const isStable = (since = now): boolean => now - since >= releaseTimeMs.stable;
  return {
    changes: isSame ? [] : [patchOf('release', release.id, { runningSince, failingSince })],
    hasRun: isStable(runningSince),
    hasFailed: isStable(failingSince),
  };
}

/**
 * Returns the sites (proxied hostnames) that keep a release from succeeding.
 * @param ranMs how long all its services have run
 */
function awaitedSites(view: View, stack: string, ranMs: number, now: number): readonly Standing[] {
  // Until the services are stable, a site's status may still describe the previous tasks.
  if (ranMs < releaseTimeMs.stable) return [];
  const awaitsCertificates = ranMs < releaseTimeMs.sites;
  return siteStandings(view, stack, now).filter(
    ({ isPending }) => !isPending || awaitsCertificates,
  );
}

/** Reports whether the release changes nothing, and an earlier success has already proven that the same tasks keep running. */
function isProven(view: View, { stack, isRepeat }: Release, now: number): boolean {
  if (!isRepeat) return false;
  const success = releasesOf(view, stack).findLast(isGood);
  if (success?.outcome !== 'succeeded' || success.endedAt === undefined) return false;
  const watch = { from: success.endedAt - releaseTimeMs.stable, until: success.endedAt };
  return (
    hasOnlyWatchedTasks(view, stack, watch, now) && siteStandings(view, stack, now).length === 0
  );
}

/**
 * Returns the progress text for the first 5 s (`releaseTimeMs.stable`) in which all services of a release run. Returns undefined while
 * some service does not run, and also after those 5 s, even if the release still waits for its sites.
 */
export function stabilityText({ runningSince }: Release, now: number): string | undefined {
  if (runningSince === undefined || now - runningSince >= releaseTimeMs.stable) return undefined;
  return `verifying that the services stay up for ${releaseTimeMs.stable / 1_000} s`;
}

/** Returns the excused services that the release no longer waits for. It waits until the deadline, or until an excused service fails. */
function excusedToSkip(view: View, release: Release, open: readonly Standing[], now: number) {
  const isLate = now >= (release.deadline ?? 0);
  if (!isLate && inStates(open, 'failed').length === 0) return [];
  const excused = open.filter(({ name }) => isExcused(view, release, name, now));
  return isLate || inStates(excused, 'failed').length > 0 ? excused : [];
}

/** Checks a running release, and returns the changes that end it or record its progress, by the rules at the top of this file. */
export function watchRelease(view: View, release: Release, now: number): readonly Change[] {
  const { stack, deadline = 0, runningSince = now, meta } = release;
  const open = inStates(serviceStandings(view, release, now), 'waiting', 'failed');
  if (open.length === 0 && isProven(view, release, now)) return succeed(view, release, now);

  const excused = excusedToSkip(view, release, open, now);
  const isJudged = ({ name }: Standing): boolean => !excused.some((one) => one.name === name);
  const services = open.filter(isJudged);
  const isRunning = services.length === 0;
  const ranMs = isRunning ? now - runningSince : 0;
  const sites = awaitedSites(view, stack, ranMs, now).filter(isJudged);
  const tooSlow = `did not converge within ${Math.round((Math.min(now, deadline) - meta.createdAt) / 1_000)} s`;
  const failed = inStates([...services, ...sites], 'failed');
  const { changes, hasRun, hasFailed } = trackStability(release, isRunning, failed.length > 0, now);

  // Success is checked before the deadline, so that a leader that checks late does not fail a stack that works.
  if (hasRun && sites.length === 0)
    return excused.length === 0
      ? succeed(view, release, now)
      : excuse(view, release, failureOf(now < deadline ? 'failed' : tooSlow, excused), now);

  // A fault that waiting cannot fix has lasted long enough. If all services run, the fault must be in a site.
  if (hasFailed) return fail(view, release, hasRun ? 'cannot be reached' : 'failed', failed, now);

  // Whatever is still open may only be slow.
  if (now < deadline) return changes;

  // The time is up, and tasks are missing.
  if (!isRunning) return fail(view, release, tooSlow, open, now);

  // The services were in time, but their sites have stayed silent.
  if (ranMs >= releaseTimeMs.sites) return fail(view, release, 'cannot be reached', sites, now);

  // Services that began to run just before the deadline still get the time to prove themselves.
  return changes;
}

/** Makes the release's changes final. */
function keepChanges(view: View, release: Release): readonly Change[] {
  const { stack, isRepeat, work } = release;
  // A deploy that has changed nothing adds no version, so its result applies to the current release.
  const owner = (isRepeat && currentOf(view, stack)) || release;
  // The release records what has actually run, because somebody may have fixed or removed a service meanwhile.
  const content = contentOf(view, stack, work?.pruned);
  // A repeat must not write changes that were made outside a deploy into the earlier release's content.
  const isDrift = isRepeat && !isSameContent(content, owner.content);
  const keepsRecordedContent = isDrift || sameData(content, owner.content);
  return [
    ...(work?.pruned ?? []).map((id): Change => ({ op: 'delete', kind: 'service', id })),
    ...(keepsRecordedContent ? [] : [patchOf('release', owner.id, { content })]),
  ];
}

const succeed = (view: View, release: Release, now: number): readonly Change[] => [
  ...keepChanges(view, release),
  endRelease(release, 'succeeded', now),
];

/** Reports whether a release that has failed only for excused services may become the target of a rollback. */
function isGoodDespite(
  view: View,
  release: Release,
  failure: ReleaseFailure,
  now: number,
): boolean {
  const { stack } = release;
  const names = failure.services.map(({ name }) => name);
  // An excused service must have the same version as in the last good release. Otherwise a broken version would become a rollback target
  // just because it was deployed twice.
  const lastGood = historyOf(view, stack).findLast(isGood);
  const proven = lastGood?.content ?? noContent;
  if (driftedIn(proven, contentOf(view, stack)).some(({ name }) => names.includes(name)))
    return false;
  const predecessor = predecessorOf(view, release);
  if (predecessor !== undefined && isGood(predecessor)) return true;
  // The failed predecessor may have broken the excused services by changing other services, and this release may still have that change.
  // So each excused service must have been excused in the last good release too, or must lack only nodes to run on.
  return servicesOf(view, stack)
    .filter(({ spec }) => names.includes(spec.Name))
    .filter(({ spec }) => !(lastGood && staysExcused(view, lastGood, spec.Name, now)))
    .every((service) => lacksOnlyNodes(view, service, now));
}

/** Ends a release that has failed only for excused services. */
function excuse(
  view: View,
  release: Release,
  failure: ReleaseFailure,
  now: number,
): readonly Change[] {
  const isUnproven = !isGoodDespite(view, release, failure, now);
  // `well` records the service's number of healthy replicas. A later release compares with it to see whether the service has got worse.
  const services = failure.services.map((one) => ({
    ...one,
    well: wellCountOf(view, one.name, now),
  }));
  const excused = {
    ...failure,
    services,
    isExcused: true,
    ...(isUnproven && { isUnproven }),
  } as const;
  return [
    ...keepChanges(view, release),
    patchOf('release', release.id, { failure: excused }),
    endRelease(release, 'failed', now),
  ];
}

/** Builds the stored form of a failure: a summary (`what`), and the services or sites that caused it. */
export const failureOf = (what: string, causes: readonly Standing[]): ReleaseFailure => ({
  what,
  services: causes.map(({ name, text, awaitsVolume }) => ({
    name,
    ...(awaitsVolume && { awaitsVolume }),
    text: text.slice(0, limits.clientEventTextMax),
  })),
});

/** Records a failure, and either ends the release or begins its rollback, which first fetches the earlier images. */
function fail(
  view: View,
  release: Release,
  what: string,
  causes: readonly Standing[],
  now: number,
): readonly Change[] {
  const { id, work } = release;
  const failureChange = patchOf('release', id, { failure: failureOf(what, causes) });
  // `work.before`, the snapshot of the stack before the release, exists only if a failure is to be rolled back automatically.
  if (work?.before === undefined) return [failureChange, endRelease(release, 'failed', now)];
  const likelyNodes = servicesToFetch(view, release.stack, work.before, now);
  const phase = {
    ...(likelyNodes.length > 0
      ? { likelyNodes, fetch: { until: now + releaseTimeMs.undo, progress: [] } }
      : { likelyNodes: undefined }),
    // This deadline is no time limit. It is the earliest start of the rollback, so that clients can first read the failed tasks' logs.
    deadline: now + releaseTimeMs.logs,
    runningSince: undefined,
    failingSince: undefined,
  };
  return [
    failureChange,
    patchOf('release', id, { outcome: 'rolling-back', drainingSince: undefined, ...phase }),
  ];
}
