import type { TaskExit } from '../../../domain/model/objects.ts';
import { failuresMin, outlives } from '../../../domain/replicas/health.ts';
import type { Histories, Step } from './history.ts';
import { reconfiguredAt } from './service.ts';

/**
 * Returns the exits that each task carried from its predecessors, by its ID. A restart loop deletes its tasks within a minute, so only
 * their events show it.
 */
export function carriedExits(histories: Histories): ReadonlyMap<string, readonly TaskExit[]> {
  const lives = [...histories.task.values()]
    .map(({ before }) => before.filter(({ action }) => action !== 'removed'))
    .filter((steps): steps is [Step, ...Step[]] => steps.length > 0)
    .toSorted(([a], [b]) => a.at - b.at);
  const slots = Map.groupBy(lives, ([{ service, slot, node }]) => `${service?.id}.${slot || node}`);
  const carried = new Map<string, readonly TaskExit[]>();
  for (const slot of slots.values()) {
    let exits: readonly TaskExit[] = [];
    let previous: Step | undefined;
    for (const steps of slot) {
      const [first] = steps;
      const changedAt = reconfiguredAt(histories.service.get(first.service?.id ?? ''), first.at);
      if (previous === undefined || previous.image !== first.image || previous.at < changedAt)
        exits = [];
      carried.set(first.id ?? '', exits);
      exits = exitsAfter(exits, steps);
      previous = first;
    }
  }
  return carried;
}

/** What a task with these events passed on to its successor. */
function exitsAfter(exits: readonly TaskExit[], steps: readonly Step[]): readonly TaskExit[] {
  const end = steps.find(({ action }) => ['complete', 'failed', 'rejected'].includes(action));
  const { at } = end ?? (steps.at(-1) as Step);
  const runningAt = steps.find(({ action }) => action === 'running')?.at;
  const ranMs = at - (runningAt ?? at);
  if (end) return [...exits, { state: end.action, at, ranMs } as TaskExit].slice(-failuresMin);
  return runningAt !== undefined && outlives(ranMs, exits) ? [] : exits;
}
