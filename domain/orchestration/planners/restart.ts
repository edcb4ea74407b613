// Restarts and replaces the tasks of a slot, which is one replica with its successive tasks. A replacement takes two steps:
//
// 1. `repairSlot` shuts down a task that has ended or lost its node. If the restart policy allows it, it creates a successor with the
//    desired state `ready`, in which a node only prepares it.
// 2. `promote` lets the successor start, once the restart delay is over and the old task has stopped.
//
// Terms:
// - A "wanted" task has not been told to stop.
// - A "dirty" task is outdated, so an update must replace it.
// - A task "ended itself" if it exited or was rejected, as opposed to being stopped by a manager or an outage.
// - A "stranded" task stays on its node although that is down, for example because its volume is there (`hold.ts`).
//
// The `builder` collects the plan's changes. Its `note` records why something waits, and its `wake` requests another plan.
import { limits } from '../../common/limits.ts';
import { isLostWith } from '../../model/node-state.ts';
import type { Task } from '../../model/objects.ts';
import { reasonText } from '../../model/reason.ts';
import { endedItself, isStopping, isRefused } from '../../model/task-phase.ts';
import { type Template, templateOf } from '../../model/template.ts';
import { exitsPassedOn } from '../replicas/exits.ts';
import { restartDelayMs } from '../replicas/health.ts';
import { newestOf, type Slot, wantedOf } from '../replicas/slot.ts';
import { hasFailedForGood } from '../../spec/labels/backup.ts';
import { compact } from '../../common/compact.ts';
import { hasFinished } from '../../spec/labels/compose.ts';
import { drainLimitOf } from '../../spec/labels/drain.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { localClaimsOf } from '../volume-placement/claims.ts';
import { heldTemplate } from './canaries.ts';
import { staysUntilReplaced } from './drain.ts';
import { holdOf, strands } from './hold.ts';
import { hasBackupTurn } from './member-backups.ts';
import { restartsUnchanged } from './member-versions.ts';
import { wantedAs } from './new-task.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { writerWaitIn, writerWaitOf } from './sole-writer.ts';
import { isActive, isPaused, updateVersionOf } from './update-state.ts';

const nsPerMs = 1e6;

/** Reports whether the slot has exactly one wanted task, which needs no restart, move or update. Nearly all slots are steady. */
export function isSteady(builder: ServicePlanBuilder, slot: Slot): boolean {
  const [task, secondTask] = slot.tasks.length === 1 ? slot.tasks : wantedOf(slot);
  if (task?.desired !== 'running' || secondTask !== undefined) return false;
  if (isTerminal(task.status.state) || isEvicted(builder, task) || task.isStranded) return false;
  return !isNodeLostOrDrained(builder, task) && !builder.isDirty(task);
}

/**
 * Ensures that a slot has one wanted task that can run, as far as the restart policy allows. During a start-first update it
 * has two, because the old task stays until the new task runs; only the new task is restarted then.
 */
export function repairSlot(builder: ServicePlanBuilder, slot: Slot): void {
  for (const task of wantedOf(slot)) markStranded(builder, slot, task);
  const wanted = wantedOf(slot);
  const upToDateTasks = wanted.filter((task) => !builder.isDirty(task));
  const outdatedTasks = wanted.filter((task) => builder.isDirty(task));
  const current = retainBest(builder, slot, upToDateTasks);
  const old = retainBest(builder, slot, outdatedTasks);
  const oldWorks = old !== undefined && !needsReplacement(builder, old);

  if (current === undefined) {
    if (old === undefined) restartIdleSlot(builder, slot);
    else if (oldWorks) retryUpdateTask(builder, slot, old);
    else replace(builder, slot, old);
    return;
  }

  if (old !== undefined && !oldWorks) builder.shutdown(slot, old);
  if (!needsReplacement(builder, current)) return;
  // A paused update does not retry its broken task while the old task still works.
  if (oldWorks && isPaused(builder.service)) builder.shutdown(slot, current);
  else replace(builder, slot, current);
}

/** Reports whether a wanted task has ended, or must leave its node. It may reserve a successor's capacity, and request another plan. */
function needsReplacement(builder: ServicePlanBuilder, task: Task): boolean {
  if (isTerminal(task.status.state) || isEvicted(builder, task)) return true;
  if (!isNodeLostOrDrained(builder, task)) return false;
  const isStranded = strands(holdOf(builder.view, task, builder.now, builder.places));
  if (isStranded) return false;
  // A sidecar leaves only when its owner does.
  if (task.owner !== undefined) return false;
  // A start-first task on a drained node is moved by an update instead.
  return !staysUntilReplaced(builder, task);
}

/** Reports whether the task was displaced, for example by a preemption, or is a sidecar whose owner stops. */
function isEvicted({ view }: ServicePlanBuilder, { displaced, owner }: Task): boolean {
  if (displaced === true) return true;
  if (owner === undefined) return false;
  const ownerTask = view.task(owner.id);
  if (ownerTask === undefined) return true;
  return !isWanted(ownerTask.desired) || isTerminal(ownerTask.status.state);
}

/** Marks a task that stays on a node that is down as stranded, with the reason as its error. Clears the mark once the node is back. */
export function markStranded(builder: ServicePlanBuilder, slot: Slot, task: Task): void {
  if (isTerminal(task.status.state)) return;
  const hold = holdOf(builder.view, task, builder.now, builder.places);
  const { err, until = 0 } = hold ?? {};
  const isStranded = strands(hold);
  if (isStranded) builder.wake(until);
  const isMarkCorrect = isStranded ? task.isStranded && err === task.status.err : !task.isStranded;
  if (isMarkCorrect) return;
  const status = compact({ ...task.status, err });
  builder.patch(slot, task, { isStranded, status, ...(isStranded && { strandedAt: builder.now }) });
}

function isNodeLostOrDrained(builder: ServicePlanBuilder, task: Task): boolean {
  if (task.nodeId === '') return false;
  const node = builder.nodeOf(task);
  return isLostWith(node, task) || node?.spec.Availability === 'drain';
}

/** Returns the best of the tasks, and shuts the other tasks down. A plan that a crash has cut short can leave several tasks behind. */
function retainBest(
  builder: ServicePlanBuilder,
  slot: Slot,
  tasks: readonly Task[],
): Task | undefined {
  // A task that needs no replacement is best, and then one that runs. Among equals, the newest wins.
  const score = (task: Task): number =>
    (needsReplacement(builder, task) ? 0 : 2) + (task.status.state === 'running' ? 1 : 0);
  let best: Task | undefined;
  for (const task of tasks) if (best === undefined || score(task) >= score(best)) best = task;
  for (const task of tasks) if (task !== best) builder.shutdown(slot, task);
  return best;
}

/** Shuts down a task that has ended or lost its node, and creates its successor if the restart policy allows it. */
function replace(builder: ServicePlanBuilder, slot: Slot, task: Task): void {
  const delayedUntil = task.desired === 'ready' ? (task.startAfter ?? 0) : 0;
  if (endedItself(task) && delayedUntil > builder.now && !isReplacedByUpdate(builder, slot, task)) {
    // A task that failed during preparation waits out its own delay; otherwise a missing image would cause a busy loop.
    builder.wake(delayedUntil);
    builder.note({ kind: 'restart-delay' });
    return;
  }
  if (mayRestart(builder, task, slot)) createSuccessor(builder, slot, task);
  else builder.note({ kind: 'restart-policy' });
  builder.shutdown(slot, task);
}

/** Restarts a slot without a wanted task, if its last task may be restarted and the replacement was never written. */
function restartIdleSlot(builder: ServicePlanBuilder, slot: Slot): void {
  const last = newestOf(slot);
  if (last === undefined) return;
  // A rollback revives a task that already has the restored spec, even if its restart policy has given up.
  const isRevivedByRollback =
    builder.service.updateStatus?.state === 'rollback_started' &&
    last.specVersion !== builder.service.specVersion;
  // The rolling update restarts outdated tasks that ended for good, in its own order.
  if (mayRestart(builder, last, slot) || (isRevivedByRollback && !builder.isDirty(last)))
    createSuccessor(builder, slot, last);
  else builder.note({ kind: 'restart-policy' });
}

/** Restarts the failed new task of a start-first update, if there is one, while the `old` task still runs. */
function retryUpdateTask(builder: ServicePlanBuilder, slot: Slot, old: Task): void {
  const newest = newestOf(slot);
  if (newest === undefined || newest === old || isPaused(builder.service)) return;
  const hasNewTaskFailed =
    newest.specVersion === builder.service.specVersion && endedItself(newest);
  if (hasNewTaskFailed && mayRestart(builder, newest, slot)) createSuccessor(builder, slot, newest);
}

/** Reports whether the task's restart policy allows a successor in its slot (swarm-compat §4.3). */
function mayRestart(builder: ServicePlanBuilder, task: Task, slot: Slot): boolean {
  const { Condition = 'any' } = task.spec.RestartPolicy ?? {};
  // `hasFailedForGood` applies to a backup whose failure a retry would only repeat.
  if (task.isCancelled || hasFailedForGood(task)) return false;
  // A one-off job runs at most once, even if it is preempted.
  const isOneOffJob = builder.service.jobDigest !== undefined;
  if (Condition === 'none' && isOneOffJob) return false;
  // A task that was stopped by a preemption, or with its sidecar's owner, is replaced whatever the policy says.
  const wasEvicted = (task.displaced || task.owner) && !endedItself(task);
  if (wasEvicted) return true;
  if (Condition === 'none') return false;
  // With `natswarm.restart=unless-done`, a task that has exited with code 0 is not restarted.
  if (hasFinished(task)) return false;
  if (Condition === 'on-failure' && task.status.state === 'complete') {
    if (endedItself(task)) return false;
    // An outage ended the task, so it may or may not have finished its work. Work on a local volume must not be done twice.
    return localClaimsOf(builder.view, task).length === 0;
  }
  return hasAttemptsLeft(builder, task, slot);
}

/** Reports whether the policy's `MaxAttempts` allows another restart. With a `Window`, only the exits within that time count. */
function hasAttemptsLeft(builder: ServicePlanBuilder, task: Task, slot: Slot): boolean {
  const { MaxAttempts = 0, Window = 0 } = task.spec.RestartPolicy ?? {};
  if (MaxAttempts === 0 || !endedItself(task)) return true;
  if (Window === 0) return (task.restarts ?? 0) < MaxAttempts;
  const windowStart = task.meta.updatedAt - Window / nsPerMs;
  const isSameVersion = (other: Task): boolean =>
    other.specVersion === task.specVersion || (builder.isCurrent(other) && builder.isCurrent(task));
  const exitedInWindow = slot.tasks.filter(
    (other) => isSameVersion(other) && endedItself(other) && other.meta.updatedAt > windowStart,
  );
  return exitedInWindow.length <= MaxAttempts;
}

/** Creates the next task of a slot. It gets the service's present spec, unless `oldTemplateAfter` keeps it on an older spec. */
function createSuccessor(builder: ServicePlanBuilder, slot: Slot, predecessor: Task): void {
  const { view, service, now } = builder;
  const oldTemplate = oldTemplateAfter(builder, slot, predecessor);
  const keepsOldSpec = oldTemplate !== undefined;
  const hasExited = endedItself(predecessor);

  const isUpdateStep = isReplacedByUpdate(builder, slot, predecessor);
  // If the update's own task was stopped before it ever ran, its successor continues that step of the update.
  const continuesUpdateStep =
    !keepsOldSpec &&
    updateVersionOf(predecessor) === service.specVersion &&
    !hasExited &&
    predecessor.runningAt === undefined;

  const startAfter = hasExited ? startAfterEnd(predecessor, now) : predecessor.startAfter;
  const isDelayed = startAfter !== undefined && startAfter > now && !isUpdateStep;

  // The restart count begins anew with each version of the service.
  const isSameVersion = keepsOldSpec || builder.isCurrent(predecessor);
  const restartsSoFar = (predecessor.restarts ?? 0) + (hasExited ? 1 : 0);
  const restarts = isSameVersion ? restartsSoFar : 0;

  // The recent exits outlast a version that only changes the scale or the labels, because that does not end a restart loop.
  const inheritsExits = keepsOldSpec || !builder.isDirty(predecessor);
  const exits = inheritsExits ? exitsPassedOn(view, predecessor, now) : undefined;

  const extras = {
    replaces: predecessor.id,
    ...(isDelayed && { startAfter }),
    ...((isUpdateStep || continuesUpdateStep) && { byUpdate: true }),
    ...(restarts > 0 && { restarts }),
    ...(exits && { exits }),
  };
  builder.create(slot, extras, oldTemplate);
}

/**
 * Returns an older template for the successor of `last`, or undefined if the successor gets the present spec. An older template applies to
 * a database member whose update is paused or failing, and to a slot that must wait for the update's gates, such as canaries.
 */
const oldTemplateAfter = (
  builder: ServicePlanBuilder,
  slot: Slot,
  last: Task,
): Template | undefined =>
  builder.isDirty(last) && restartsUnchanged(builder, slot)
    ? templateOf(last)
    : heldTemplate(builder, slot);

/**
 * Reports whether a running update would replace the task anyway. Its successor is then a step of that update, and starts without a
 * restart delay.
 */
const isReplacedByUpdate = (builder: ServicePlanBuilder, slot: Slot, task: Task): boolean =>
  isActive(builder.service) &&
  builder.isDirty(task) &&
  oldTemplateAfter(builder, slot, task) === undefined;

/**
 * Returns when the successor of a task that ended may start: after the restart delay, and no sooner than a minimum interval after the
 * start of the last task. That interval limits services that exit as soon as they start.
 */
const startAfterEnd = (last: Task, now: number): number =>
  Math.max(
    now + restartDelayMs(last.spec),
    Math.max(last.meta.createdAt, last.startAfter ?? 0) + limits.restartIntervalMsMin,
  );

/**
 * Starts replacements whose delay is over and whose predecessor has stopped. Until then their desired state is `ready`, in which a node
 * only prepares them.
 */
export function promote(builder: ServicePlanBuilder, slot: Slot): void {
  for (const task of slot.tasks.filter(isStopping)) markOldWriter(builder, slot, task);
  // During a start-first update, a waiting task starts only if the newer one fails, or finds no node while nothing else runs.
  const isStarted = (t: Task): boolean =>
    isWanted(t.desired) && t.desired !== 'ready' && !isTerminal(t.status.state);
  const hasStartedOnNode = slot.tasks.some((t) => isStarted(t) && !isRefused(t));
  const lastStartedIndex = hasStartedOnNode ? slot.tasks.findLastIndex(isStarted) : -1;
  for (const task of slot.tasks.slice(lastStartedIndex + 1)) {
    const isWaitingToStart = task.desired === 'ready' && !isTerminal(task.status.state);
    if (isWaitingToStart) startOrNoteWait(builder, slot, task);
  }
}

/** Lets a prepared task start, or records the first reason why it must wait. */
function startOrNoteWait(builder: ServicePlanBuilder, slot: Slot, task: Task): void {
  const writerWait = writerWaitIn(builder.view, slot);
  const delayEnd = task.startAfter ?? 0;
  if (delayEnd > builder.now) {
    builder.wake(delayEnd);
    builder.note({ kind: 'restart-delay' });
  } else if (writerWait !== undefined) {
    builder.note(writerWait);
  } else if (awaitsOldTask(builder, slot, task)) {
    builder.wake(endOfWait(builder, task));
    builder.note({ kind: 'old-task-stopping' });
  } else if (!builder.service.attendance?.isHeld && hasBackupTurn(builder, task)) {
    builder.patch(slot, task, { desired: wantedAs(builder.service) });
  }
}

/** Sets the error of a stopping task to the reason why its successor waits for it (`sole-writer.ts`), and clears it after the wait. */
function markOldWriter(builder: ServicePlanBuilder, slot: Slot, task: Task): void {
  const wait = writerWaitOf(builder.view, task);
  const err = wait && reasonText(wait);
  if (err === task.status.err || (err === undefined && !task.isStranded)) return;
  const status = compact({ ...task.status, err });
  builder.patch(slot, task, { isStranded: err !== undefined, status });
}

/**
 * Returns when a successor stops waiting for the old task, ms. That includes the drain time, because a task with HTTP routes gets its
 * stop signal only after its drain.
 */
const endOfWait = ({ service }: ServicePlanBuilder, { meta }: Task): number =>
  meta.createdAt + drainLimitOf(service.spec.Labels) + limits.taskStopWaitMs;

/**
 * Reports whether an earlier task of the slot may still run, and the wait for it is not over. Its last report
 * does not matter, because the task may have started since.
 */
function awaitsOldTask(builder: ServicePlanBuilder, slot: Slot, task: Task): boolean {
  if (task.replaces === undefined) return false;
  if (builder.now >= endOfWait(builder, task)) return false;
  return slot.tasks.some(
    (other) =>
      other !== task &&
      (other.id === task.replaces || other.desired === 'shutdown') &&
      builder.mayStillRun(other),
  );
}
