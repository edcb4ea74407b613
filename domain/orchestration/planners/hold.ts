// Decides whether a task stays on a node that is down, instead of being replaced. Its container may still run there, and stopping it
// cannot be undone. The reason for staying, with its end, is a "hold". A task on such a node passes through these stages:
//
// 1. Grace period: every task stays, because the node may return. The label `natswarm.outage.grace` sets the length.
// 2. Lost: the grace period has ended, and the task is normally replaced.
// 3. Stranded: the task is lost but still stays, because a replacement would endanger its data or could run nowhere else.
//
// For example, when a node fails, its web server is replaced after the grace period, but a database with a volume there is stranded.
// All points in time are in ms since the epoch.
import { limits } from '../../common/limits.ts';
import { isGlobal, isJob } from '../../model/mode.ts';
import { absenceOf, expectedUntil, isLostWith, isSchedulable } from '../../model/node-state.ts';
import type { Node, Service, Task } from '../../model/objects.ts';
import type { Absence } from '../../model/outage.ts';
import { reasonText } from '../../model/reason.ts';
import { recordErrorOf } from '../../model/record-error.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { backupPlanOf } from '../../spec/labels/backup.ts';
import { nodeMatches, parseConstraints } from '../../spec/constraint.ts';
import { outageGraceIn, outageGraceLabel } from '../../spec/labels/outage.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { localClaimsOf } from '../volume-placement/claims.ts';
import { newCopy } from '../volume-placement/copies.ts';
import { pathProblem, pinnedPathsOf } from '../volume-placement/host-paths.ts';
import { awaitedUntil, claimProblem } from '../volume-placement/outage.ts';
import { DirtyCheck } from './dirty.ts';
import { isGated } from './gates.ts';
import { writerWaitOf } from './sole-writer.ts';
import { SuccessorPlaces } from './successor-places.ts';
import { isActive, updateVersionOf } from './update-state.ts';

/** Why and until when a task stays on a node that is down. */
export interface Hold {
  /**
   * During the grace period, this is why the node is absent. Afterwards, `volume` means that the task's data is there, `writer` that it
   * may still write to shared storage, and `only-node` that no other node can run it.
   */
  readonly reason: Absence['reason'] | 'volume' | 'writer' | 'only-node';
  /** When the hold ends, ms. A grace period outlasts this time until `planNode` has stored its end, so that all readers agree on it. */
  readonly until: number;
  /** The error that a stranded task shows. */
  readonly err?: string;
}

/** Reports whether the hold keeps the task beyond its grace period. */
export const strands = (hold: Hold | undefined): boolean =>
  protectsData(hold) || hold?.reason === 'only-node';

/** Reports whether the task stays because a replacement would endanger its data. */
export const protectsData = (hold: Hold | undefined): boolean =>
  hold?.reason === 'volume' || hold?.reason === 'writer';

/** How often a task whose successor fits nowhere is checked again, ms. The end of another service's task does not wake its plan. */
const fitCheckMs = 5_000;

/**
 * Returns why and until when a task stays on a node that is down, or undefined if it may be replaced. The first rule that applies decides:
 * - During its grace period, the task stays.
 * - Afterwards, a drained node keeps no task.
 * - A global service's task stays while it has not ended, and `onlyNodeHold` applies.
 * - Any other task stays if it may still write to shared storage, if its data is on the node, or if no other node can run it.
 * @param places Shared by the tasks of one plan. This call may claim capacity in it, so that two successors never count on the same place.
 */
export function holdOf(
  view: View,
  task: Task,
  now: number,
  places = new SuccessorPlaces(view, now),
): Hold | undefined {
  const node = view.node(task.nodeId);
  if (node?.status.state !== 'down') return undefined;
  // A sidecar starts and stops with its owner, so the owner's task decides. Any other task is its own main task.
  const mainTask = view.task(task.owner?.id ?? '') ?? task;
  const isInGracePeriod = !isLostWith(node, task);
  if (isInGracePeriod) return graceHold(view, node, mainTask);
  if (node.spec.Availability === 'drain') return undefined;
  const service = view.service(task.serviceId);
  // A global service's task is never replaced on another node, so its data needs no protection.
  if (service && isGlobal(service))
    return isLiveOnNode(task) ? onlyNodeHold(view, node, mainTask, now, places) : undefined;
  return (
    writerHold(view, task) ??
    volumeHold(view, node, task, mainTask, now) ??
    onlyNodeHold(view, node, mainTask, now, places)
  );
}

/**
 * Returns the hold of a task in its grace period. It ends at the later of two times:
 * - The node keeps all its tasks for a time, whatever their labels, for example after its daemon was stopped.
 * - The task's own grace period begins at `graceFrom`. That is the node's last heartbeat, plus an extra wait if many nodes failed
 *   together. A node that has not missed heartbeats has no `graceFrom`, so only the first time applies.
 */
function graceHold(view: View, node: Node, task: Task): Hold {
  const {
    reason = 'silent',
    until: nodeHoldEnd = 0,
    graceFrom = -Infinity,
  } = absenceOf(node) ?? {};
  const taskGraceEnd = graceFrom + taskGraceMsOf(view, node, task);
  if (taskGraceEnd > nodeHoldEnd) return { reason: 'silent', until: taskGraceEnd };
  return { reason, until: nodeHoldEnd };
}

/** Returns the length of a task's grace period. It may exceed the default only if no update or deploy waits for the task. */
function taskGraceMsOf(view: View, node: Node, task: Task): number {
  const service = view.service(task.serviceId);
  const mayStayLong =
    service !== undefined &&
    wasRunning(service, task) &&
    !holdsUpUpdate(service, node, task) &&
    !isAwaitedJob(view, service);
  return mayStayLong ? graceMsOf(view, service) : shortGraceMsOf(view, service);
}

/** Returns the configured grace period: the service's, or else the cluster's, or else the default. */
const graceMsOf = (view: View, service: Service | undefined): number =>
  outageGraceIn(service?.spec.Labels) ??
  outageGraceIn(view.cluster()?.spec.Labels) ??
  limits.outageGraceMs;

/** Returns the grace period, capped at the default, so that a long one cannot block an update or other work that waits for the task. */
const shortGraceMsOf = (view: View, service: Service | undefined): number =>
  Math.min(graceMsOf(view, service), limits.outageGraceMs);

/**
 * Reports whether a task was running, rather than starting or stopping, which deploys wait for. A job's task counts as soon as its
 * node has accepted it, because it may have begun since.
 */
const wasRunning = (service: Service, { desired, status: { state } }: Task): boolean =>
  isWanted(desired) && (isJob(service) ? state !== 'assigned' : state === 'running');

/** Reports whether an update waits for this task. Updates wait for their canaries, and for each node's new task of a global service. */
function holdsUpUpdate(service: Service, node: Node, task: Task): boolean {
  if (isJob(service)) return false;
  const isCanary =
    isActive(service) && isGated(service) && updateVersionOf(task) === service.specVersion;
  if (isCanary) return true;
  if (!isGlobal(service)) return false;
  const isWaitingToStart = task.desired === 'ready';
  return isWaitingToStart || new DirtyCheck(service).isDirty(task, node);
}

/** Reports whether an update or a deploy waits for this job. A job with its own grace label is exempt, and may cause a long wait. */
function isAwaitedJob(view: View, job: Service): boolean {
  if (!isJob(job)) return false;
  // Nothing waits for a one-off job.
  const isOneOff = job.jobDigest !== undefined;
  if (isOneOff) return false;
  const hasOwnGraceLabel = outageGraceIn(job.spec.Labels) !== undefined;
  if (hasOwnGraceLabel) return false;
  return isPreUpdateJob(view, job) || isStackBeingDeployed(view, job);
}

const isPreUpdateJob = (view: View, job: Service): boolean =>
  [...view.list('service')].some(({ updateProgress }) => updateProgress?.job?.id === job.id);

const isStackBeingDeployed = (view: View, job: Service): boolean =>
  [...view.list('release')].some(({ stack, work }) => work && stack === stackOf(job.spec.Labels));

/** Returns a hold without an end if the task may still write to shared storage, where its successor would be a second writer. */
function writerHold(view: View, task: Task): Hold | undefined {
  const wait = writerWaitOf(view, task);
  return wait && { reason: 'writer', until: Number.POSITIVE_INFINITY, err: reasonText(wait) };
}

/**
 * Returns a hold if the task's data is on the node. A pinned volume or host path keeps the task there indefinitely. A volume that only
 * prefers the node keeps it while the node is expected back, and does not keep a backup task.
 */
function volumeHold(
  view: View,
  node: Node,
  task: Task,
  mainTask: Task,
  now: number,
): Hold | undefined {
  // A claim is a task's use of a local volume. A pinned claim takes precedence over a host path, and that over any other claim.
  const claims = [...new Set([task, mainTask])].flatMap((one) => localClaimsOf(view, one));
  const claim = claims.find(({ isPinned }) => isPinned) ?? claims[0];
  const hostPath = pinnedPathsOf(view, mainTask).find(({ nodeId }) => nodeId === node.id);
  if (hostPath && !claim?.isPinned)
    return { reason: 'volume', until: Number.POSITIVE_INFINITY, err: pathProblem(view, hostPath) };
  if (claim === undefined || backupPlanOf(task.spec)) return undefined;
  // A preferred node is awaited for at least the default grace period after it was declared down, even if the task's own is shorter.
  const until = claim.isPinned ? Number.POSITIVE_INFINITY : awaitedUntil(node);
  if (until <= now) return undefined;
  const err = claimProblem(view, claim, newCopy(view, node.id, 'live'));
  return { reason: 'volume', until, err };
}

/**
 * Returns a hold if no other node can run the task, so that a replacement could only wait for this node. A job's task gets no such hold,
 * because a job needs an outcome. A task on a node that has left the swarm gets no hold either, because that node has no containers.
 */
function onlyNodeHold(
  view: View,
  node: Node,
  task: Task,
  now: number,
  places: SuccessorPlaces,
): Hold | undefined {
  const service = view.service(task.serviceId);
  const absence = absenceOf(node);
  if (service === undefined || isJob(service) || absence === undefined) return undefined;
  if (!isLiveOnNode(task) || holdsUpUpdate(service, node, task)) return undefined;

  const constraints = parseConstraints(service.spec.TaskTemplate.Placement?.Constraints ?? []);
  const meetsConstraints = (candidate: Node): boolean =>
    recordErrorOf(candidate) === undefined && nodeMatches(constraints, candidate);
  // There is no point in waiting for a node on which the task may no longer run.
  if (!meetsConstraints(node)) return undefined;

  // Nodes that failed together return within moments of each other. So a node that has returned during this outage takes the other
  // nodes' tasks only after a grace period.
  const usableAt = ({ backAt: returnedAt = 0 }: Node): number =>
    returnedAt > absence.since ? returnedAt + shortGraceMsOf(view, service) : 0;
  const isUsable = (candidate: Node): boolean => usableAt(candidate) <= now;

  // If the successor fits on a usable node, there is no hold. Otherwise the hold lasts until the next time that this may have changed.
  const candidates = isGlobal(service) ? [] : view.list('node');
  let until = Number.POSITIVE_INFINITY;
  for (const candidate of candidates) {
    if (!meetsConstraints(candidate) || !isSchedulable(candidate)) continue;
    if (isUsable(candidate) && places.claim(service, task, isUsable)) return undefined;
    const checkAgainAt = isUsable(candidate) ? now + fitCheckMs : usableAt(candidate);
    until = Math.min(until, checkAgainAt);
  }
  const err = `node ${hostOfNode(view, node.id)} is down; the task stays there, because no other node can run it`;
  return { reason: 'only-node', until, err };
}

/**
 * Returns a warning for a task whose grace period a label has extended, or undefined for any other task. The task counts as running
 * during that time, so users must learn that it may not run.
 */
export function longGraceText(view: View, task: Task): string | undefined {
  const node = view.node(task.nodeId);
  // `heldUntil` is set only while some task on the node is in its grace period.
  if (node?.heldUntil === undefined) return undefined;
  if (!isLiveOnNode(task) || isLostWith(node, task)) return undefined;
  const { until } = graceHold(view, node, task);
  const defaultGraceEnd = expectedUntil(node);
  if (until <= defaultGraceEnd) return undefined;
  return `node ${hostOfNode(view, node.id)} is down; the task may not be running, but ${outageGraceLabel} keeps it there at least until ${new Date(until).toJSON()}`;
}

/** Returns a deploy's warning about an up-to-date task that is kept on a node that is down. Outdated tasks are replaced by the deploy. */
export function keptTaskWarning(view: View, service: Service): string | undefined {
  const check = new DirtyCheck(service);
  for (const task of view.tasksOfService(service.id)) {
    const text = longGraceText(view, task);
    if (text && !check.isDirty(task, view.node(task.nodeId)))
      return `${service.spec.Name}: ${text}`;
  }
  return undefined;
}
