import type { Service } from '../model/objects.ts';
import { newestOf, type Slot } from '../orchestrate/slot.ts';
import { isPaused, isRollback } from '../orchestrate/update-state.ts';
import type { View } from '../store/view.ts';
import { failureText, lastFailure, repeatedFailures } from './failure.ts';
import type { PlaceSearch } from './place-search.ts';
import { type Shortage, shortageOf } from './shortage.ts';
import { isLacking, isWorking, runsIn, slotsInUse } from './slots.ts';
import type { Problem } from './problem.ts';

const about = ({ id, spec }: Service) => ({ name: spec.Name, ids: [id] });

/** A slot counts for the first of these: a stopped update, repeated failures, a shortage. */
export function serviceProblems(
  view: View,
  service: Service,
  places: PlaceSearch,
  now: number,
): { readonly problems: readonly Problem[]; readonly shortage: Shortage | undefined } {
  const slots = slotsInUse(view, service);
  const others = isPaused(service)
    ? slots.filter((slot) => newestOf(slot)?.specVersion !== service.specVersion)
    : slots;
  const doesFail = ({ tasks }: Slot): boolean =>
    repeatedFailures(tasks, service.specVersion, now).length > 0;
  const failing = others.filter(doesFail);
  const rest = others.filter((slot) => !doesFail(slot));
  return {
    problems: [
      ...stoppedUpdate(view, service, slots, doesFail),
      ...(failing.length > 0 ? [failure(view, service, slots, failing, now)] : []),
    ],
    shortage: shortageOf(view, service, slots, rest, places, now),
  };
}

/** An update that was paused, or rolled back because it failed. */
function stoppedUpdate(
  view: View,
  service: Service,
  slots: readonly Slot[],
  doesFail: (slot: Slot) => boolean,
): readonly Problem[] {
  const { updateStatus, previousSpec, specVersion, meta, spec } = service;
  // a rollback that a client asked for has a previous spec, unless it ended an update before its gates
  const isTakenBack = isRollback(service) && !isPaused(service) && previousSpec === undefined;
  if (!isPaused(service) && !isTakenBack) return [];
  const tasks = slots.flatMap((slot) => slot.tasks).sort((a, b) => a.status.at - b.status.at);
  // a slot that fails again and again soon forgets the task that stopped the update
  const failed =
    lastFailure(tasks.filter(({ byUpdate }) => byUpdate === true)) ??
    lastFailure(tasks.filter((task) => task.specVersion === specVersion));
  const cause = failed === undefined ? '' : `${failureText(failed)}. `;
  const updated = slots.filter(
    (slot) =>
      !doesFail(slot) &&
      slot.tasks.some((task) => task.specVersion === specVersion && runsIn(view, task)),
  );
  const progress = `stopped at ${updated.length} of ${slots.length}`;
  return [
    {
      ...about(service),
      kind: 'update-stopped',
      what: isTakenBack
        ? 'was rolled back'
        : `${isRollback(service) ? 'rollback' : 'update'} ${progress}`,
      since: updateStatus?.completedAt ?? meta.updatedAt,
      why: isTakenBack
        ? `${cause}The previous version is running. Fix the new version and update again.`
        : `${cause}Update again, or use docker service rollback ${spec.Name}.`,
      missing: slots.filter((slot) => isLacking(view, service, slot)).length,
    },
  ];
}

function failure(
  view: View,
  service: Service,
  slots: readonly Slot[],
  failing: readonly Slot[],
  now: number,
): Problem {
  const failures = failing
    .flatMap(({ tasks }) => repeatedFailures(tasks, service.specVersion, now))
    .sort((a, b) => a.status.at - b.status.at);
  // the history keeps only a few tasks of each slot
  const count = failing.reduce(
    (sum, { tasks }) =>
      sum +
      Math.max(
        repeatedFailures(tasks, service.specVersion, now).length,
        (lastFailure(tasks)?.restarts ?? 0) + 1,
      ),
    0,
  );
  const last = failures.at(-1);
  const cause = last === undefined ? '' : `${failureText(last)}. `;
  return {
    ...about(service),
    kind: 'tasks-failing',
    what: `is in a restart loop (${failing.length}/${slots.length} tasks failing)`,
    since: failures[0]?.status.at ?? now,
    why: `${cause}${count} failures since the last update. Read docker service logs ${service.spec.Name}.`,
    missing: failing.filter((slot) => !isWorking(view, slot)).length,
  };
}
