import { isJob } from '../model/mode.ts';
import { nodeNameOf } from '../model/node-names.ts';
import { isOutdated } from '../model/node-state.ts';
import type { Service, Task } from '../model/objects.ts';
import { needsUpgrade, type Reason, reasonText } from '../model/reason.ts';
import type { Release } from '../model/release.ts';
import { endedItself, isWaiting } from '../model/task-phase.ts';
import { outdatedTasksOf } from '../orchestration/planners/dirty.ts';
import { isGated } from '../orchestration/planners/gates.ts';
import { hasEligibleNode } from '../orchestration/planners/global.ts';
import { serviceReasons } from '../orchestration/planners/reasons.ts';
import { isActive, isPaused, rolloutOf } from '../orchestration/planners/update-state.ts';
import { domainsOf } from '../proxy/status.ts';
import { presentSlots, replicasIn } from '../orchestration/replicas/exits.ts';
import {
  areAllUnknown,
  type Health,
  isHealthyReplica,
  healthyForMs,
} from '../orchestration/replicas/health.ts';
import { servicesOfQuorum } from '../orchestration/replicas/quorum.ts';
import { newestOf } from '../orchestration/replicas/slot.ts';
import { canEnd } from '../spec/labels/compose.ts';
import { httpRoutesOf } from '../spec/labels/http.ts';
import { quorumOf } from '../spec/labels/quorum.ts';
import { stackOf } from '../spec/labels/stack.ts';
import { hostOfNode } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../common/task-state.ts';
import { localClaimsOf } from '../orchestration/volume-placement/claims.ts';
import { pinnedPathsOf } from '../orchestration/volume-placement/host-paths.ts';
import { servicesOf } from './content.ts';
import { type ObservedService, observeService } from './observed-service.ts';
import { progressOf, type ServiceProgress } from './progress.ts';
import { slowStepOf } from './slow-step.ts';
import { hidesFault } from './switched-off.ts';

/**
 * Computes the progress of a release. A "standing" is the state (done, waiting or failed) of one service or site, with its explanation.
 * A "site" is a proxied hostname. A "gate" is a condition that an update waits for by design, such as a maintenance window or a canary.
 * `isActive` and `isPaused` refer to the service's update.
 */

export interface Standing extends ServiceProgress {
  readonly name: string;
  /** A task of the service is waiting, with an error, and has data on a particular node. */
  readonly awaitsVolume?: true;
}

const updateReasons = (view: View, service: Service, now: number): readonly Reason[] =>
  isActive(service) ? serviceReasons(view, service.id, now) : [];

const gateKinds: ReadonlySet<Reason['kind']> = new Set([
  'update-window-closed',
  'update-registry',
  'update-member',
  'update-node',
  'sole-writer',
]);

function gateAmong(reasons: readonly Reason[]): string | undefined {
  for (const { count: _, ...reason } of reasons) {
    if (gateKinds.has(reason.kind)) return reasonText(reason);
    if (reason.kind === 'update-canary' && reason.until !== undefined)
      return `${reasonText(reason)} until ${new Date(reason.until).toJSON()}`;
  }
  return undefined;
}

/** Returns the gate that an update waits for by design, such as its window or a canary, or undefined if no gate holds it up. */
export const gateOf = (view: View, service: Service, now: number): string | undefined =>
  gateAmong(updateReasons(view, service, now));

/** Describes the gate or the monitor period that an update waits for. */
function updateWaitOf(view: View, service: Service, now: number): string | undefined {
  const reasons = updateReasons(view, service, now);
  const kind = 'update-monitored';
  return reasons.some((reason) => reason.kind === kind)
    ? `${reasonText({ kind })} for ${rolloutOf(service).monitorMs / 1_000} s`
    : gateAmong(reasons);
}

/** Reports whether the service should run, but does so on no live node. Docker's task counts can look complete then. */
function lacksLiveTask(view: View, service: Service, replicas: readonly Health[]): boolean {
  if (isJob(service) || replicas.some(isHealthyReplica)) return false;
  if (areAllUnknown(replicas)) return true;
  const hasFinished =
    canEnd(service.spec) &&
    presentSlots(view, service).some((slot) => newestOf(slot)?.status.state === 'complete');
  return !hasFinished && hasEligibleNode(view, service);
}

function noLiveTaskText(view: View, tasks: readonly Task[]): string {
  const onOutdatedNode = tasks.find(
    ({ desired, nodeId }) => isWanted(desired) && isOutdated(view.node(nodeId)),
  );
  return onOutdatedNode
    ? `its node ${hostOfNode(view, onOutdatedNode.nodeId)} ${needsUpgrade}`
    : 'no task is running on a node that is up';
}

/**
 * Returns how far the deploy of one service is.
 * @param isRollback a completed rollback counts as done
 */
export function standingOf(
  view: View,
  observed: ObservedService,
  isRollback: boolean,
  now: number,
): Standing {
  const { service, tasks, replicas } = observed;
  // Outdated tasks still run, but the leader has not begun the update yet.
  const isUpdateDue =
    !isJob(service) &&
    service.updateStatus === undefined &&
    outdatedTasksOf(view, service).some(({ status }) => status.state === 'running');
  const gate = updateWaitOf(view, service, now);
  const progress = progressOf(observed, { isRollback, isUpdateDue, gate });
  if (progress.state === 'done' && lacksLiveTask(view, service, replicas))
    return { name: service.spec.Name, state: 'waiting', text: noLiveTaskText(view, tasks) };
  const slow = progress.state === 'waiting' && slowStepOf(view, service, now);
  const text = progress.text + (slow ? `: ${slow}` : '');
  const awaitsVolume =
    progress.state !== 'done' && tasks.some((task) => waitsForVolume(view, task));
  return { name: service.spec.Name, ...progress, text, ...(awaitsVolume && { awaitsVolume }) };
}

const waitsForVolume = (view: View, task: Task): boolean =>
  (isWaiting(task) || task.isStranded === true) &&
  task.status.err !== undefined &&
  localClaimsOf(view, task).length + pinnedPathsOf(view, task).length > 0;

/**
 * Returns the service without the status of its paused update, unless a gate has stopped that update.
 * An update stays paused after its tasks have recovered, so only the tasks show whether its version runs.
 */
function unpaused(service: Service): Service {
  const { updateStatus: _, ...rest } = service;
  return isPaused(service) && !isGated(service) ? rest : service;
}

/**
 * Reports whether a member of the service's replicated database is still rolling back.
 * Members that never took the change roll back at once, and the release goes on until the member that failed has done so too.
 */
const awaitsPeersRollback = (view: View, { spec }: Service): boolean =>
  servicesOfQuorum(view, quorumOf(spec)).some(
    ({ updateStatus }) => updateStatus?.state === 'rollback_started',
  );

/**
 * Returns the progress of each of the release's services. A rollback runs no jobs, so it does not wait for jobs, but it does wait for
 * the nodes that still stop replaced tasks. With `ignoresPause`, a service with a paused update is judged by its tasks alone.
 */
export function serviceStandings(
  view: View,
  release: Release,
  now: number,
  { ignoresPause = false } = {},
): readonly Standing[] {
  const { stack, undone, work } = release;
  const isRollback = isRollingBack(release);
  const isAwaited = (service: Service): boolean => {
    // Services that `--prune` is about to remove do not count, unless the release is undone, which brings them back.
    if (!undone && work?.pruned.includes(service.id)) return false;
    return !(isRollback && isJob(service));
  };
  const standings = servicesOf(view, stack)
    .filter(isAwaited)
    .map((service) => standingInRelease(view, release, service, now, ignoresPause));
  return isRollback ? [...standings, ...stoppingNodes(view, stack)] : standings;
}

/** Reports whether a user has requested this release as a rollback, or it has failed and is being rolled back automatically. */
const isRollingBack = ({ restores, undone }: Release): boolean =>
  restores !== undefined || undone !== undefined;

/** Returns the progress of one of the release's services. */
function standingInRelease(
  view: View,
  release: Release,
  service: Service,
  now: number,
  ignoresPause: boolean,
): Standing {
  const { updateStatus } = service;
  const { createdAt } = release.meta;
  // A rolled-back update fails the release, unless the release is itself a rollback, or the update began before the release.
  const isEarlierUpdate = (updateStatus?.startedAt ?? createdAt) < createdAt;
  const acceptsRollback = isRollingBack(release) || isEarlierUpdate;
  // A service whose own rollback is paused no longer has the release's spec, so its tasks do not show whether the release works.
  const hasReleaseSpec = acceptsRollback || updateStatus?.state !== 'rollback_paused';
  const judged = ignoresPause && hasReleaseSpec ? unpaused(service) : service;
  const standing = standingOf(view, observeService(view, judged, now), acceptsRollback, now);
  if (standing.state === 'failed' && awaitsPeersRollback(view, service))
    return { ...standing, state: 'waiting' };

  const imageNodes = release.likelyNodes?.find(({ serviceId }) => serviceId === service.id);
  const hasFetchFailed = imageNodes?.nodeIds.length === 0;
  if (standing.state === 'waiting' && hasFetchFailed)
    return { ...standing, text: `${standing.text} (no node could fetch its image in advance)` };
  return standing;
}

/** Returns the stack's services that do not run. An update that was rolled back does not count. */
export const brokenServices = (view: View, stack: string, now: number): readonly Standing[] =>
  servicesOf(view, stack)
    .map((service) => standingOf(view, observeService(view, service, now), true, now))
    .filter(({ state }) => state !== 'done');

/** Reports whether the service has converged on its spec. A paused update is ignored, because its tasks may have recovered since. */
export const runsItsSpec = (view: View, service: Service, now: number): boolean =>
  standingOf(view, observeService(view, unpaused(service), now), true, now).state === 'done';

/** Returns how long all tasks of the stack have run, in ms, or undefined if a service is broken or cannot be reached. */
export function ranForMs(view: View, stack: string, now: number): number | undefined {
  const services = servicesOf(view, stack).filter((service) => !isJob(service));
  if (services.length === 0 || !services.every((service) => runsItsSpec(view, service, now)))
    return undefined;
  if (siteStandings(view, stack, now).some(({ isPending }) => !isPending)) return undefined;
  if (hidesFault(view, stack)) return undefined;
  return healthyForMs(services.flatMap((service) => replicasIn(view, service, now)));
}

/** A task that has been starting with an error for this long, such as a failing route check, may never finish its start, ms. */
const stuckStartMs = 60_000;

/** Reports whether the service's update is in progress, and none of its new tasks is stuck. */
export function isProgressing(view: View, name: string, now: number): boolean {
  const service = view.serviceByName(name);
  if (service === undefined || !isActive(service)) return false;
  return ![...view.tasksOfService(service.id)].some(
    (task) => task.specVersion === service.specVersion && isStuck(task, now),
  );
}

/** Reports whether the task has exited by itself, cannot be scheduled, or has been starting with an error for too long. */
function isStuck(task: Task, now: number): boolean {
  if (endedItself(task)) return true;
  const { state, err } = task.status;
  if (err === undefined) return false;
  if (state === 'pending') return true;
  return state === 'starting' && now - task.meta.updatedAt >= stuckStartMs;
}

/** Returns a waiting standing for each live node that still runs replaced tasks of the stack. */
export function stoppingNodes(view: View, stack: string): readonly Standing[] {
  const stopping = [...view.list('task')].filter(
    ({ desired, status, serviceLabels }) =>
      status.state === 'running' && !isWanted(desired) && stackOf(serviceLabels) === stack,
  );
  return [...new Set(stopping.flatMap(({ nodeId }) => view.node(nodeId) ?? []))]
    .filter(({ status }) => status.state === 'ready')
    .map((node) => ({
      name: nodeNameOf(node, 'hostname'),
      state: 'waiting',
      text: 'stopping tasks',
    }));
}

/** The standing of a proxy route. */
export interface SiteStanding extends Standing {
  /** The site only waits for its certificate or its first check. That wait never fails a release. */
  readonly isPending?: true;
}

/** Returns the stack's proxy routes that do not work yet. */
export function siteStandings(view: View, stack: string, now: number): readonly SiteStanding[] {
  const names = servicesOf(view, stack).flatMap(({ spec }) =>
    httpRoutesOf(spec.Labels) ? spec.Name : [],
  );
  if (names.length === 0) return [];
  return domainsOf(view, now).flatMap(({ ID, Routes, Pending, Reason = '' }) =>
    Routes.flatMap(({ Service: name, Error: error, MayPass, Waiting }): SiteStanding[] => {
      if (!names.includes(name)) return [];
      if (error) return [{ name, state: MayPass ? 'waiting' : 'failed', text: error }];
      if (Waiting) return [{ name, state: 'waiting', text: Waiting }];
      return Pending ? [{ name: ID, state: 'waiting', text: Reason, isPending: true }] : [];
    }),
  );
}
