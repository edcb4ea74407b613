/**
 * The first phase of a release or a rollback: nodes fetch its images, while the old tasks keep running.
 * A release has the flag `isUnapplied` during this phase. A release that fetches without that flag has already failed, and is fetching the
 * earlier images for its automatic rollback. `release.restores` is set if the release is a rollback that a user has requested.
 * A service's `nodeIds` are the nodes on which its new tasks will probably run, and `needed` is how many of those nodes suffice.
 * The other nodes are "spare" nodes. `release.likelyNodes` stores these values for each service.
 */
import { limits } from '../common/limits.ts';
import { isDown } from '../model/node-state.ts';
import type { FetchReport, Release, ReleaseFailure, ServiceNodes } from '../model/release.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { runningTasksOf } from '../orchestration/planners/own-registry.ts';
import { sameData } from '../common/same-data.ts';
import { shellWord } from '../common/shell.ts';
import { isJobTemplate } from '../spec/job-template.ts';
import { type Change, patchOf } from '../store/changes.ts';
import { hostOfNode } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { counted, listed } from '../common/words.ts';
import { fitsNoPlatform } from './likely-nodes.ts';
import { endRelease, failureOf } from './plan-release.ts';
import type { Standing } from './standing.ts';

/** The fetch of one service's image. */
export interface ServiceFetch extends ServiceNodes {
  readonly spec: ServiceSpec;
  /** The nodes that are requested to fetch the image: those of `nodeIds` that are not down. */
  readonly requestedIds: readonly string[];
}

/** Returns the node's last report; undefined if it has not responded. */
export type ReportOf = (serviceId: string, nodeId: string) => FetchReport | undefined;

export interface FetchPlan {
  readonly changes: readonly Change[];
  /** The fetch has finished. After these changes, the caller applies the release to the stack. */
  readonly isComplete?: true;
}

/**
 * Timeouts of the fetch, ms. Nodes are skipped if they do not respond or keep failing for `silent`.
 * The release stops waiting if no transfer has made progress for `stalled`.
 */
export const fetchTimeMs = { silent: 10_000, stalled: 180_000 } as const;

/** Returns the images to fetch, by service. A failed release fetches the images of the stack's earlier state (`work.before`). */
export function fetchesOf(
  view: View,
  { content, work, likelyNodes = [] }: Release,
): readonly ServiceFetch[] {
  const canFetch = (id: string): boolean => !isDown(view.node(id));
  return likelyNodes.flatMap((one) => {
    const { spec } =
      (work?.before ?? content).services.find(({ id }) => id === one.serviceId) ?? {};
    return spec ? { ...one, spec, requestedIds: one.nodeIds.filter(canFetch) } : [];
  });
}

/**
 * Plans the next step of a release's image fetch. The cases, in order:
 * - The stack was removed during the fetch: cancel the release.
 * - An image is unavailable: fail the release.
 * - Some nodes are still fetching, and the fetch has neither timed out nor stalled (`isLate`): record the progress.
 * - Otherwise the fetch is over: store the nodes that the update should prefer, and warnings about nodes that lack an image.
 * @param quietMs The time since the last report that showed progress.
 */
export function planFetch(
  view: View,
  release: Release,
  reportOf: ReportOf,
  quietMs: number,
  now: number,
): FetchPlan {
  const { id, fetch, content, isUnapplied } = release;
  if (fetch === undefined) return { changes: [] };
  // Somebody has removed the stack, and the release must not bring it back.
  if (!fetch.isFirst && !content.services.some((one) => view.service(one.id)))
    return { changes: [endRelease(release, 'cancelled', now)] };

  const fetches = fetchesOf(view, release);
  const isLate = now >= fetch.until || quietMs >= fetchTimeMs.stalled;
  const isQuiet = isLate || quietMs >= fetchTimeMs.silent;
  const progress = fetches.map((one) => standingOf(view, release, one, reportOf, isQuiet));

  const failed = progress.filter(({ state }) => state === 'failed');
  if (failed.length > 0)
    return { changes: failUnapplied(release, failureOf('could not get the image', failed), now) };
  if (!isLate && progress.some(({ state }) => state === 'waiting')) {
    const isKnown = sameData(progress, fetch.progress);
    return { changes: isKnown ? [] : [patchOf('release', id, { fetch: { ...fetch, progress } })] };
  }

  const likelyNodes = fetches.map((one) => usableNodes(view, one, reportOf));
  const warnings = fetches.flatMap((one) => spreadWarning(view, one, reportOf) ?? []);
  const result = { likelyNodes, ...(warnings.length > 0 && { warnings }) };
  if (!isUnapplied) return { changes: [patchOf('release', id, { ...result, fetch: undefined })] };
  const isSame = sameData(likelyNodes, release.likelyNodes);
  return { changes: isSame ? [] : [patchOf('release', id, result)], isComplete: true };
}

/** Returns the requested nodes that have not reported that they have the image (`here`). */
const lackingIds = (
  { serviceId, requestedIds }: ServiceFetch,
  reportOf: ReportOf,
): readonly string[] => requestedIds.filter((id) => reportOf(serviceId, id)?.state !== 'here');

/** Returns the nodes that the update prefers. A service that was scaled up during the fetch keeps its additional nodes. */
function usableNodes(view: View, fetch: ServiceFetch, reportOf: ReportOf): ServiceNodes {
  const { serviceId, nodeIds, needed } = fetch;
  const lacking = lackingIds(fetch, reportOf);
  const inUse = new Set(runningTasksOf(view, serviceId).map(({ nodeId }) => nodeId));
  const all = new Set([...nodeIds, ...(inUse.size > needed ? inUse : [])]);
  return { serviceId, nodeIds: [...all].filter((id) => !lacking.includes(id)), needed };
}

/** Returns a warning if replicas will share nodes because the other nodes lack the image. */
function spreadWarning(view: View, fetch: ServiceFetch, reportOf: ReportOf): string | undefined {
  const { serviceId, spec, needed } = fetch;
  const usable = usableNodes(view, fetch, reportOf).nodeIds.length;
  const wanted = Math.min(needed, spec.Mode.Replicated?.Replicas ?? 0);
  const lacking = lackingIds(fetch, reportOf);
  if (usable === 0 || usable >= wanted || lacking.length === 0) return undefined;
  const hosts = listed(lacking.map((id) => hostOfNode(view, id)).sort());
  const [error = 'timed out'] = lacking.flatMap((id) => reportOf(serviceId, id)?.error ?? []);
  const cause = `${hosts} could not get its image: ${error}`.slice(0, limits.clientEventTextMax);
  return `Warning: ${spec.Name} will be spread over ${counted(usable, 'node')} instead of ${wanted}, because ${cause}. Fix that, and run "natswarm rebalance ${shellWord(spec.Name)}".`;
}

/**
 * Returns the nodes that should repeat their failed pull. Pulls are repeated if too few nodes have the image but at least one node has it,
 * which proves that the tag is right. An image that has failed on every node is not retried, so that a wrong tag fails at once.
 * A job template's image is retried even then, because only a few nodes fetch it, perhaps a single node.
 */
export function nodesToRetry(fetch: ServiceFetch, reportOf: ReportOf): readonly string[] {
  const { serviceId, spec, requestedIds, needed } = fetch;
  const lacking = lackingIds(fetch, reportOf);
  const holders = requestedIds.length - lacking.length;
  if (holders >= needed || (holders === 0 && !isJobTemplate(spec))) return [];
  return lacking.filter((id) => hasResult(reportOf(serviceId, id)));
}

/** Reports whether the node has finished its fetch, successfully or not. */
export const hasResult = (report: FetchReport | undefined): boolean =>
  report !== undefined && report.state !== 'fetching';

/** Returns the changes that end a release as failed before it has changed the stack. */
export const failUnapplied = (
  release: Release,
  failure: ReleaseFailure,
  now: number,
): readonly Change[] => [
  patchOf('release', release.id, { failure }),
  endRelease(release, 'failed', now),
];

/**
 * Returns the progress of one service's image fetch.
 * @param isQuiet Whether no node has reported progress for a while. Nodes that have not responded are then skipped.
 */
function standingOf(
  view: View,
  { isUnapplied, restores }: Release,
  fetch: ServiceFetch,
  reportOf: ReportOf,
  isQuiet: boolean,
): Standing {
  const { serviceId, spec, requestedIds, needed } = fetch;
  const { Name: name, TaskTemplate } = spec;
  const image = TaskTemplate.ContainerSpec.Image.replace(/@.*/, '');
  const reports = requestedIds.flatMap((nodeId) => {
    const report = reportOf(serviceId, nodeId) ?? (isQuiet ? undefined : assumedFetching);
    return report ? { ...report, host: hostOfNode(view, nodeId) } : [];
  });
  const inState = (wanted: FetchReport['state']): typeof reports =>
    reports.filter(({ state }) => state === wanted);
  const [here, open, failed] = [inState('here'), inState('fetching'), inState('failed')];

  // Spare nodes are awaited only while they make progress, and never in a rollback.
  const isRollback = restores !== undefined || !isUnapplied;
  const isEnough = here.length >= needed && (isQuiet || isRollback);
  if (open.length > 0 && !isEnough) {
    const hosts = listed(open.map(({ host }) => host).sort());
    return { name, state: 'waiting', text: `fetching ${image} on ${hosts}${amountText(open)}` };
  }

  const retried = nodesToRetry(fetch, reportOf).map((id) => hostOfNode(view, id));
  if (retried.length > 0 && !isQuiet)
    return { name, state: 'waiting', text: `retrying ${image} on ${listed(retried.sort())}` };

  // The image is unavailable only if no node has its platform, or all reporting nodes have failed. Otherwise this is falsy.
  const error = fitsNoPlatform(view, spec)
    ? platformText(spec)
    : failed.length === reports.length && failed[0]?.error;
  const config = isRollback ? spec.RollbackConfig : spec.UpdateConfig;
  // An unavailable image fails the release before the release changes anything, unless the service has `failure_action: continue`.
  // The automatic rollback of a failed release always continues, because there is no working version left to protect.
  if (error && isUnapplied && config?.FailureAction !== 'continue')
    return { name, state: 'failed', text: `${image}: ${error}` };
  const nodes = `${here.length} of ${counted(requestedIds.length, 'node')}`;
  return { name, state: 'done', text: `fetched ${image} on ${nodes}` };
}

/** Stands in for the report of a node that has not responded yet. */
const assumedFetching: FetchReport = { state: 'fetching' };

function platformText({ TaskTemplate: { Placement } }: ServiceSpec): string {
  // Attestations are listed as images of an unknown platform.
  const names = (Placement?.Platforms ?? []).flatMap(({ OS, Architecture }) =>
    OS === 'unknown' ? [] : `${OS}/${Architecture}`,
  );
  return `it was built for ${listed(names)}, and no node has that platform`;
}

/** Describes how much has been received. The amounts are rounded, because each new text is a record in the state log. */
function amountText(open: readonly FetchReport[]): string {
  const megabytes = Math.max(0, ...open.map(({ bytes = 0 }) => bytes)) / 1e6;
  const tenths = Math.floor(Math.max(0, ...open.map(({ percent = 0 }) => percent)) / 10);
  if (tenths > 0) return `, ${tenths * 10} % received`;
  return megabytes >= 1 ? `, about ${Number(megabytes.toPrecision(1))} MB received` : '';
}
