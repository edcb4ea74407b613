// Plans the tasks of a job. A "run" is one execution of the job: it has a slot for each required completion, and lasts until each slot
// has a complete task, or until the job fails. A job runs when it is created or changed, or at the times of its schedule. A job that is
// "dispatched" from a job template first waits in that template's queue. `builder.slots` has the tasks of the present run only.
import { limits } from '../../common/limits.ts';
import { jobEndOf, jobRunOf } from '../../model/mode.ts';
import { isDown } from '../../model/node-state.ts';
import type { Task } from '../../model/objects.ts';
import type { ReplicatedJob } from '../../model/spec.ts';
import { isJobTemplate } from '../../spec/job-template.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import { isWanted, taskStateRank } from '../../common/task-state.ts';
import { exitsIn } from '../replicas/exits.ts';
import { reconcileGlobal } from './global.ts';
import { historyLimit } from './history.ts';
import { concludeJob } from './job-end.ts';
import { changeImage } from './job-image.ts';
import { nextInQueue } from './job-queue.ts';
import { takesTurns } from './member-backups.ts';
import { repairSlot } from './restart.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { completionOf, isIdle, type Slot } from '../replicas/slot.ts';

/**
 * Runs tasks until each slot of the job has a complete one (swarm-compat §4.2). Every change of the service starts a new run, after
 * the tasks of the previous run have stopped, because both runs together could exceed `MaxConcurrent`. A job with a schedule runs
 * at its times only, and a change of its service applies to tasks that have not begun.
 */
export function reconcileJob(builder: ServicePlanBuilder): void {
  if (isJobTemplate(builder.service.spec)) {
    // A template never runs, but it may have been an ordinary job before.
    stopFormerRuns(builder);
    return;
  }
  const hasJustBegunRun = followSchedule(builder);
  if (hasJustBegunRun) return;
  const hasNoRunYet = jobRunOf(builder.service) === 0;
  if (hasNoRunYet) return;
  const isOutOfQueue = leaveQueue(builder);
  if (!isOutOfQueue) return;
  const haveFormerRunsStopped = stopFormerRuns(builder);
  if (!haveFormerRunsStopped && builder.slots.size === 0)
    builder.note({ kind: 'earlier-run-stopping' });
  else if (jobEndOf(builder.service) === undefined) advanceRun(builder);
  concludeJob(builder);
  releaseQueuePlace(builder);
}

/** Starts a job that was dispatched from a job template, and its deadline, when it is next in the queue. Returns false while it waits. */
function leaveQueue(builder: ServicePlanBuilder): boolean {
  const { service, view, now } = builder;
  const { dispatch } = service;
  if (dispatch?.stage !== 'queued' || jobEndOf(service) !== undefined) return true;
  const isNext = nextInQueue(view, dispatch.template).includes(service.id);
  if (isNext) builder.patchService({ dispatch: { ...dispatch, stage: 'active' }, executedAt: now });
  else builder.note({ kind: 'job-queued' });
  return isNext;
}

/**
 * Marks a dispatched job that has an outcome as finished, so that the next job in the queue may start. It first waits until the job's
 * containers have stopped, but not beyond their stop timeout, and not for nodes that are down.
 */
function releaseQueuePlace(builder: ServicePlanBuilder): void {
  const { dispatch, spec } = builder.service;
  const end = jobEndOf(builder.service);
  if (dispatch === undefined || dispatch.stage === 'finished' || end === undefined) return;
  const isStopping = (task: Task): boolean =>
    task.nodeId !== '' && builder.mayStillRun(task) && !isDown(builder.nodeOf(task));
  const waitsUntil = end.at + stopMsOf(spec.TaskTemplate);
  const mustWait =
    builder.now < waitsUntil &&
    [...builder.slots.values()].some(({ tasks }) => tasks.some(isStopping));
  if (mustWait) builder.wake(waitsUntil);
  else builder.patchService({ dispatch: { ...dispatch, stage: 'finished' } });
}

function advanceRun(builder: ServicePlanBuilder): void {
  for (const slot of builder.slots.values()) changeImage(builder, slot);
  const { ReplicatedJob: replicated } = builder.service.spec.Mode;
  const slots =
    replicated === undefined ? reconcileGlobal(builder) : fillActiveSlots(builder, replicated);
  for (const slot of slots)
    if (completionOf(slot) === undefined) {
      replaceUnbegun(builder, slot);
      repairSlot(builder, slot);
    }
  for (const slot of builder.slots.values()) stopRedundantTasks(builder, slot);
}

/** Begins a scheduled run that is due, and returns whether a run has begun. The next plan creates the run's tasks. */
function followSchedule(builder: ServicePlanBuilder): boolean {
  const { service } = builder;
  const schedule = scheduleOf(service.spec);
  if (schedule === undefined) return false;
  const { nextRunAt = Number.POSITIVE_INFINITY } = service;
  if (nextRunAt > builder.wallNow) {
    builder.wakeByWall(nextRunAt);
    return false;
  }
  if (schedule.overlap !== 'replace' && isRunInProgress(builder)) {
    // The due run waits for the previous one, unless the policy skips it. Once `nextRunAt` is cleared, the leader computes the next time.
    if (schedule.overlap === 'skip') builder.patchService({ nextRunAt: undefined });
    return false;
  }
  beginScheduledRun(builder);
  return true;
}

function beginScheduledRun(builder: ServicePlanBuilder): void {
  const { service } = builder;
  const runVersion = service.specVersion + 1;
  // The first failure carries over to the next run. Otherwise a job that never succeeds would never count as failing for long.
  const [failure] = [...builder.slots.values()].filter(isSlotInProgress).flatMap(exitsIn);
  builder.patchService({
    failingSince: failure && (service.failingSince ?? failure.at),
    specVersion: runVersion,
    runVersion,
    executedAt: builder.wallNow,
    nextRunAt: undefined,
  });
  builder.wake(builder.now);
}

/** Reports whether the slot has not completed, and still has a task that should run. */
const isSlotInProgress = (slot: Slot): boolean => completionOf(slot) === undefined && !isIdle(slot);

/** Reports whether the job's present run still has tasks to start or to finish. */
function isRunInProgress({ service, slots }: ServicePlanBuilder): boolean {
  if (jobRunOf(service) === 0 || jobEndOf(service) !== undefined) return false;
  const { TotalCompletions = 0 } = service.spec.Mode.ReplicatedJob ?? {};
  return slots.size < TotalCompletions || [...slots.values()].some(isSlotInProgress);
}

/** Replaces outdated tasks that still wait for a node or for their restart delay. */
function replaceUnbegun(builder: ServicePlanBuilder, slot: Slot): void {
  for (const task of slot.tasks) {
    const hasBegun =
      task.desired !== 'ready' && taskStateRank[task.status.state] >= taskStateRank.assigned;
    if (!isWanted(task.desired) || hasBegun || builder.isCurrent(task)) continue;
    builder.create(slot, { replaces: task.id });
    builder.shutdown(slot, task);
  }
}

/**
 * Stops earlier runs, and keeps the last task of each slot of as many runs as the history limit allows. Returns false while some of
 * their tasks may still run.
 */
function stopFormerRuns(builder: ServicePlanBuilder): boolean {
  const retainedRuns = runsToRetain(builder);
  let waitsUntil = 0;
  for (const slot of builder.formerRuns.values()) {
    const tasksBefore = slot.tasks;
    for (const task of tasksBefore) {
      const staysAsHistory =
        retainedRuns.has(task.run ?? 0) && endOfRun(tasksBefore, task.run) === task;
      if (staysAsHistory) builder.shutdown(slot, task);
      else builder.remove(slot, task);
    }
    // `slot.tasks` now reflects the changes above, so `updatedAt` is when a task was told to stop.
    for (const task of slot.tasks)
      if (builder.mayStillRun(task))
        waitsUntil = Math.max(waitsUntil, task.meta.updatedAt + stopMsOf(task.spec));
  }
  if (waitsUntil <= builder.now) return true;
  builder.wake(waitsUntil);
  return false;
}

/** Returns the numbers of the latest former runs that fit into the history limit, in which the present run counts too. */
function runsToRetain({ view, formerRuns }: ServicePlanBuilder): ReadonlySet<number> {
  const tasks = [...formerRuns.values()].flatMap((slot) => slot.tasks);
  const runs = new Set(tasks.map(({ run = 0 }) => run));
  const newestFirst = [...runs].sort((a, b) => b - a);
  return new Set(newestFirst.slice(0, Math.max(0, historyLimit(view) - 1)));
}

/** Returns the task that shows how a run ended in a slot: the complete one, or else the last. */
const endOfRun = (tasks: readonly Task[], run: number | undefined): Task | undefined =>
  tasks.find((task) => task.run === run && task.status.state === 'complete') ??
  tasks.findLast((task) => task.run === run);

/** Returns how long to wait for a task that should stop, ms. */
const stopMsOf = (spec: Task['spec']): number =>
  (spec.ContainerSpec.StopGracePeriod ?? 0) / 1e6 + limits.taskStopWaitMs;

/** Fills as many slots as may run at the same time, the lowest numbers first. Returns the active ones. */
function fillActiveSlots(
  builder: ServicePlanBuilder,
  { MaxConcurrent, TotalCompletions }: ReplicatedJob,
): readonly Slot[] {
  const { slots, now } = builder;
  const incomplete = [...slots.values()].filter((slot) => completionOf(slot) === undefined);
  const active = incomplete.filter((slot) => !isIdle(slot));
  if (active.length < incomplete.length)
    builder.note({ kind: 'restart-policy' }, incomplete.length - active.length);
  for (let key = 0; key < TotalCompletions && active.length < MaxConcurrent; key++) {
    if (slots.has(key)) continue;
    if (builder.isFull) {
      builder.wake(now);
      break;
    }
    const slot = builder.slot(key);
    // The backup of a database member is only prepared (`ready`), and starts when it is its turn (`member-backups.ts`).
    // Likewise, a `natswarm run` starts when its client has attached.
    const isHeld = takesTurns(builder) || builder.service.attendance?.isHeld;
    builder.create(slot, { desired: isHeld ? 'ready' : 'complete' });
    active.push(slot);
  }
  return active;
}

/** Stops replacements of a task that was lost with its node and then reported as complete. */
function stopRedundantTasks(builder: ServicePlanBuilder, slot: Slot): void {
  const done = completionOf(slot);
  if (done === undefined) return;
  for (const task of slot.tasks)
    if (task !== done && isWanted(task.desired)) builder.shutdown(slot, task);
}
