import { limits } from '../../common/limits.ts';
import { isLostWith } from '../../model/node-state.ts';
import type { Task } from '../../model/objects.ts';
import { reasonText } from '../../model/reason.ts';
import { endedItself, isStopping } from '../../model/task-phase.ts';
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

// Restarts and replaces the tasks of a slot, which is one replica with its successive tasks. A "wanted" task is a task whose desired state
// is not to stop. A "dirty" task is outdated, so an update must replace it. A task "ended itself" if it exited or was rejected, as opposed
// to being stopped by a manager or an outage. The `builder` collects the changes; `note` records a wait, and `wake` requests another plan.

const nsPerMs = 1e6;

/** Why a wanted task needs a replacement: it ended, or it lost its node or its place there. */
type ReplacementCause = 'dead' | 'lost';

function replacementCauseOf(builder: ServicePlanBuilder, task: Task): ReplacementCause | undefined {
  if (isTerminal(task.status.state)) return task.status.state === 'orphaned' ? 'lost' : 'dead';
  if (isEvicted(builder, task)) return 'lost';
  // A "stranded" task stays on its node although that is down, for example because its volume is there (`hold.ts`).
  if (!losesNode(builder, task) || strands(holdOf(builder.view, task, builder.now, builder.places)))
    return undefined;
  // A sidecar leaves only when its owner does. A start-first task on a drained node is moved by an update instead.
  return task.owner !== undefined || staysUntilReplaced(builder, task) ? undefined : 'lost';
}

/** Reports whether the task was displaced, for example by a preemption, or is a sidecar whose owner stops. */
function isEvicted({ view }: ServicePlanBuilder, { displaced, owner }: Task): boolean {
  if (displaced === true || owner === undefined) return displaced === true;
  const task = view.task(owner.id);
  return task === undefined || !isWanted(task.desired) || isTerminal(task.status.state);
}

/** Marks a task that stays on a node that is down as stranded, with the reason as its error. Clears the mark once the node is back. */
export function markStranded(builder: ServicePlanBuilder, slot: Slot, task: Task): void {
  if (isTerminal(task.status.state)) return;
  const hold = holdOf(builder.view, task, builder.now, builder.places);
  const { err, until = 0 } = hold ?? {};
  const isStranded = strands(hold);
  if (isStranded) builder.wake(until);
  // Nothing is written if the task already has the right mark and error.
  if (isStranded ? task.isStranded && err === task.status.err : !task.isStranded) return;
  const status = compact({ ...task.status, err });
  builder.patch(slot, task, { isStranded, status, ...(isStranded && { strandedAt: builder.now }) });
}

function losesNode(builder: ServicePlanBuilder, task: Task): boolean {
  if (task.nodeId === '') return false;
  const node = builder.nodeOf(task);
  return isLostWith(node, task) || node?.spec.Availability === 'drain';
}

/** Reports whether the slot has exactly one wanted task, which needs no restart, move or update. Nearly all slots are steady. */
export function isSteady(builder: ServicePlanBuilder, slot: Slot): boolean {
  const [task, other] = slot.tasks.length === 1 ? slot.tasks : wantedOf(slot);
  if (task?.desired !== 'running' || other !== undefined) return false;
  if (isTerminal(task.status.state) || isEvicted(builder, task) || task.isStranded) return false;
  return !losesNode(builder, task) && !builder.isDirty(task);
}

/**
 * Ensures that a slot has one wanted task that can run, as far as the restart policy allows. During a start-first update it
 * has two, because the old task stays until the new task runs; only the new task is restarted then.
 * - With no wanted task, `revive` restarts the slot's last task.
 * - With only a working old task, `retry` restarts the update's failed new task, if there is such a task.
 * - With only a broken old task, that task is replaced.
 * - With a current task, a broken old task is stopped. A broken current task is replaced, or only stopped if the update is paused and the
 * old task still works.
 */
export function repairSlot(builder: ServicePlanBuilder, slot: Slot): void {
  for (const task of wantedOf(slot)) markStranded(builder, slot, task);
  const wanted = wantedOf(slot);
  // `current` is the slot's task with the present spec, and `old` the one that an update has yet to replace. Either may be absent.
  const current = retainBest(
    builder,
    slot,
    wanted.filter((t) => !builder.isDirty(t)),
  );
  const old = retainBest(
    builder,
    slot,
    wanted.filter((t) => builder.isDirty(t)),
  );
  const oldWorks = old !== undefined && replacementCauseOf(builder, old) === undefined;
  if (current === undefined) {
    if (old === undefined) revive(builder, slot);
    else if (oldWorks) retry(builder, slot, old);
    else replace(builder, slot, old);
    return;
  }
  if (old !== undefined && !oldWorks) builder.shutdown(slot, old);
  if (replacementCauseOf(builder, current) === undefined) return;
  if (oldWorks && isPaused(builder.service)) builder.shutdown(slot, current);
  else replace(builder, slot, current);
}

/** Returns the best of the tasks, and shuts the other tasks down. A plan that a crash has cut short can leave several tasks behind. */
function retainBest(
  builder: ServicePlanBuilder,
  slot: Slot,
  tasks: readonly Task[],
): Task | undefined {
  const score = (t: Task): number =>
    (replacementCauseOf(builder, t) === undefined ? 2 : 0) + (t.status.state === 'running' ? 1 : 0);
  let best: Task | undefined;
  for (const task of tasks) if (best === undefined || score(task) >= score(best)) best = task;
  for (const task of tasks) if (task !== best) builder.shutdown(slot, task);
  return best;
}

/** Shuts down a task that has ended or lost its node, and creates its successor if the restart policy allows it. */
function replace(builder: ServicePlanBuilder, slot: Slot, task: Task): void {
  const delayedUntil = task.desired === 'ready' ? (task.startAfter ?? 0) : 0;
  if (endedItself(task) && delayedUntil > builder.now && !isOvertaken(builder, slot, task)) {
    // A task that failed during preparation waits out its own delay; otherwise a missing image would cause a busy loop.
    builder.wake(delayedUntil);
    builder.note({ kind: 'restart-delay' });
    return;
  }
  if (mayRestart(builder, task, slot)) respawn(builder, slot, task);
  else builder.note({ kind: 'restart-policy' });
  builder.shutdown(slot, task);
}

/** Restarts a slot without a wanted task, if its last task may be restarted and the replacement was never written. */
function revive(builder: ServicePlanBuilder, slot: Slot): void {
  const last = newestOf(slot);
  if (last === undefined) return;
  // A rollback revives a task that already has the restored spec, even if its restart policy has given up.
  const isRevivedByRollback =
    builder.service.updateStatus?.state === 'rollback_started' &&
    last.specVersion !== builder.service.specVersion;
  // The rolling update restarts outdated tasks that ended for good, in its own order.
  if (mayRestart(builder, last, slot) || (isRevivedByRollback && !builder.isDirty(last)))
    respawn(builder, slot, last);
  else builder.note({ kind: 'restart-policy' });
}

/** Restarts the new task of a start-first update while the old one still runs. */
function retry(builder: ServicePlanBuilder, slot: Slot, old: Task): void {
  const last = newestOf(slot);
  if (last === undefined || last === old || isPaused(builder.service)) return;
  if (
    last.specVersion === builder.service.specVersion &&
    endedItself(last) &&
    mayRestart(builder, last, slot)
  )
    respawn(builder, slot, last);
}

/** Reports whether the task's restart policy allows a successor in its slot (swarm-compat §4.3). */
function mayRestart(builder: ServicePlanBuilder, task: Task, slot: Slot): boolean {
  const { Condition = 'any', MaxAttempts = 0, Window = 0 } = task.spec.RestartPolicy ?? {};
  // `hasFailedForGood` applies to a backup whose failure a retry would only repeat.
  if (task.isCancelled || hasFailedForGood(task)) return false;
  // a one-off job runs at most once, even if it is preempted
  if (Condition === 'none' && builder.service.jobDigest !== undefined) return false;
  // A task that was stopped by a preemption, or with its sidecar's owner, is replaced whatever the policy says.
  if ((task.displaced || task.owner) && !endedItself(task)) return true;
  if (Condition === 'none') return false;
  // With `natswarm.restart=unless-done`, a task that has exited with code 0 is not restarted.
  if (hasFinished(task)) return false;
  // a task that may have finished its work on a volume during an outage must not do it twice
  if (Condition === 'on-failure' && task.status.state === 'complete')
    return !endedItself(task) && localClaimsOf(builder.view, task).length === 0;
  if (MaxAttempts === 0 || !endedItself(task)) return true;
  if (Window === 0) return (task.restarts ?? 0) < MaxAttempts;
  const since = task.meta.updatedAt - Window / nsPerMs;
  const isAlike = (other: Task): boolean =>
    other.specVersion === task.specVersion || (builder.isCurrent(other) && builder.isCurrent(task));
  const ends = slot.tasks.filter((t) => isAlike(t) && endedItself(t) && t.meta.updatedAt > since);
  return ends.length <= MaxAttempts;
}

/**
 * Creates the successor of `last` in its slot. The successor gets the service's present spec, unless `oldTemplate` keeps it on an older
 * spec. It inherits the restart count and the recent exits as long as its version stays the same.
 */
function respawn(builder: ServicePlanBuilder, slot: Slot, last: Task): void {
  const { service, now } = builder;
  const oldTemplate = oldTemplateAfter(builder, slot, last);
  const sameVersion = oldTemplate !== undefined || builder.isCurrent(last);
  const isUpdateStep = isOvertaken(builder, slot, last);
  // The update's own task was stopped before it ever ran, so its successor continues that step of the update.
  const continuesStep =
    oldTemplate === undefined &&
    updateVersionOf(last) === service.specVersion &&
    !endedItself(last) &&
    last.runningAt === undefined;
  const startAfter = endedItself(last) ? startAfterEnd(last, now) : last.startAfter;
  const restarts = sameVersion ? (last.restarts ?? 0) + (endedItself(last) ? 1 : 0) : 0;
  // scaling and labels make a new version too, but do not end a restart loop
  const exits =
    oldTemplate !== undefined || !builder.isDirty(last)
      ? exitsPassedOn(builder.view, last, now)
      : undefined;
  const extras = {
    replaces: last.id,
    ...(startAfter !== undefined && startAfter > now && !isUpdateStep && { startAfter }),
    ...((isUpdateStep || continuesStep) && { byUpdate: true }),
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
const isOvertaken = (builder: ServicePlanBuilder, slot: Slot, task: Task): boolean =>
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
  // During a start-first update, a waiting task starts only if the newer one, which already runs, fails.
  const lastStartedIndex = slot.tasks.findLastIndex(
    (t) => isWanted(t.desired) && t.desired !== 'ready' && !isTerminal(t.status.state),
  );
  for (const task of slot.tasks.slice(lastStartedIndex + 1)) {
    if (task.desired !== 'ready' || isTerminal(task.status.state)) continue;
    const writerWait = writerWaitIn(builder.view, slot);
    if ((task.startAfter ?? 0) > builder.now) {
      builder.wake(task.startAfter ?? 0);
      builder.note({ kind: 'restart-delay' });
    } else if (writerWait !== undefined) builder.note(writerWait);
    else if (mustWait(builder, slot, task)) {
      builder.wake(endOfWait(builder, task));
      builder.note({ kind: 'old-task-stopping' });
    } else if (hasBackupTurn(builder, task))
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
function mustWait(builder: ServicePlanBuilder, slot: Slot, task: Task): boolean {
  if (task.replaces === undefined) return false;
  if (builder.now >= endOfWait(builder, task)) return false;
  return slot.tasks.some(
    (other) =>
      other !== task &&
      (other.id === task.replaces || other.desired === 'shutdown') &&
      builder.mayStillRun(other),
  );
}
