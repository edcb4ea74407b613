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

// Preemption: chooses tasks of lower priority to stop, so that waiting tasks fit. A "host" is a node with its load. On each host, the
// choice is simulated on the host's capacity, which is restored afterwards:
//
// 1. Release the resources of the tasks that are leaving anyway.
// 2. Release those of the least important tasks, until the waiting task fits.
// 3. Spare each chosen task whose resources turn out not to be needed. The remaining ones are the "victims".

/** The tasks that must leave a host to free capacity for one more. */
interface Preemption {
  readonly host: LoadedNode;
  readonly tasks: readonly Task[];
  /** The highest priority among them; -infinity without any. */
  readonly priority: number;
  /** The free resources to reserve for the waiting task until the preempted tasks have stopped; absent if no task is being preempted. */
  readonly held?: Needs;
}

/**
 * Finds hosts where preempting tasks of lower priority lets waiting ones fit: at most one more task on each host, and first where the
 * least important tasks would leave. Tasks that are already leaving count, so a second call before they have stopped returns the
 * same hosts and no further tasks.
 * @param waiting one of the waiting tasks; the others have the same spec
 * @param count how many tasks wait
 */
export function findPreemptions(
  waiting: Task,
  count: number,
  filters: readonly Filter[],
  hosts: Iterable<LoadedNode>,
  { view, vacancies }: PassDraft,
): readonly Preemption[] {
  const needs = needsOf(waiting);
  const fixedFilters = filters.filter(({ dependsOnCapacity }) => dependsOnCapacity !== true);
  const priority = priorityOfTask(waiting);
  const mayPreempt = preemptionTest(waiting, view);
  const preemptions: Preemption[] = [];
  // A preemption cannot help a task that reserves neither resources nor ports.
  if (fixedFilters.length === filters.length) return [];
  for (const host of hosts) {
    const lowerPriorityUsage = host.usageBelow(priority);
    if (lowerPriorityUsage === undefined || !host.capacity.couldFit(needs, lowerPriorityUsage))
      continue;
    if (!fixedFilters.every((filter) => filter.accepts(host))) continue;
    const preemption = vacancies.withReservationsHeld(host, waiting, (occupants) => {
      // `vacancies` are resources reserved for replicas that cannot move (`reservation.ts`). An "occupant" is such a replica's task that
      // uses them now. Stopping an occupant would free nothing, because its resources stay reserved for its replacement.
      const tasks = [...view.tasksOfNode(host.node.id)].filter((one) => !occupants.includes(one));
      return preemptionOn(host, needs, mayPreempt, tasks);
    });
    if (preemption !== undefined) preemptions.push(preemption);
    if (preemptions.length === limits.preemptionCandidatesMax) break;
  }
  preemptions.sort((a, b) => a.priority - b.priority || a.tasks.length - b.tasks.length);
  return preemptions.slice(0, count);
}

/**
 * Returns a test for the tasks that the waiting task may preempt: tasks of lower priority that would be restarted. Exempt are the services
 * that must run before the waiting task starts, and the members of replicated databases.
 */
export function preemptionTest(waiting: Task, view: View): (task: Task) => boolean {
  const priority = priorityOfTask(waiting);
  const requiredServiceIds = neededBy(waiting, view);
  return (task) =>
    priorityOfTask(task) < priority &&
    isRestartable(task) &&
    !requiredServiceIds.has(task.serviceId) &&
    quorumOfTask(view, task) === undefined;
}

/** Reports whether the task is about to free its resources. */
export const isLeaving = ({ desired, displaced }: Task): boolean =>
  !isWanted(desired) || displaced === true;

/** Returns the tasks to preempt on one host, or undefined if its capacity does not suffice even without all tasks of lower priority. */
function preemptionOn(
  host: LoadedNode,
  needs: Needs,
  mayPreempt: (task: Task) => boolean,
  tasks: readonly Task[],
): Preemption | undefined {
  const { capacity } = host;
  const take = (task: Task): void => capacity.take(loadOf(task).needs);
  const release = (task: Task): void => capacity.release(loadOf(task).needs);
  const fits = (): boolean => capacity.hasCapacityFor(needs);
  const leaving: Task[] = [];
  const preemptible: Task[] = [];
  for (const task of tasks) {
    if (!holdsPlace(task)) continue;
    if (isLeaving(task)) leaving.push(task);
    else if (mayPreempt(task)) preemptible.push(task);
  }
  leaving.forEach(release);
  const chosen: Task[] = [];
  for (const task of preemptible.sort(leastFirst)) {
    if (fits()) break;
    release(task);
    chosen.push(task);
  }
  const isEnough = fits();
  // Spare the tasks whose resources turn out not to be needed. The first ones chosen may have been too small to matter.
  const victims: Task[] = [];
  for (const task of chosen.toReversed()) {
    take(task);
    const canBeSpared = isEnough && fits();
    if (canBeSpared) continue;
    release(task);
    victims.push(task);
  }
  // This was only a simulation, so the capacity is restored.
  [...leaving, ...victims].forEach(take);
  if (!isEnough) return undefined;
  // These tasks make way for a preemption: the new victims, and those of an earlier pass that are still stopping.
  const freeing = [...victims, ...leaving.filter(({ displaced }) => displaced === true)];
  return {
    host,
    tasks: victims,
    priority: Math.max(...victims.map(priorityOfTask)),
    ...(freeing.length > 0 && { held: needsNotFreedBy(needs, freeing) }),
  };
}

/** Returns the part of a task's needs that these tasks do not free. */
function needsNotFreedBy(needs: Needs, tasks: readonly Task[]): Needs {
  const sum = (resource: 'nanoCpus' | 'memoryBytes'): number =>
    tasks.reduce((total, task) => total + loadOf(task).needs[resource], 0);
  return {
    ...noNeeds,
    nanoCpus: Math.max(0, needs.nanoCpus - sum('nanoCpus')),
    memoryBytes: Math.max(0, needs.memoryBytes - sum('memoryBytes')),
  };
}

/** Reports whether a preempted task would be replaced. A task with the restart condition `none` would be gone for good. */
const isRestartable = ({ spec }: Task): boolean => spec.RestartPolicy?.Condition !== 'none';

const priorityOfTask = ({ serviceLabels }: Task): number => priorityOf(serviceLabels);
/** Sorts tasks by lowest priority, and within one priority the newest first, because it has done the least work. */
const leastFirst = (a: Task, b: Task): number =>
  priorityOfTask(a) - priorityOfTask(b) || b.meta.createdAt - a.meta.createdAt;
