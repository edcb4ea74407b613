import { isId } from '../../common/ids.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';
import type { Alert } from '../../model/alerting.ts';
import { isJob, jobRunOf } from '../../model/mode.ts';
import type { Service } from '../../model/objects.ts';
import { currentIn, exitsIn, healthIn, presentSlots } from '../../orchestration/replicas/exits.ts';
import { failureWindowMs } from '../../orchestration/replicas/health.ts';
import type { Slot } from '../../orchestration/replicas/slot.ts';
import { replicasOf } from '../../orchestration/planners/sleep.ts';
import { isActive } from '../../orchestration/planners/update-state.ts';
import { endsOfPath, isPathUndecided } from '../problems/networks.ts';
import { lostNodesOf } from '../problems/shortage.ts';
import { isDone, isWorking, slotsInUse } from '../problems/slots.ts';
import type { Problem } from '../problems/problem.ts';
import { domainsOf } from '../../proxy/status.ts';
import { awaitedBy } from '../../orchestration/scheduler/start-order.ts';
import { homesOf } from '../../store/homes.ts';
import { isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isFailure, isTerminal, isWanted } from '../../common/task-state.ts';
import { shortenedInTests } from '../../common/test-waits.ts';
import { activeBackupOf } from '../../volumes/backups/backup.ts';
import { volumeDisplayName } from '../../orchestration/volume-placement/directories.ts';
import { mountsOf } from '../../orchestration/volume-placement/mounts.ts';

/**
 * Answers three questions about a problem from the cluster state, for the alert tracker:
 * - `graceOf`: does routine work, such as a deploy or a reboot, explain the problem, so that its alert should wait?
 * - `isUndecided`: the problem is no longer visible, but is it too early to call it over?
 * - `endingOf`: did the problem end without a recovery, for example because its service was removed?
 *
 * A subject is what a problem concerns, written as `noun/id`, for example `node/<id>`.
 */

/**
 * How long routine work may cause a problem without an alert, ms. `interrupted` applies to something that ran before, and is short enough
 * for an alert within five minutes. `unstarted` applies to something that has not run yet, where the wait is no outage.
 */
export const plannedMs = { interrupted: 270_000, unstarted: 900_000 } as const;

/** How long a task has to run before its service counts as recovered, ms. */
const probationMs = shortenedInTests(60_000);

function splitSubject(subject: string): readonly [noun: string, id: string] {
  const at = subject.indexOf('/');
  return [subject.slice(0, at), subject.slice(at + 1)];
}

/** Reports whether every slot that does not work yet is only waiting for its first image, health check or dependency. */
const isFirstStart = (view: View, service: Service, now: number): boolean =>
  slotsInUse(view, service).every((slot) => {
    const task = currentIn(slot);
    if (task === undefined || isWorking(view, slot, now)) return true;
    const isNew = !task.replaces && !task.byUpdate && task.runningAt === undefined;
    const isStarting = isNodeUp(view, task.nodeId) || awaitedBy(task, view) !== undefined;
    return isNew && isStarting && isWanted(task.desired);
  });

/** Reports whether the service was just deployed or scaled, or waits for the backup or the move of a volume. */
function isBusy(view: View, service: Service, since: number): boolean {
  const tasks = [...view.tasksOfService(service.id)];
  // The service's restart policy has given up.
  if (tasks.length > 0 && !tasks.some(({ desired }) => isWanted(desired))) return false;
  if (isActive(service) || since - service.meta.updatedAt < 60_000) return true;
  return mountsOf(service).some(
    ({ Source = '' }) => view.get('home', Source)?.transfer ?? activeBackupOf(view, Source),
  );
}

/**
 * Returns how long routine work may cause the problem without an alert, in ms, or undefined if there is no such work. The cases:
 * - Jobs cannot start while any node is being rebooted.
 * - A node's reboot explains the problem.
 * - A backup is overdue, but has not failed.
 * - Services lack replicas, and each of them is busy with a deploy, a scaling, or a volume's backup or move.
 */
export function graceOf(view: View, problem: Problem, now: number): number | undefined {
  const { kind, ids, missing, since = 0 } = problem;
  // A reboot first pauses its node until the running jobs have ended, so new jobs may have to wait.
  const isJobDelayed = kind === 'jobs-blocked' || kind === 'run-missed';
  if (isJobDelayed && isAnyNodeRebooting(view)) return plannedMs.unstarted;
  if (isCausedByReboot(view, problem)) return plannedMs.interrupted;
  // A backup job without failed tasks (`missing` is 0) is only overdue, and may be waiting for its turn.
  if (kind === 'backup-failed' && ids.length > 0 && missing === 0) return plannedMs.unstarted;
  if (kind !== 'service-short') return undefined;
  const services = ids.flatMap((id) => view.service(id) ?? []);
  if (!services.every((one) => isBusy(view, one, since))) return undefined;
  const areAllNew = services.every(
    (one) => isFirstStart(view, one, now) && slotsInUse(view, one).length > 0,
  );
  return areAllNew ? plannedMs.unstarted : plannedMs.interrupted;
}

const isAnyNodeRebooting = (view: View): boolean => [...view.list('node')].some(isRebooting);

/** Reports whether a node's reboot explains the problem. */
function isCausedByReboot(view: View, { kind, subjects, causes = [] }: Problem): boolean {
  // A missing leader and a failing domain may result from the reboot of any node. Other problems must name the rebooting node.
  if (kind === 'no-leader' || kind === 'domain-failing') return isAnyNodeRebooting(view);
  return [...subjects, ...causes]
    .map(splitSubject)
    .some(([noun, id]) => noun === 'node' && isRebooting(view.node(id)));
}

/** Reports whether a run of the job is in progress. A new run hides the previous run's failure, but does not yet resolve that failure. */
function isJobRunning(view: View, job: Service): boolean {
  if (!isJob(job) || jobRunOf(job) === 0) return false;
  const run = presentSlots(view, job).flatMap(({ tasks }) => tasks);
  return (
    run.length === 0 ||
    run.some(({ desired, status }) => isWanted(desired) && !isTerminal(status.state))
  );
}

/**
 * Reports whether the slot (one replica) has yet to prove that it keeps running: it has not been up for `probationMs`, or it was in a
 * restart loop and has failed recently. Without this wait, an update would seem to fix a problem until the new tasks fail too.
 */
function isOnProbation(view: View, slot: Slot, wasLooping: boolean, now: number): boolean {
  if (isDone(view, slot, now)) return false;
  const { state, forMs } = healthIn(view, slot, now);
  if (state !== 'up' || forMs < probationMs) return true;
  const last = exitsIn(slot).at(-1);
  return (
    wasLooping && last !== undefined && isFailure(last.state) && now - last.at < failureWindowMs
  );
}

/**
 * Reports whether it is too early to call the subject recovered, although it has no problem at the moment.
 * @param kind The kind of the subject's last problem.
 */
export function isUndecided(view: View, subject: string, kind: string, now: number): boolean {
  const [noun, id] = splitSubject(subject);
  // Draining a node that is down hides its problem, but the node has not recovered.
  if (noun === 'node' || noun === 'network-failing')
    return view.node(id) !== undefined && !isNodeUp(view, id);
  if (noun === 'data-path-blocked') return isPathUndecided(view, id);
  const service = view.service(id);
  if (service === undefined) return false;
  if (noun === 'update') return isActive(service);
  if (noun === 'job-failed' || noun === 'backup-failed') return isJobRunning(view, service);
  // `down/<id>` is the extra subject of a service that has no running task at all.
  if (noun !== 'service' && noun !== 'down') return false;
  const isLoop = kind === 'tasks-failing';
  const slots = slotsInUse(view, service);
  return (
    lostNodesOf(view, service, slots).length > 0 ||
    slots.some((slot) => isOnProbation(view, slot, isLoop, now))
  );
}

/** Explains why a service's problem has gone without a recovery, or returns undefined if the service works again. */
function endingOfService(
  view: View,
  service: Service | undefined,
  now: number,
): string | undefined {
  if (service === undefined) return 'The service was removed.';
  if (isJob(service)) return undefined;
  if (service.spec.Mode.Replicated && replicasOf(service) === 0)
    return 'The service was scaled to zero.';
  return slotsInUse(view, service).some((slot) => isWorking(view, slot, now))
    ? undefined
    : 'The service has no running task, and needs none now.';
}

/** Explains why a subject's problem has gone without a recovery, or returns undefined if the subject works again. */
function endingOfSubject(view: View, subject: string, now: number): string | undefined {
  const [noun, id] = splitSubject(subject);
  if (noun === 'node' || noun === 'network-failing')
    return view.node(id) ? undefined : 'The node was removed.';
  if (noun === 'data-path-blocked')
    return endsOfPath(id).every((end) => view.node(end)) ? undefined : 'The node was removed.';
  if (['service', 'down', 'update', 'jobs-blocked', 'job-failed', 'run-missed'].includes(noun))
    return endingOfService(view, view.service(id), now);
  if (noun === 'domain-failing')
    return domainsOf(view, now).some(({ ID }) => ID === id) ? undefined : 'Its route was removed.';
  if (noun === 'volume-left-behind')
    return 'Its copy was adopted or pruned, or its node was removed. A removed node keeps it on its disk.';
  // These two kinds may have a display name, such as "This manager", instead of the ID of a job or a node.
  if (noun === 'backup-failed' && isId(id)) return endingOfService(view, view.service(id), now);
  if (noun === 'disk-low' && isId(id) && !view.node(id)) return 'The node was removed.';
  if (noun === 'volume-unavailable' || noun === 'volume-notice') return endingOfVolume(view, id);
  return undefined;
}

/**
 * Explains why a volume's problem has gone without a recovery, or returns undefined if the volume is available again.
 * @param id The ID in the subject, such as `volume data`.
 */
function endingOfVolume(view: View, id: string): string | undefined {
  // A `home` record lists the copies of a local volume, and `homesOf` returns those that tasks use.
  const home = [...view.list('home')].find((one) => `volume ${volumeDisplayName(one.id)}` === id);
  const isBack = (home ? homesOf(home) : []).some(
    ({ state, nodeId }) => state === 'live' && isNodeUp(view, nodeId),
  );
  return isBack ? undefined : 'The volume has not returned, but no service waits for it now.';
}

/** Returns why an alert was closed without a recovery, such as a removed service, or undefined if everything in it works again. */
export const endingOf = (view: View, { subjects }: Alert, now: number): string | undefined =>
  subjects.map((one) => endingOfSubject(view, one, now)).find(Boolean);
