import type { Service, TaskExit } from '../../../domain/model/objects.ts';
import {
  outlives,
  restartDelayMs,
  withExit,
} from '../../../domain/orchestration/replicas/health.ts';
import type { Histories, Step } from './history.ts';
import { reconfiguredAt } from './service.ts';

/** What the other tasks of a slot reveal about one of them. */
export interface Succession {
  /** How the slot's earlier tasks exited. Each task inherits this list, from which restart loops are detected. */
  readonly exits: readonly TaskExit[];
  /** When the next task was created, ms. */
  readonly replacedAt: number | undefined;
}

/**
 * Returns each task's inherited exits and replacement time, by task ID. They come from events, because a restart loop deletes its tasks
 * within a minute.
 */
export function successions(
  histories: Histories,
  serviceOf: (id: string) => Service | undefined,
): ReadonlyMap<string, Succession> {
  // One list of events for each task, in the order of the tasks' first events. A global service's slot is its node.
  const eventsOfTasks = [...histories.task.values()]
    .map(({ before, after }) => [...before, ...after].filter(({ action }) => action !== 'removed'))
    .filter((steps): steps is [Step, ...Step[]] => steps.length > 0)
    .toSorted(([a], [b]) => a.at - b.at);
  const slots = Map.groupBy(
    eventsOfTasks,
    ([{ service, slot, node }]) => `${service?.id}.${slot || node}`,
  );
  const found = new Map<string, Succession>();
  for (const slot of slots.values()) {
    let exits: readonly TaskExit[] = [];
    for (const [i, steps] of slot.entries()) {
      const [{ id = '', service, image, at }] = steps;
      const previous = slot[i - 1]?.[0];
      const changedAt = reconfiguredAt(histories.service.get(service?.id ?? ''), at);
      const isUpdated = previous?.image !== image || (previous?.at ?? at) < changedAt;
      // A task that results from an update or a move is not a restart, so it inherits no exits.
      if (isUpdated || isStoppedAfter(slot[i - 1] ?? [], at)) exits = [];
      found.set(id, { exits, replacedAt: slot[i + 1]?.[0].at });
      const delayMs = restartDelayMs(serviceOf(service?.id ?? '')?.spec.TaskTemplate);
      exits = exitsAfter(exits, steps, delayMs);
    }
  }
  return found;
}

/**
 * Reports whether a task was marked for shutdown only after this time. Its successor then belongs to a start-first move, and inherits no
 * exits.
 */
const isStoppedAfter = (steps: readonly Step[], at: number): boolean =>
  (steps.find(({ desiredState }) => desiredState === 'shutdown')?.at ?? at) > at;

/** Returns the exits that a task with these events passed on to its successor. */
function exitsAfter(
  exits: readonly TaskExit[],
  steps: readonly Step[],
  delayMs: number,
): readonly TaskExit[] {
  const end = steps.find(({ action }) => ['complete', 'failed', 'rejected'].includes(action));
  const { at } = end ?? (steps.at(-1) as Step);
  const runningAt = steps.find(({ action }) => action === 'running')?.at;
  const ranMs = at - (runningAt ?? at);
  if (end)
    return withExit(exits, { state: end.action, at, ranMs } as TaskExit, { delayMs, isJob: false });
  // The task did not exit by itself. If it ran long enough to show that the earlier failures are over, they are forgotten.
  return runningAt !== undefined && outlives(ranMs, exits) ? [] : exits;
}
