import { type Task, taskName } from '../../model/objects.ts';
import { endedItself, isWaiting } from '../../model/task-phase.ts';
import { currentIn } from '../replicas/exits.ts';
import { type Slot, type SlotKey, slotsOf } from '../replicas/slot.ts';
import { priorityOf } from '../../spec/labels/read.ts';
import { combined, isEmpty, type Needs, needsOf, noNeeds } from '../../spec/needs.ts';
import type { View } from '../../store/view.ts';
import { isTerminal, isWanted } from '../../common/task-state.ts';
import { counted } from '../../common/words.ts';
import { holdsPlace } from './claims.ts';
import type { Filter } from './filter.ts';
import { loadOf } from './load.ts';
import type { LoadedNode } from './node-set.ts';
import {
  highestBlockedPriority,
  mayUseFreed,
  reservationOf,
  rollbackExpectedUntil,
  capacityExpectedUntil,
} from './reservation.ts';
import { startedBefore } from './start-order.ts';

/**
 * Resources of a node that are kept for a replica that cannot move, while its task is replaced or a rollback may need them
 * (`reservation.ts`). They are "kept against" the tasks that may not take them.
 */
interface Vacancy {
  /** The replica's present task. */
  readonly task: Task;
  /** The highest priority that may not take them. */
  readonly against: number;
  readonly since: number;
  readonly needs: Needs;
  /** The replica's task that still or already uses a part of them. */
  readonly occupant: Task | undefined;
  /** IDs of the services that must run before it. */
  readonly awaited: ReadonlySet<string>;
  /** The node is too full for the replica's present task, but other tasks are expected to free the capacity soon. */
  readonly isOverdrawn?: true;
}

/**
 * The tasks that may keep a reservation, by its node. It follows the log, so that a pass need not search for them. A pass also sees the
 * decisions that are committed together with it, so the replica of such a task may have another one by then.
 */
export class Keepers {
  readonly #byNode = new Map<string, Map<string, Task>>();

  get isEmpty(): boolean {
    return this.#byNode.size === 0;
  }

  on(nodeId: string): ReadonlyMap<string, Task> | undefined {
    return this.#byNode.get(nodeId);
  }

  observe(before: Task | undefined, after: Task | undefined): void {
    const [from, to] = [before && reservedNodeOf(before), after && reservedNodeOf(after)];
    if (before && from) {
      const tasks = this.#byNode.get(from);
      tasks?.delete(before.id);
      if (tasks?.size === 0) this.#byNode.delete(from);
    }
    if (after && to) this.#byNode.getOrInsertComputed(to, () => new Map()).set(after.id, after);
  }
}

/** Returns the ID of the node on which the task's replica may keep a reservation, or undefined if there is none. */
function reservedNodeOf(task: Task): string | undefined {
  const { oldReservation: old, nodeId, desired, status, run, slot } = task;
  // '' means that the task is not assigned
  const assigned = nodeId || undefined;
  if (!isWanted(desired)) {
    // a replica whose restart policy has given up returns with a rollback
    const mayReturn = desired === 'shutdown' && old && endedItself(task);
    return mayReturn ? assigned : undefined;
  }
  if (isTerminal(status.state)) {
    // the scheduler may run between the end of a task and the plan that replaces it
    // Only replicated services count: a global service's tasks have slot 0, and a job's have a `run`.
    const awaitsReplacement = slot > 0 && run === undefined;
    return awaitsReplacement ? assigned : undefined;
  }
  if (old === undefined || nodeId === '') return old?.nodeId || undefined;
  // After an update has lowered the reservation, the difference is kept for a rollback.
  const needsLessNow = !isEmpty(excessOver(old.needs, loadOf(task).needs));
  return needsLessNow ? assigned : undefined;
}

/** Returns the part of `needs` that `used` does not cover. */
const excessOver = (needs: Needs, used: Needs): Needs =>
  combined(needs, used, (a, b) => Math.max(0, a - b));

const isSameReplica = (a: Task, b: Task): boolean =>
  a.serviceId === b.serviceId && a.slot === b.slot;

const unusedOf = ({ needs, occupant }: Vacancy): Needs =>
  excessOver(needs, occupant ? loadOf(occupant).needs : noNeeds);

/** Returns the vacancy with only that part of the old reservation which the replica's present task needs too. */
const reduced = (vacancy: Vacancy): Vacancy => ({
  ...vacancy,
  needs: combined(vacancy.needs, loadOf(vacancy.task).needs, Math.min),
});

/** Runs a calculation while the host's capacity lacks the unused parts of these vacancies. */
function whileReserved<T>(
  { capacity }: LoadedNode,
  reserved: readonly Vacancy[],
  calculate: () => T,
): T {
  const unused = reserved.map(unusedOf);
  for (const needs of unused) capacity.take(needs);
  const result = calculate();
  for (const needs of unused) capacity.release(needs);
  return result;
}

/** The reservations that one pass of the scheduler keeps. Those of a node are looked up when a task first considers it. */
export class Vacancies {
  /** Whether a reservation has kept a task from a node, so that the end of that reservation calls for another pass. */
  hasRefused = false;
  /** When the first reservation expires without any change of the state, ms. */
  endsAt = Number.POSITIVE_INFINITY;
  readonly #view: View;
  readonly #now: number;
  readonly #keepers: Keepers;
  readonly #byNode = new Map<string, readonly Vacancy[]>();
  readonly #slotsByService = new Map<string, ReadonlyMap<SlotKey, Slot>>();

  constructor(view: View, now: number, keepers: Keepers) {
    [this.#view, this.#now, this.#keepers] = [view, now, keepers];
  }

  /** Reports whether the task's replica keeps a reservation on this host. */
  has(id: string, host: LoadedNode): boolean {
    return this.#vacanciesOn(host).some(({ task }) => task.id === id);
  }

  /** Records that this pass has assigned the task. What it does not need of its reservation stays kept until the next pass. */
  fill(task: Task, nodeId: string): void {
    const all = this.#byNode.get(nodeId);
    const filled = (one: Vacancy): Vacancy =>
      isSameReplica(one.task, task) ? { ...one, occupant: task } : one;
    if (all !== undefined) this.#byNode.set(nodeId, all.map(filled));
  }

  /** Returns filters that refuse the nodes on which the task would take resources that are kept against it. */
  filtersFor(task: Task): readonly Filter[] {
    return this.#filters(task, (host) => this.#reservedAgainst(host, task));
  }

  /** Returns filters that refuse the nodes on which the task would take anything that is kept for another replica, even if it may. */
  sparingFiltersFor(task: Task): readonly Filter[] {
    return this.#filters(task, (host) => this.#ofOthers(host, task));
  }

  #filters(task: Task, reservedOn: (host: LoadedNode) => readonly Vacancy[]): readonly Filter[] {
    if (this.#keepers.isEmpty) return [];
    const needs = needsOf(task);
    if (isEmpty(needs)) return [];
    const accepts = (host: LoadedNode): boolean => {
      if (this.#vacanciesOn(host).length === 0) return true;
      const hasCapacity = whileReserved(host, reservedOn(host), () =>
        host.capacity.hasCapacityFor(needs),
      );
      this.hasRefused ||= !hasCapacity;
      return hasCapacity;
    };
    const explain = (count: number, first: LoadedNode): string => {
      const reserved = reservedOn(first).find((one) => !isEmpty(unusedOf(one)));
      return `resources kept for the replacement of ${taskName(reserved?.task ?? task)} on ${counted(count, 'node')}`;
    };
    return [{ dependsOnCapacity: true, accepts, explain }];
  }

  /**
   * Runs a calculation while the host's capacity lacks what is kept against the waiting task.
   * @param calculate receives the tasks whose resources stay kept after they have stopped
   */
  withReservationsHeld<T>(
    host: LoadedNode,
    waiting: Task,
    calculate: (occupants: readonly Task[]) => T,
  ): T {
    const reserved = this.#reservedAgainst(host, waiting);
    return whileReserved(host, reserved, () =>
      calculate(reserved.flatMap(({ occupant }) => occupant ?? [])),
    );
  }

  /**
   * Returns what is kept against the waiting task. A replica also yields what its new spec does not need to others that are being
   * replaced, and to the services after which it starts. Otherwise, those that exchange resources would wait for each other forever.
   */
  #reservedAgainst(host: LoadedNode, waiting: Task): readonly Vacancy[] {
    const priority = priorityOf(waiting.serviceLabels);
    const hasOwnVacancy = this.#vacanciesOn(host).some(({ task }) => isSameReplica(task, waiting));
    const others = this.#ofOthers(host, waiting);
    const isContested = others.some((one) => this.#awaitsGrowth(one));
    return others.flatMap((one) => {
      if (one.against < priority) return [];
      const yields =
        hasOwnVacancy ||
        one.awaited.has(waiting.serviceId) ||
        (!isContested && mayUseFreed(this.#view, waiting, one.task));
      if (!yields) return one;
      // A replica that yields keeps only what its present task needs, or nothing if the node is too full even for that.
      return one.isOverdrawn ? [] : reduced(one);
    });
  }

  /** Reports whether an update has stopped the replica, which needs more than it had. It cannot move, so it gets freed capacity first. */
  #awaitsGrowth({ task, needs }: Vacancy): boolean {
    const until = capacityExpectedUntil(task);
    if (!isWaiting(task) || until <= this.#now || isEmpty(excessOver(loadOf(task).needs, needs)))
      return false;
    this.endsAt = Math.min(this.endsAt, until);
    return true;
  }

  #ofOthers(host: LoadedNode, waiting: Task): readonly Vacancy[] {
    return this.#vacanciesOn(host).filter(({ task }) => !isSameReplica(task, waiting));
  }

  #vacanciesOn(host: LoadedNode): readonly Vacancy[] {
    const keepers = host.isReady ? this.#keepers.on(host.node.id) : undefined;
    return keepers
      ? this.#byNode.getOrInsertComputed(host.node.id, () => this.#honouredVacancies(host, keepers))
      : [];
  }

  /**
   * Returns the reservations that the node can honour. It may be too full for the present tasks of some replicas, for example after a
   * preemption. Keeping their reservations would block tasks and help nobody, so they are left out, unless capacity is expected. Among
   * equals, the replica that has run there last comes first.
   */
  #honouredVacancies(
    { node, capacity }: LoadedNode,
    keepers: ReadonlyMap<string, Task>,
  ): readonly Vacancy[] {
    const replicas = new Map(
      [...keepers.values()].map((one) => [`${one.serviceId}.${one.slot}`, one]),
    );
    const wanted = [...replicas.values()].flatMap((one) => this.#vacancyOf(one, node.id) ?? []);
    wanted.sort((a, b) => (a.against === b.against ? b.since - a.since : b.against - a.against));
    const granted: Vacancy[] = [];
    const taken: Needs[] = [];
    for (const one of wanted) {
      const needs = unusedOf(reduced(one));
      const until = capacityExpectedUntil(one.task);
      if (capacity.hasCapacityFor(needs)) {
        capacity.take(needs);
        taken.push(needs);
        granted.push(one);
      } else if (until > this.#now) {
        this.endsAt = Math.min(this.endsAt, until);
        granted.push({ ...one, isOverdrawn: true });
      }
    }
    for (const needs of taken) capacity.release(needs);
    return granted;
  }

  /** Returns what the replica of this task keeps on the node now, judged by its newest task, or undefined if it keeps nothing. */
  #vacancyOf(keeper: Task, nodeId: string): Vacancy | undefined {
    const view = this.#view;
    const service = view.service(keeper.serviceId);
    if (service === undefined) return undefined;
    try {
      const slots = this.#slotsByService.getOrInsertComputed(service.id, () =>
        slotsOf(service, view.tasksOfService(service.id)),
      );
      const slot = slots.get(keeper.slot);
      const task = slot && currentIn(slot);
      if (slot === undefined || task === undefined || reservedNodeOf(task) !== nodeId)
        return undefined;
      const isBetweenTasks = isWanted(task.desired) && !holdsPlace(task);
      const until = isBetweenTasks
        ? Number.POSITIVE_INFINITY
        : rollbackExpectedUntil(service, task);
      if (until <= this.#now) return undefined;
      this.endsAt = Math.min(this.endsAt, until);
      const old = reservationOf(service, task, this.#now);
      if (old === undefined || isEmpty(old.needs)) return undefined;
      const against = highestBlockedPriority(view, task, nodeId);
      if (against === undefined) return undefined;
      // the node's capacity follows the log too, and still counts a task whose end is being committed
      const occupant = slot.tasks
        .map((one) => this.#keepers.on(nodeId)?.get(one.id) ?? one)
        .findLast((one) => one.nodeId === nodeId && holdsPlace(one));
      const awaited = startedBefore(task, view);
      return { task, against, since: old.since, needs: old.needs, occupant, awaited };
    } catch {
      // an unreadable record must not affect the tasks of other services
      return undefined;
    }
  }
}
