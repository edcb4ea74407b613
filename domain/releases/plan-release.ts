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
 * `watchRelease` applies these rules each time that the release is polled. The terms:
 * - A repeat is a deploy that changes nothing.
 * - An excused service already lacked replicas, and the release did not change it (excuses.ts).
 * - A `Standing` is the state (done, waiting or failed) of one service or site.
 * - A release is "good" if a rollback may return to it.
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

/** Checks a running release, and returns the changes that end it or record its progress, by the rules at the top of this file. */
export function watchRelease(view: View, release: Release, now: number): readonly Change[] {
  const { stack, deadline = 0, runningSince = now } = release;
  const unconverged = inStates(serviceStandings(view, release, now), 'waiting', 'failed');
  if (unconverged.length === 0 && isProvenRepeat(view, release, now))
    return succeed(view, release, now);

  // Find the services and sites that the release still waits for. Excused services do not count (rule 4).
  const excused = excusedToSkip(view, release, unconverged, now);
  const isNotExcused = ({ name }: Standing): boolean => !excused.some((one) => one.name === name);
  const blockingServices = unconverged.filter(isNotExcused);
  const allServicesRun = blockingServices.length === 0;
  const ranMs = allServicesRun ? now - runningSince : 0;
  const blockingSites = awaitedSites(view, stack, ranMs, now).filter(isNotExcused);
  const failed = inStates([...blockingServices, ...blockingSites], 'failed');
  const stability = trackStability(release, allServicesRun, failed.length > 0, now);
  const hasTimeLeft = now < deadline;

  // Success is checked before the deadline, so that a leader that checks late does not fail a stack that works.
  if (stability.hasRun && blockingSites.length === 0) {
    if (excused.length === 0) return succeed(view, release, now);
    const summary = hasTimeLeft ? 'failed' : timeoutText(release, now);
    return failKeepingChanges(view, release, failureOf(summary, excused), now);
  }

  // A fault that waiting cannot fix has lasted long enough. If all services run, the fault must be in a site.
  if (stability.hasFailed)
    return fail(view, release, stability.hasRun ? 'cannot be reached' : 'failed', failed, now);

  // The remaining services and sites may only be slow.
  if (hasTimeLeft) return stability.changes;

  // The time is up, and tasks are missing.
  if (!allServicesRun) return fail(view, release, timeoutText(release, now), unconverged, now);

  // The services were in time, but their sites have not responded.
  if (ranMs >= releaseTimeMs.sites)
    return fail(view, release, 'cannot be reached', blockingSites, now);

  // Services that began to run just before the deadline still get the time to show that they stay up.
  return stability.changes;
}

function timeoutText({ deadline = 0, meta }: Release, now: number): string {
  const waitedMs = Math.min(now, deadline) - meta.createdAt;
  return `did not converge within ${Math.round(waitedMs / 1_000)} s`;
}

/**
 * Returns the change that ends a release with this outcome, and clears the fields that only a running release needs.
 * Those include the state of its image fetch (`likelyNodes`, `fetch`, `request`). A repeat also drops its content, which is a duplicate.
 */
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
  // The stored deadline is postponed by the time that the present drain has taken.
  const postponedDeadline = (release.deadline ?? 0) + now - (drainingSince ?? now);
  // `undone` is set once the automatic rollback of a failed release has begun.
  const awaitsServices = outcome === 'running' || undone !== undefined;
  const services = awaitsServices ? servicesOf(view, stack) : [];
  const limitMs = undone ? releaseTimeMs.undo : (work?.timeoutMs ?? 0);
  const deadline = Math.max(postponedDeadline, lastMemberUpAt(view, services) + limitMs);
  const wasDraining = drainingSince !== undefined;
  const isDrainingNow = services.some((service) => isDraining(view, service, now));
  if (deadline === postponedDeadline && isDrainingNow === wasDraining)
    return { deadline, changes: [] };
  const fields = { deadline, drainingSince: isDrainingNow ? now : undefined };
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
function isProvenRepeat(view: View, { stack, isRepeat }: Release, now: number): boolean {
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
function excusedToSkip(
  view: View,
  release: Release,
  unconverged: readonly Standing[],
  now: number,
): readonly Standing[] {
  const isPastDeadline = now >= (release.deadline ?? 0);
  if (!isPastDeadline && !hasFailure(unconverged)) return [];
  const excused = unconverged.filter(({ name }) => isExcused(view, release, name, now));
  return isPastDeadline || hasFailure(excused) ? excused : [];
}

const hasFailure = (standings: readonly Standing[]): boolean =>
  standings.some(({ state }) => state === 'failed');

/** Makes the release's changes final: deletes the pruned services, and updates the release's snapshot of the stack (`content`). */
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
  const changedSinceGood = driftedIn(lastGood?.content ?? noContent, contentOf(view, stack));
  if (changedSinceGood.some(({ name }) => names.includes(name))) return false;
  const predecessor = predecessorOf(view, release);
  if (predecessor !== undefined && isGood(predecessor)) return true;
  // The failed predecessor may have broken the excused services by changing other services, and this release may still have that change.
  // So each excused service must have been excused in the last good release too, or must lack only nodes to run on.
  const wasExcusedBefore = ({ spec }: Service): boolean =>
    lastGood !== undefined && staysExcused(view, lastGood, spec.Name, now);
  return servicesOf(view, stack)
    .filter(({ spec }) => names.includes(spec.Name))
    .every((service) => wasExcusedBefore(service) || lacksOnlyNodes(view, service, now));
}

/** Ends a release that has failed only for excused services (rule 4). If it is `isUnproven`, a default rollback skips it. */
function failKeepingChanges(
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
  // `likelyNodes` are the nodes that should fetch the earlier images before the rollback.
  const likelyNodes = servicesToFetch(view, release.stack, work.before, now);
  const fetchFields =
    likelyNodes.length > 0
      ? { likelyNodes, fetch: { until: now + releaseTimeMs.undo, progress: [] } }
      : { likelyNodes: undefined };
  const rollbackChange = patchOf('release', id, {
    outcome: 'rolling-back',
    drainingSince: undefined,
    ...fetchFields,
    // This deadline is no time limit. It is the earliest start of the rollback, so that clients can first read the failed tasks' logs.
    deadline: now + releaseTimeMs.logs,
    runningSince: undefined,
    failingSince: undefined,
  });
  return [failureChange, rollbackChange];
}
