import { limits } from '../../common/limits.ts';
import type { Task } from '../../model/objects.ts';
import { quorumOfTask } from '../replicas/quorum.ts';
import { priorityOf } from '../../spec/labels/read.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { holdsPlace } from './claims.ts';
import type { Filter } from './filter.ts';
import { loadOf } from './load.ts';
import { type Needs, needsOf, noNeeds } from '../../spec/needs.ts';
import type { LoadedNode } from './node-set.ts';
import type { PassDraft } from './pass.ts';
import { neededBy } from './start-order.ts';

// Preemption: chooses tasks of lower priority to stop, so that waiting tasks fit.

/** The tasks that must leave a host to free capacity for one more. */
interface Offer {
  readonly host: LoadedNode;
  readonly tasks: readonly Task[];
  /** The highest priority among them; -infinity without any. */
  readonly priority: number;
  /** Resources to reserve until the tasks have left; absent if none must leave. */
  readonly held?: Needs;
}

/**
 * Finds hosts where preempting tasks of lower priority lets waiting ones fit: at most one more task on each host, and first where the
 * least important tasks would leave. Tasks that are already leaving count, so a second call before they have stopped returns the
 * same hosts and no further tasks.
 * @param waiting one of the waiting tasks; the others have the same spec
 * @param count how many tasks wait
 */
export function makeRoom(
  waiting: Task,
  count: number,
  filters: readonly Filter[],
  hosts: Iterable<LoadedNode>,
  { view, vacancies }: PassDraft,
): readonly Offer[] {
  const needs = needsOf(waiting);
  const others = filters.filter(({ isAboutRoom }) => isAboutRoom !== true);
  const priority = rankOf(waiting);
  const mayGo = preemptionTest(waiting, view);
  const offers: Offer[] = [];
  if (others.length === filters.length) return [];
  for (const host of hosts) {
    const below = host.below(priority);
    if (below === undefined || !host.capacity.couldFit(needs, below)) continue;
    if (!others.every((filter) => filter.accepts(host))) continue;
    const offer = vacancies.without(host, waiting, (occupants) => {
      const tasks = [...view.tasksOfNode(host.node.id)].filter((one) => !occupants.includes(one));
      return offerOf(host, needs, mayGo, tasks);
    });
    if (offer !== undefined) offers.push(offer);
    if (offers.length === limits.roomOffersMax) break;
  }
  offers.sort((a, b) => a.priority - b.priority || a.tasks.length - b.tasks.length);
  return offers.slice(0, count);
}

/** Returns a test for the tasks that the waiting one may preempt. */
export function preemptionTest(waiting: Task, view: View): (task: Task) => boolean {
  const priority = rankOf(waiting);
  const needed = neededBy(waiting, view);
  return (task) =>
    rankOf(task) < priority &&
    comesBack(task) &&
    !needed.has(task.serviceId) &&
    quorumOfTask(view, task) === undefined;
}

/** Reports whether the task is about to free its resources. */
export const isLeaving = ({ desired, displaced }: Task): boolean =>
  !isWanted(desired) || displaced === true;

/** Returns the tasks to preempt on one host, or undefined if its capacity does not suffice even without all tasks of lower priority. */
function offerOf(
  host: LoadedNode,
  needs: Needs,
  mayGo: (task: Task) => boolean,
  tasks: readonly Task[],
): Offer | undefined {
  const { capacity } = host;
  const take = (task: Task): void => capacity.take(loadOf(task).needs);
  const give = (task: Task): void => capacity.give(loadOf(task).needs);
  const fits = (): boolean => capacity.hasRoomFor(needs);
  const leaving: Task[] = [];
  const lesser: Task[] = [];
  for (const task of tasks) {
    if (!holdsPlace(task)) continue;
    if (isLeaving(task)) leaving.push(task);
    else if (mayGo(task)) lesser.push(task);
  }
  leaving.forEach(give);
  const going: Task[] = [];
  for (const task of lesser.sort(leastFirst)) {
    if (fits()) break;
    give(task);
    going.push(task);
  }
  const isEnough = fits();
  // Spare the tasks whose resources turn out not to be needed. The first ones chosen may have been too small to matter.
  const needed = going.toReversed().filter((task) => {
    take(task);
    if (isEnough && fits()) return false;
    give(task);
    return true;
  });
  // restore the capacity: this was only a calculation
  [...leaving, ...needed].forEach(take);
  if (!isEnough) return undefined;
  const making = [...needed, ...leaving.filter(({ displaced }) => displaced === true)];
  return {
    host,
    tasks: needed,
    priority: Math.max(...needed.map(rankOf)),
    ...(making.length > 0 && { held: beyond(needs, making) }),
  };
}

/** Returns the part of a task's needs that these tasks do not free. */
function beyond(needs: Needs, tasks: readonly Task[]): Needs {
  const sum = (of: 'nanoCpus' | 'memoryBytes'): number =>
    tasks.reduce((total, task) => total + loadOf(task).needs[of], 0);
  return {
    ...noNeeds,
    nanoCpus: Math.max(0, needs.nanoCpus - sum('nanoCpus')),
    memoryBytes: Math.max(0, needs.memoryBytes - sum('memoryBytes')),
  };
}

/** Reports whether a preempted task would be replaced. One that is never restarted would be lost. */
const comesBack = ({ spec }: Task): boolean => spec.RestartPolicy?.Condition !== 'none';

const rankOf = ({ serviceLabels }: Task): number => priorityOf(serviceLabels);
/** Sorts tasks by lowest priority, and within one priority the newest first, because it has done the least work. */
const leastFirst = (a: Task, b: Task): number =>
  rankOf(a) - rankOf(b) || b.meta.createdAt - a.meta.createdAt;
