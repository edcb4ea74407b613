import type { Service, Task } from '../../model/objects.ts';
import { healthIn, loopIn } from '../../orchestration/replicas/exits.ts';
import { seriesStartOf } from '../../orchestration/replicas/health.ts';
import { unmatchedText } from '../../orchestration/planners/global.ts';
import { newestOf, type Slot } from '../../orchestration/replicas/slot.ts';
import { isPaused, isRollback } from '../../orchestration/planners/update-state.ts';
import { shellWord } from '../../common/shell.ts';
import { httpRoutesOf } from '../../spec/labels/http.ts';
import { observeService } from '../../releases/observed-service.ts';
import { finalExitsOf } from '../../releases/progress.ts';
import type { View } from '../../store/view.ts';
import {
  exitCount,
  failureText,
  lastExitText,
  lastFailure,
} from '../../orchestration/planners/failure.ts';
import type { PlaceSearch } from './place-search.ts';
import { downSubject, type Found } from './problem.ts';
import { type Advice, isUndone, stackAdviceFor } from './releases.ts';
import { type Shortage, shortageOf } from './shortage.ts';
import { isLacking, isWorking, runsIn, slotsInUse } from './slots.ts';

const identityOf = ({ id, spec }: Service) => ({ name: spec.Name, ids: [id] });
/** Returns the fields that make a problem critical, because no task of the service runs. */
const outage = ({ id }: Service) =>
  ({ severity: 'critical', subjects: [`service/${id}`, downSubject(id)] }) as const;

/**
 * Finds the problems of one service. Its shortage of replicas is returned separately, to be grouped with others of the same cause.
 * A slot (one replica) that is in a restart loop does not also count for the shortage. A stopped update is reported in addition to both.
 */
export function serviceProblems(
  view: View,
  service: Service,
  places: PlaceSearch,
  now: number,
): { readonly problems: readonly Found[]; readonly shortage: Shortage | undefined } {
  const slots = slotsInUse(view, service);
  const failing = slots.filter((slot) => healthIn(view, slot, now).state === 'restart-loop');
  const notFailing = slots.filter((slot) => !failing.includes(slot));
  const constraintNotices = unmatchedConstraints(view, service);
  const shortage = shortageOf(view, service, slots, notFailing, places, now);
  const problems = [...constraintNotices, ...stoppedUpdate(view, service, slots, failing, now)];
  if (failing.length > 0) problems.push(restartLoop(view, service, slots, failing, now));
  for (const problem of exitProblems(view, service, slots, now)) {
    // A mere notice about exited tasks adds nothing to a shortage.
    const isRedundant = shortage !== undefined && problem.severity === 'notice';
    if (!isRedundant) problems.push(problem);
  }
  return { problems, shortage };
}

/** Returns a notice if no node matches the constraints of a global service. */
function unmatchedConstraints(view: View, service: Service): readonly Found[] {
  const why = unmatchedText(view, service);
  if (!why) return [];
  const what = 'runs on no node';
  return [{ ...identityOf(service), kind: 'service-short', severity: 'notice', what, why }];
}

/** Finds an update that was paused, or rolled back because it failed. */
function stoppedUpdate(
  view: View,
  service: Service,
  slots: readonly Slot[],
  failing: readonly Slot[],
  now: number,
): readonly Found[] {
  const { updateStatus, previousSpec, specVersion, meta } = service;
  // An automatic rollback leaves no previous spec, whereas `docker service rollback` does. The exception is a requested rollback of an
  // update that had not passed its job, canary or URL check.
  const isAutoRolledBack = isRollback(service) && !isPaused(service) && previousSpec === undefined;
  if (!isPaused(service) && !isAutoRolledBack) return [];
  if (isAutoRolledBack && isUndone(view, service, updateStatus?.startedAt)) return [];
  // After an automatic rollback, the present spec is the old version again. In a paused update, it is the version that failed.
  const isOfFailedVersion = (task: Task): boolean =>
    isAutoRolledBack ? task.specVersion !== specVersion : task.specVersion === specVersion;
  const failed = failureBehindUpdate(slots, isOfFailedVersion);
  // If a check or a job has stopped the update, the service has no failed task.
  const cause = failed ? failureText(failed) : `Its status is "${updateStatus?.message}"`;
  const updated = slots.filter(
    (slot) =>
      !failing.includes(slot) &&
      slot.tasks.some((task) => task.specVersion === specVersion && runsIn(view, task, now)),
  );
  const missing = slots.filter((slot) => isLacking(view, service, slot, now)).length;
  const found = {
    ...identityOf(service),
    kind: 'update-stopped',
    since: updateStatus?.completedAt ?? meta.updatedAt,
    missing,
  } as const;
  const { text: advice, ...action } = updateAdvice(view, service, isAutoRolledBack);
  if (isAutoRolledBack) {
    const state = missing + failing.length > 0 ? 'does not run either' : 'is running';
    const why = `${cause}. The previous version ${state}. ${advice}`;
    return [{ ...found, ...action, what: 'was rolled back', why }];
  }
  const what = `${isRollback(service) ? 'rollback' : 'update'} stopped at ${updated.length} of ${slots.length}`;
  return [{ ...found, ...action, what, why: `${cause}. ${advice}` }];
}

/** Returns the failed task that best explains why an update stopped. */
function failureBehindUpdate(
  slots: readonly Slot[],
  isOfFailedVersion: (task: Task) => boolean,
): Task | undefined {
  const tasks = slots
    .flatMap((slot) => slot.tasks)
    .sort((a, b) => a.meta.updatedAt - b.meta.updatedAt)
    .filter(isOfFailedVersion);
  const createdByUpdate = tasks.filter(({ byUpdate }) => byUpdate === true);
  // A slot in a restart loop soon drops the update's own task from its history, and then a later task has to stand in for it.
  return lastFailure(createdByUpdate) ?? lastFailure(tasks);
}

function updateAdvice(view: View, service: Service, isAutoRolledBack: boolean): Advice {
  const { Name } = service.spec;
  const ofStack = stackAdviceFor(view, service);
  if (isAutoRolledBack) return ofStack ?? { text: 'Fix the new version and update again.' };
  // After a move or a rollback, `docker service rollback` would bring back a version that nobody wants.
  if (service.moving || isRollback(service))
    return { text: `Fix the cause, and run docker service update --force ${shellWord(Name)}.` };
  const text = `Update again, or use docker service rollback ${shellWord(Name)}.`;
  return ofStack ?? { text, remedy: 'service-rollback' };
}

/** Builds the problem for the `failing` slots, which are in a restart loop. It is critical if no other slot works. */
function restartLoop(
  view: View,
  service: Service,
  slots: readonly Slot[],
  failing: readonly Slot[],
  now: number,
): Found {
  const lastAt = (slot: Slot): number => loopIn(view, slot, now).at(-1)?.at ?? 0;
  const last = failing.reduce((a, b) => (lastAt(b) > lastAt(a) ? b : a));
  const count = failing.reduce((sum, slot) => sum + exitCount(slot), 0);
  const { state } = loopIn(view, last, now).at(-1) ?? {};
  const noun = state === 'complete' ? 'exits' : 'failures';
  // a task that was rejected has no container
  const logs =
    state === 'rejected' ? '' : ` Read docker service logs ${shellWord(service.spec.Name)}.`;
  const isDown = slots.every((slot) => failing.includes(slot) || !isWorking(view, slot, now));
  return {
    ...identityOf(service),
    ...(isDown && outage(service)),
    kind: 'tasks-failing',
    what: `is in a restart loop (${failing.length}/${slots.length} tasks failing)`,
    since: Math.min(...failing.map((slot) => seriesStartOf(loopIn(view, slot, now)) ?? now)),
    why: `${lastExitText(last)}. ${count} ${noun} since the last update.${logs}`,
    missing: failing.filter((slot) => !isWorking(view, slot, now)).length,
  };
}

/** A task that ran at least this long before it exited was probably a server, and not a one-off step of a deploy, ms. */
const longRunMs = 10 * 60_000;

/** Finds tasks that have exited and will not restart. That is an outage if they were serving. */
function exitProblems(
  view: View,
  service: Service,
  slots: readonly Slot[],
  now: number,
): readonly Found[] {
  if (slots.every((slot) => isWorking(view, slot, now))) return [];
  const exits = finalExitsOf(observeService(view, service, now));
  if (exits === undefined) return [];
  const { what, remedy } = exits;
  const { Labels, EndpointSpec } = service.spec;
  const hasRoutesOrPorts =
    httpRoutesOf(Labels) !== undefined || (EndpointSpec?.Ports?.length ?? 0) > 0;
  // Look for a server that has exited with code 0: it has routes or ports, or ran for long. A failed task is reported as a shortage.
  const exitedServer = slots
    .flatMap((slot) => newestOf(slot) ?? [])
    .find(
      ({ status, meta, runningAt = meta.updatedAt }) =>
        status.state === 'complete' &&
        (hasRoutesOrPorts || meta.updatedAt - runningAt >= longRunMs),
    );
  const found: Found = { ...identityOf(service), kind: 'service-exited', what, why: remedy };
  if (!exitedServer) return [{ ...found, severity: 'notice' }];
  const isDown = !slots.some((slot) => isWorking(view, slot, now));
  const outageFields = isDown ? outage(service) : {};
  const alertText = `${failureText(exitedServer)}. ${remedy}`;
  return [{ ...found, ...outageFields, since: exitedServer.meta.updatedAt, alertText }];
}
