import { takesClients } from '../../model/node-state.ts';
import type { Service, Task, UpdateProgress } from '../../model/objects.ts';
import { isUnhealthy } from '../../model/task-status.ts';
import type { Template } from '../../model/template.ts';
import { type Slot, wantedOf } from '../replicas/slot.ts';
import { canaryOf } from '../../spec/labels/canary.ts';
import { updateCheckOf } from '../../spec/labels/gate.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import { isWanted } from '../../common/task-state.ts';
import { isGated, stableTemplateOf, stableVersionOf } from './gates.ts';
import { isUnprepared } from './job-before.ts';
import type { ServicePlanBuilder } from './service-plan-builder.ts';
import { withoutTokens } from '../../common/words.ts';
import { stopUpdate } from './update-failure.ts';
import { isActive, isPaused, rolloutOf, updateVersionOf } from './update-state.ts';
import { hasFailedForGood, nodeWaitOf, ranAt } from './update-steps.ts';

// Canaries are the first tasks of an update. The other slots keep the previous spec until the update has passed its gates: the
// pre-update job, the canaries' wait and the URL check (`gates.ts`).
// A slot is one replica with its successive tasks. A service is "gated" until its update has passed the gates, and a "dirty" task is
// outdated. The `builder` collects the plan: `note` records why something waits, and `wake` requests another plan at a given time.

/**
 * Returns the `outdated` slots that may be updated now.
 * - Without gates to pass, all outdated slots. While a gated update is not running, no slots.
 * - While canaries are missing, enough slots to become the canaries.
 * - While there is no canary to test, or the canaries' wait or the URL check has not passed, no slots.
 * - Afterwards all outdated slots. The plan then also records that the gates have passed.
 */
export function canariesFirst(
  builder: ServicePlanBuilder,
  outdated: readonly Slot[],
): readonly Slot[] {
  const { service } = builder;
  const { updateProgress: progress } = service;
  if (progress === undefined || !isGated(service)) return outdated;
  if (!isActive(service)) return [];
  const count = canaryCountOf(service);
  if (count > 0) {
    const canaries = canarySlots(builder);
    if (canaries.length < count && outdated.length > 0)
      return outdated.slice(0, count - canaries.length);
    if (canaries.length === 0 && progress.stableVersion !== undefined) {
      awaitCanary(builder, progress);
      return [];
    }
    if (canaries.length > 0) {
      // This is the number of tasks that is reported to the user as waiting.
      const waitingCount = Math.max(1, outdated.length);
      if (!haveCanariesPassed(builder, canaries, waitingCount)) return [];
      if (!advanceUpdateCheck(builder, waitingCount)) return [];
    }
  }
  builder.patchService({ updateProgress: { ...progress, hasPassed: true } });
  return outdated;
}

/** Returns how many slots may run the new spec before the gates have passed. */
function canaryCountOf({ spec, updateProgress }: Service): number {
  const canary = canaryOf(spec.Labels);
  if ((canary ?? updateCheckOf(spec.Labels)) === undefined) return 0;
  // A replicated database gets one canary per service. Its members wait for each other's canaries to pass, so a second would deadlock.
  if (isMemberSpec(spec)) return 1;
  return Math.max(1, canary?.countOf(updateProgress?.total ?? 0) ?? 0);
}

/** Reports whether the task has the new spec, and was created after the last version that passed its gates. */
const isNew = (builder: ServicePlanBuilder, task: Task): boolean =>
  task.specVersion > stableVersionOf(builder.service) && !builder.isDirty(task);

/** Returns the slot's task that has the new spec and should run, if any. */
export const canaryIn = (builder: ServicePlanBuilder, slot: Slot): Task | undefined =>
  slot.tasks.find((task) => isWanted(task.desired) && isNew(builder, task));

/** Returns the slots that count as canaries. A canary that is still stopping, or has failed, keeps its place. */
const canarySlots = (builder: ServicePlanBuilder): readonly Slot[] =>
  [...builder.slots.values()].filter(
    (slot) =>
      hasFailedForGood(builder, slot) ||
      slot.tasks.some(
        (task) => isNew(builder, task) && (isWanted(task.desired) || builder.mayStillRun(task)),
      ),
  );

/** Returns the previous version's template if a gate keeps the slot's next task from the present spec, or undefined otherwise. */
export function heldTemplate(builder: ServicePlanBuilder, slot: Slot): Template | undefined {
  const { service } = builder;
  if (!isGated(service)) return undefined;
  const getsPresentSpec = mayBeCanary(builder, slot) && !isUnprepared(builder);
  return getsPresentSpec ? undefined : stableTemplateOf(service);
}

/** Reports whether the slot's next task may be a canary without exceeding their number. */
function mayBeCanary(builder: ServicePlanBuilder, slot: Slot): boolean {
  const { service } = builder;
  const canaries = canarySlots(builder);
  const count = canaryCountOf(service);
  if (!canaries.includes(slot)) return !isPaused(service) && canaries.length < count;
  if (canaryIn(builder, slot) !== undefined) return true;
  // This slot's canary is gone. While its node was down, another slot may have become the canary in its place.
  return canaries.length <= Math.max(1, count);
}

/** Puts all canaries under the update's monitor, also those that a restart, scaling or an earlier update created. */
export function monitorCanaries(builder: ServicePlanBuilder): void {
  const { service } = builder;
  if (!isGated(service) || !isActive(service)) return;
  for (const slot of builder.slots.values()) {
    const task = canaryIn(builder, slot);
    if (task !== undefined && updateVersionOf(task) !== service.specVersion)
      builder.patch(slot, task, { byUpdate: true, takenOverBy: service.specVersion });
  }
}

/**
 * Holds an update that has no canary to test. If the service has no tasks, the update is reset, and begins again once tasks exist. If the
 * tasks wait for their node, the update stays active, because after a reset the update would begin again in every plan.
 */
function awaitCanary(builder: ServicePlanBuilder, progress: UpdateProgress): void {
  const [nodeWait] = [...builder.slots.values()]
    .flatMap(wantedOf)
    .filter((task) => builder.isDirty(task))
    .flatMap((task) => nodeWaitOf(builder, task) ?? []);
  if (nodeWait) return builder.note(nodeWait);
  const { check: _, ...withoutCheck } = progress;
  builder.patchService({ updateStatus: undefined, updateProgress: { ...withoutCheck, total: 0 } });
}

/** Returns since when the slot's canary has been running and healthy without interruption, ms, or undefined if it is not. */
function canaryHealthySince(builder: ServicePlanBuilder, slot: Slot): number | undefined {
  const task = canaryIn(builder, slot);
  if (task === undefined || !builder.mayStillRun(task)) return undefined;
  if (!takesClients(builder.nodeOf(task)) || isUnhealthy(task)) return undefined;
  return task.recoveredAt ?? ranAt(task);
}

/** Reports whether every canary has run without interruption for the configured wait. If not, it notes the reason in the plan. */
function haveCanariesPassed(
  builder: ServicePlanBuilder,
  canaries: readonly Slot[],
  waitingCount: number,
): boolean {
  const { service, now } = builder;
  const canary = canaryOf(service.spec.Labels);
  const waitMs = canary === undefined ? 0 : (canary.waitMs ?? rolloutOf(service).monitorMs);
  let until = 0;
  for (const slot of canaries) {
    // While a canary is not running and healthy, the wait has no end.
    const healthySince = canaryHealthySince(builder, slot) ?? Number.POSITIVE_INFINITY;
    until = Math.max(until, healthySince + waitMs);
  }
  if (until <= now) return true;
  builder.wake(until);
  // Users see the end of the wait in wall-clock time.
  const end = Number.isFinite(until) && { until: until + builder.wallNow - now };
  builder.note({ kind: 'update-canary', canaries: canaries.length, ...end }, waitingCount);
  return false;
}

/** Reports whether the service's update has a URL check that has yet to pass. */
export const awaitsCheck = (service: Service): boolean =>
  isGated(service) &&
  service.updateProgress?.check?.passedAt === undefined &&
  updateCheckOf(service.spec.Labels) !== undefined;

/**
 * Reports whether the update's URL check has passed or is not needed, and starts it if it is due. The leader sends the requests and
 * records the result (`update-check.ts`).
 */
function advanceUpdateCheck(builder: ServicePlanBuilder, waitingCount: number): boolean {
  const { service, now } = builder;
  const { updateProgress: progress } = service;
  const check = updateCheckOf(service.spec.Labels);
  if (check === undefined || progress === undefined || !awaitsCheck(service)) return true;
  const { since, error } = progress.check ?? { since: now };
  if (progress.check === undefined)
    builder.patchService({ updateProgress: { ...progress, check: { since } } });
  builder.wake(since + check.timeoutMs);
  builder.note({ kind: 'update-check', url: withoutTokens(check.url), error }, waitingCount);
  return false;
}

/** Stops an update whose check has not passed in time. */
export function stopUnchecked(builder: ServicePlanBuilder): void {
  const { service, now } = builder;
  const check = updateCheckOf(service.spec.Labels);
  const { since, error = 'no response' } = service.updateProgress?.check ?? {};
  if (check === undefined || since === undefined || now < since + check.timeoutMs) return;
  if (isActive(service) && awaitsCheck(service))
    stopUpdate(
      builder,
      rolloutOf(service),
      `failure of the check ${withoutTokens(check.url)}: ${error}`,
    );
}
