/** The first phase of a release or a rollback: nodes fetch its images, while the old tasks keep running. */
import { levelOf, pullFirstLevel } from '../format/levels.ts';
import { isDown } from '../model/node-state.ts';
import type { FetchReport, Release, ReleaseFailure, ServiceNodes } from '../model/release.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { sameData } from '../same-data.ts';
import { type Change, patchOf } from '../store/changes.ts';
import type { View } from '../store/view.ts';
import { counted } from '../words.ts';
import { ended, failureOf } from './plan-release.ts';
import type { Standing } from './standing.ts';

export interface ServiceFetch extends ServiceNodes {
  readonly spec: ServiceSpec;
  /** Those of its nodes that are neither down nor too old. */
  readonly askedIds: readonly string[];
}

/** Returns the node's last report; undefined if it has not responded. */
export type ReportOf = (serviceId: string, nodeId: string) => FetchReport | undefined;

export interface FetchPlan {
  readonly changes: readonly Change[];
  /** After these changes, the release's request is to be carried out. */
  readonly isComplete?: true;
}

/** ms. Nodes are skipped if they do not respond within `silent`, and nobody waits for transfers that all stand still for `stalled`. */
export const fetchTimeMs = { silent: 10_000, stalled: 180_000 } as const;

export function fetchesOf(
  view: View,
  { content, work, likelyNodes = [] }: Release,
): readonly ServiceFetch[] {
  const canFetch = (id: string): boolean => {
    const node = view.node(id);
    return node !== undefined && !isDown(node) && levelOf(node.description) >= pullFirstLevel;
  };
  return likelyNodes.flatMap((one) => {
    const { spec } =
      (work?.before ?? content).services.find(({ id }) => id === one.serviceId) ?? {};
    return spec ? { ...one, spec, askedIds: one.nodeIds.filter(canFetch) } : [];
  });
}

/** @param quietMs the time since the last report that brought news */
export function planFetch(
  view: View,
  release: Release,
  reportOf: ReportOf,
  quietMs: number,
  now: number,
): FetchPlan {
  const { id, fetch, content, isUnapplied, restores } = release;
  if (fetch === undefined) return { changes: [] };
  // Somebody has removed the stack, and the release must not bring it back.
  if (!content.services.some((one) => view.service(one.id)))
    return { changes: [ended(release, 'cancelled', now)] };

  const fetches = fetchesOf(view, release);
  const isLate = now >= fetch.until || quietMs >= fetchTimeMs.stalled;
  const progress = fetches.map(({ serviceId, spec, askedIds }) => {
    const reports = askedIds.flatMap((nodeId) => reportOf(serviceId, nodeId) ?? []);
    const unheard = isLate || quietMs >= fetchTimeMs.silent ? 0 : askedIds.length - reports.length;
    const config = restores === undefined ? spec.UpdateConfig : spec.RollbackConfig;
    // The rollback of a failed release has nothing to protect.
    const isRequired = isUnapplied === true && config?.FailureAction !== 'continue';
    return standingOf(spec, reports, unheard, isRequired);
  });

  const failed = progress.filter(({ state }) => state === 'failed');
  if (failed.length > 0)
    return { changes: failUnapplied(release, failureOf('could not get the image', failed), now) };
  if (!isLate && progress.some(({ state }) => state === 'waiting')) {
    const isKnown = sameData(progress, fetch.progress);
    return { changes: isKnown ? [] : [patchOf('release', id, { fetch: { ...fetch, progress } })] };
  }

  const likelyNodes = fetches.map(({ serviceId, nodeIds }) => {
    const usable = nodeIds.filter((nodeId) => !lacksImage(reportOf(serviceId, nodeId)));
    return { serviceId, nodeIds: usable };
  });
  if (!isUnapplied) return { changes: [patchOf('release', id, { likelyNodes, fetch: undefined })] };
  const isSame = sameData(likelyNodes, release.likelyNodes);
  return { changes: isSame ? [] : [patchOf('release', id, { likelyNodes })], isComplete: true };
}

const lacksImage = (report: FetchReport | undefined): boolean =>
  report?.state === 'failed' || report?.state === 'fetching';

export const failUnapplied = (
  release: Release,
  failure: ReleaseFailure,
  now: number,
): readonly Change[] => [
  patchOf('release', release.id, { failure }),
  ended(release, 'failed', now),
];

/** @param unheard the number of nodes whose first report is still awaited */
function standingOf(
  { Name: name, TaskTemplate }: ServiceSpec,
  reports: readonly FetchReport[],
  unheard: number,
  isRequired: boolean,
): Standing {
  const image = TaskTemplate.ContainerSpec.Image.replace(/@.*/, '');
  const inState = (wanted: FetchReport['state']): readonly FetchReport[] =>
    reports.filter(({ state }) => state === wanted);
  const [open, failed] = [inState('fetching'), inState('failed')];
  const nodes = `${inState('here').length} of ${counted(reports.length + unheard, 'node')}`;
  if (open.length + unheard > 0)
    return {
      name,
      state: 'waiting',
      text: `fetching ${image}: done on ${nodes}${amountText(open)}`,
    };
  if (isRequired && failed.length > 0 && failed.length === reports.length)
    return { name, state: 'failed', text: `${image}: ${failed[0]?.error}` };
  return { name, state: 'done', text: `fetched ${image} on ${nodes}` };
}

/** The amounts are rounded, because each new text is a record in the state log. */
function amountText(open: readonly FetchReport[]): string {
  const megabytes = Math.max(0, ...open.map(({ bytes = 0 }) => bytes)) / 1e6;
  const tenths = Math.floor(Math.max(0, ...open.map(({ percent = 0 }) => percent)) / 10);
  if (tenths > 0) return `, ${tenths * 10} % received`;
  return megabytes >= 1 ? `, about ${Number(megabytes.toPrecision(1))} MB received` : '';
}
