import { groupBy } from '../maps.ts';
import { isGlobal } from '../model/mode.ts';
import type { Service } from '../model/objects.ts';
import { isIdle, newestOf, type Slot } from '../orchestrate/slot.ts';
import type { View } from '../store/view.ts';
import { failureText, lastFailure } from './failure.ts';
import type { PlaceSearch } from './place-search.ts';
import { isLacking, isWorking, lackingSince } from './slots.ts';
import { counted, listed } from '../words.ts';
import { patienceMs, type Problem } from './problem.ts';

/** A service that has had too few tasks for a while. */
export interface Shortage {
  readonly service: Service;
  readonly running: number;
  readonly wanted: number;
  readonly missing: number;
  readonly since: number;
  /** The most frequent cause, and how many tasks it concerns. */
  readonly cause: Cause;
  readonly concerned: number;
}

/** Follows the number of tasks. */
interface Cause {
  readonly one: string;
  readonly many: string;
}
const waitsFor = (what: string): Cause => isHow(`waiting for ${what}`);
const isHow = (how: string): Cause => ({ one: `is ${how}`, many: `are ${how}` });

/** @param candidates those of `slots` whose failures are not shown otherwise */
export function shortageOf(
  view: View,
  service: Service,
  slots: readonly Slot[],
  candidates: readonly Slot[],
  places: PlaceSearch,
  now: number,
): Shortage | undefined {
  const lacking = candidates.filter((slot) => isLacking(view, service, slot));
  const replicas = service.spec.Mode.Replicated?.Replicas ?? 1;
  const wanted = isGlobal(service) ? slots.length : replicas;
  const absent = Math.max(0, wanted - slots.length);
  const since = Math.min(
    ...lacking.map(lackingSince),
    absent > 0 ? service.meta.updatedAt : Number.POSITIVE_INFINITY,
  );
  if (now - since < patienceMs) return undefined;
  const running = slots.filter((slot) => isWorking(view, slot)).length;
  const [cause, concerned] = mostFrequent([
    ...lacking.map((slot) => causeOf(slot, places)),
    ...Array<Cause>(absent).fill(isHow('not created yet (requires a leader)')),
  ]);
  const missing = lacking.length + absent;
  return { service, running, wanted, missing, since, cause, concerned };
}

function causeOf(slot: Slot, places: PlaceSearch): Cause {
  const task = newestOf(slot);
  if (task === undefined || isIdle(slot)) {
    const failed = lastFailure(slot.tasks);
    const last = failed === undefined ? '' : `: ${failureText(failed)}`;
    return isHow(`not restarted because of the restart policy${last}`);
  }
  const { state, err } = task.status;
  if (state === 'pending' && err !== undefined) return waitsFor(places.missingFor(task));
  if (state === 'new' && err !== undefined) return waitsFor(`an address: ${err}`);
  return task.desired === 'ready' ? waitsFor('the restart delay') : isHow(`still ${state}`);
}

function mostFrequent(causes: readonly Cause[]): readonly [Cause, number] {
  const groups = [...groupBy(causes, ({ many }) => many).values()];
  const [most = []] = groups.sort((a, b) => b.length - a.length);
  return [most[0] ?? isHow('missing'), most.length];
}

/** One line for each cause, however many services it concerns. */
export function shortageProblems(shortages: readonly Shortage[]): readonly Problem[] {
  return [...groupBy(shortages, ({ cause }) => cause.many).values()].map(problemOf);
}

function problemOf(group: readonly Shortage[]): Problem {
  const sum = (of: 'missing' | 'concerned' | 'running' | 'wanted'): number =>
    group.reduce((total, shortage) => total + shortage[of], 0);
  const names = group.map(({ service }) => service.spec.Name).sort();
  const isOne = group.length === 1;
  const concerned = sum('concerned');
  const cause = group[0]?.cause[concerned === 1 ? 'one' : 'many'] ?? '';
  return {
    kind: 'service-short',
    name: isOne ? listed(names) : counted(group.length, 'service'),
    what: `${isOne ? 'has' : 'have'} ${sum('running')}/${sum('wanted')} replicas running`,
    since: Math.min(...group.map(({ since }) => since)),
    why: `${isOne ? '' : `${listed(names)}. `}${counted(concerned, 'task')} ${cause}.`,
    ids: group.map(({ service }) => service.id),
    missing: sum('missing'),
  };
}
