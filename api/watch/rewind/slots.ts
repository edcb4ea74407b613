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
  const found = new Map<string, Succession>();
  for (const slotTasks of tasksBySlot(histories)) {
    let exits: readonly TaskExit[] = [];
    for (const [i, steps] of slotTasks.entries()) {
      const [{ id = '', service, image, at }] = steps;
      const predecessorSteps = slotTasks[i - 1];
      const predecessor = predecessorSteps?.[0];
      const changedAt = reconfiguredAt(histories.service.get(service?.id ?? ''), at);
      const hasNewImage = predecessor?.image !== image;
      const hasNewSettings = (predecessor?.at ?? at) < changedAt;
      const isMoved = isStoppedAfter(predecessorSteps ?? [], at);
      // A task that results from an update or a move is not a restart, so it inherits no exits.
      if (hasNewImage || hasNewSettings || isMoved) exits = [];
      found.set(id, { exits, replacedAt: slotTasks[i + 1]?.[0].at });
      const delayMs = restartDelayMs(serviceOf(service?.id ?? '')?.spec.TaskTemplate);
      exits = exitsAfter(exits, steps, delayMs);
    }
  }
  return found;
}

/** The events of one task, oldest first. */
type TaskSteps = [Step, ...Step[]];

/** Returns the tasks of each slot, ordered by their first events. A slot is one replica of a service; a global service has one per node. */
function tasksBySlot(histories: Histories): Iterable<readonly TaskSteps[]> {
  const tasks = [...histories.task.values()]
    .map(({ before, after }) => [...before, ...after].filter(({ action }) => action !== 'removed'))
    .filter((steps): steps is TaskSteps => steps.length > 0)
    .toSorted(([a], [b]) => a.at - b.at);
  const slotKeyOf = ([{ service, slot, node }]: TaskSteps): string =>
    `${service?.id}.${slot || node}`;
  return Map.groupBy(tasks, slotKeyOf).values();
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
