// Decides whether a task stays on a node that is down. Its container may still run there, and stopping it cannot be undone. Every task
// stays for a grace period, after which it is "lost". A lost task that still stays, for example with its volume, is "stranded".
//
// The times in this file, all in ms since the epoch:
// - `Hold.until`: when one task's hold ends.
// - `until` of `absenceOf(node)`: until when the node keeps all its tasks, whatever their labels, for example after its daemon was stopped.
// - `graceFrom` of `absenceOf(node)`: when the tasks' grace periods begin. That is the node's last heartbeat, plus an extra wait if many
//   nodes failed together. It is absent if the node has not been silent.
// - `node.heldUntil`: when the next grace period of any task on the node ends. It is absent once all grace periods have ended.
// - `expectedUntil(node)`: when a grace period of the default length ends. Other work waits for the node only until then.
// - `awaitedUntil(node)`: until when a task waits for a node that its volume only prefers. That is at least the default grace period after
//   the node was declared down, even if the task's own grace period is shorter.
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
  // A sidecar starts and stops with its owner, so the owner's task decides.
  const main = view.task(task.owner?.id ?? '') ?? task;
  if (!isLostWith(node, task)) return graceOf(view, node, main);
  if (node.spec.Availability === 'drain') return undefined;
  const service = view.service(task.serviceId);
  // a global task never moves away from its volumes
  if (service && isGlobal(service))
    return isLiveOnNode(task) ? onlyNodeHold(view, node, main, now, places) : undefined;
  return (
    writerHold(view, task) ??
    volumeHold(view, node, task, main, now) ??
    onlyNodeHold(view, node, main, now, places)
  );
}

function writerHold(view: View, task: Task): Hold | undefined {
  const wait = writerWaitOf(view, task);
  return wait && { reason: 'writer', until: Number.POSITIVE_INFINITY, err: reasonText(wait) };
}

/**
 * Returns a warning for a task whose grace period a label has extended, or undefined for any other task. The task counts as running
 * during that time, so users must learn that it may not run.
 */
export function longGraceText(view: View, task: Task): string | undefined {
  const node = view.node(task.nodeId);
  if (node?.heldUntil === undefined || !isLiveOnNode(task) || isLostWith(node, task))
    return undefined;
  const { until } = graceOf(view, node, task);
  if (until <= expectedUntil(node)) return undefined;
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

const graceMsOf = (view: View, service: Service | undefined): number =>
  outageGraceIn(service?.spec.Labels) ??
  outageGraceIn(view.cluster()?.spec.Labels) ??
  limits.outageGraceMs;

/** Returns the grace period, capped at the default, so that a long one cannot block an update or other work that waits for the task. */
const shortGraceMsOf = (view: View, service: Service | undefined): number =>
  Math.min(graceMsOf(view, service), limits.outageGraceMs);

/**
 * Returns the hold of a task in its grace period. It ends at the later of two times: the end of the node's own absence period, for example
 * for a stopped daemon, and the end of the service's `natswarm.outage.grace`, which counts only if the node has been silent.
 */
function graceOf(view: View, node: Node, task: Task): Hold {
  const { reason = 'silent', until = 0, graceFrom = -Infinity } = absenceOf(node) ?? {};
  const service = view.service(task.serviceId);
  const mayStayLong =
    service !== undefined &&
    wasRunning(service, task) &&
    !holdsUpUpdate(service, node, task) &&
    !isAwaitedJob(view, service);
  const end = graceFrom + (mayStayLong ? graceMsOf(view, service) : shortGraceMsOf(view, service));
  return end > until ? { reason: 'silent', until: end } : { reason, until };
}

/**
 * Reports whether a task was running, rather than starting or stopping, which deploys wait for. A job's task counts as soon as its
 * node has accepted it, because it may have begun since.
 */
const wasRunning = (service: Service, { desired, status: { state } }: Task): boolean =>
  isWanted(desired) && (isJob(service) ? state !== 'assigned' : state === 'running');

/** Reports whether an update waits for this task. Updates wait for their canaries, and for each node's new task of a global service. */
function holdsUpUpdate(service: Service, node: Node, task: Task): boolean {
  if (isJob(service)) return false;
  if (isActive(service) && isGated(service) && updateVersionOf(task) === service.specVersion)
    return true;
  return (
    isGlobal(service) && (task.desired === 'ready' || new DirtyCheck(service).isDirty(task, node))
  );
}

/** Reports whether an update or a deploy waits for this job. A job with its own grace label is exempt, and may cause a long wait. */
const isAwaitedJob = (view: View, job: Service): boolean =>
  isJob(job) &&
  // Only one-off jobs have a digest, and nothing waits for those.
  job.jobDigest === undefined &&
  outageGraceIn(job.spec.Labels) === undefined &&
  ([...view.list('service')].some((one) => one.updateProgress?.job?.id === job.id) ||
    [...view.list('release')].some(
      ({ stack, work }) => work && stack === stackOf(job.spec.Labels),
    ));

/**
 * Returns a hold if the task's data is on the node. A pinned volume or host path keeps the task there indefinitely. A volume that only
 * prefers the node keeps it while the node is expected back, and does not keep a backup task.
 */
function volumeHold(view: View, node: Node, task: Task, main: Task, now: number): Hold | undefined {
  const claims = [...new Set([task, main])].flatMap((one) => localClaimsOf(view, one));
  const claim = claims.find(({ isPinned }) => isPinned) ?? claims[0];
  const path = pinnedPathsOf(view, main).find(({ nodeId }) => nodeId === node.id);
  if (path && !claim?.isPinned)
    return { reason: 'volume', until: Number.POSITIVE_INFINITY, err: pathProblem(view, path) };
  if (claim === undefined || backupPlanOf(task.spec)) return undefined;
  const until = claim.isPinned ? Number.POSITIVE_INFINITY : awaitedUntil(node);
  if (until <= now) return undefined;
  return {
    reason: 'volume',
    until,
    err: claimProblem(view, claim, newCopy(view, node.id, 'live')),
  };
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
  const [service, absence] = [view.service(task.serviceId), absenceOf(node)];
  if (service === undefined || isJob(service) || absence === undefined) return undefined;
  if (!isLiveOnNode(task) || holdsUpUpdate(service, node, task)) return undefined;
  const constraints = parseConstraints(service.spec.TaskTemplate.Placement?.Constraints ?? []);
  const matches = (one: Node): boolean =>
    recordErrorOf(one) === undefined && nodeMatches(constraints, one);
  if (!matches(node)) return undefined;
  // Nodes that failed together return within moments of each other, so the first one back does not take the others' tasks at once.
  const usableAt = ({ backAt = 0 }: Node): number =>
    backAt > absence.since ? backAt + shortGraceMsOf(view, service) : 0;
  const isUsable = (other: Node): boolean => usableAt(other) <= now;
  let until = Number.POSITIVE_INFINITY;
  for (const other of isGlobal(service) ? [] : view.list('node')) {
    if (!matches(other) || !isSchedulable(other)) continue;
    // If the successor fits somewhere, there is no hold. Otherwise the hold lasts until the next time that this may have changed.
    if (isUsable(other) && places.claim(service, task, isUsable)) return undefined;
    until = Math.min(until, isUsable(other) ? now + fitCheckMs : usableAt(other));
  }
  const err = `node ${hostOfNode(view, node.id)} is down; the task stays there, because no other node can run it`;
  return { reason: 'only-node', until, err };
}
