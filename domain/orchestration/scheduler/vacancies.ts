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

/*
 * Stops the scheduler from giving away the resources of a replica that cannot move to another node, such as a replica with a local volume.
 * The resources stay reserved while the replica's task is replaced, and while a rollback may need them (rules in `reservation.ts`).
 *
 * - "Needs" are amounts of resources, such as CPU and memory.
 * - A "reservation" is what a replica had on its node, and would need to return there. Its next task stores that as `oldReservation`.
 * - A "keeper" is a task whose replica may have a reservation. Keepers are only candidates, indexed by node.
 * - A "vacancy" is a reservation that one pass of the scheduler has found to be in force. Vacancies are computed from the keepers.
 * - The "occupant" is the replica's task that holds resources on the node now. The node's free capacity already excludes those resources,
 *   so only the remainder of the vacancy, its "unused" part, has to be subtracted.
 * - A vacancy is "kept against" the waiting tasks that may not take its resources.
 *
 * Example: an update replaces a database task that reserves 4 GiB by one that reserves 3 GiB. The vacancy is 4 GiB. While the old task
 * stops, it is the occupant and nothing is unused. Between the two tasks, all 4 GiB are unused. Once the new task is assigned, it is the
 * occupant, and 1 GiB stays unused until a rollback is no longer expected.
 *
 * `Keepers` lives as long as the scheduler. `Vacancies` is created for each pass, and provides the filters that enforce the reservations.
 */

/** One replica's reservation on one node, as a pass of the scheduler enforces it. */
interface Vacancy {
  /** The replica's present task. */
  readonly task: Task;
  /** Waiting tasks with this priority or a lower priority may not take the resources. */
  readonly blockedPriority: number;
  /** When the replica last ran on the node, ms. */
  readonly since: number;
  readonly needs: Needs;
  /** The replica's old or new task, if that task currently uses a part of the reserved resources. */
  readonly occupant: Task | undefined;
  /** IDs of the services that must run before the replica can start (`natswarm.start-after`). */
  readonly awaited: ReadonlySet<string>;
  /** The node is too full for the replica's present task, but other tasks are expected to free the capacity soon. */
  readonly isOverdrawn?: true;
}

/**
 * An index of the keepers by node ID, so that a scheduler pass need not search all tasks. The index follows the committed state log.
 * A pass also sees decisions that are not committed yet, so a keeper's replica may already have a newer task when the pass reads the index.
 */
export class Keepers {
  readonly #byNode = new Map<string, Map<string, Task>>();

  get isEmpty(): boolean {
    return this.#byNode.size === 0;
  }

  on(nodeId: string): ReadonlyMap<string, Task> | undefined {
    return this.#byNode.get(nodeId);
  }

  /** Updates the index for one created, changed or deleted task. */
  observe(before: Task | undefined, after: Task | undefined): void {
    const oldNodeId = before && reservedNodeOf(before);
    const newNodeId = after && reservedNodeOf(after);
    if (before && oldNodeId) {
      const tasks = this.#byNode.get(oldNodeId);
      tasks?.delete(before.id);
      if (tasks?.size === 0) this.#byNode.delete(oldNodeId);
    }
    if (after && newNodeId)
      this.#byNode.getOrInsertComputed(newNodeId, () => new Map()).set(after.id, after);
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
  // An unassigned replacement keeps the reservation on its predecessor's node. A task without `oldReservation` keeps nothing.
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
const reducedToPresentTask = (vacancy: Vacancy): Vacancy => ({
  ...vacancy,
  needs: combined(vacancy.needs, loadOf(vacancy.task).needs, Math.min),
});

const mostImportantFirst = (a: Vacancy, b: Vacancy): number =>
  a.blockedPriority === b.blockedPriority
    ? b.since - a.since
    : b.blockedPriority - a.blockedPriority;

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

/**
 * The vacancies of one scheduler pass. A node's vacancies are computed and cached when a task first considers that node.
 * The query methods and the filters also update `hasRefused` and `endsAt`, which tell the scheduler when another pass is needed.
 */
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
    this.#view = view;
    this.#now = now;
    this.#keepers = keepers;
  }

  /** Reports whether the task with this ID is the present task of a replica that has a vacancy on this host. */
  has(id: string, host: LoadedNode): boolean {
    return this.#vacanciesOn(host).some(({ task }) => task.id === id);
  }

  /** Makes a task that this pass has assigned the occupant of its replica's vacancy. The unused part stays reserved until the next pass. */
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

  /** A stricter `filtersFor`: protects the vacancies of all other replicas, including vacancies that this task is allowed to take. */
  sparingFiltersFor(task: Task): readonly Filter[] {
    return this.#filters(task, (host) => this.#vacanciesOfOtherReplicas(host, task));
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
   * Returns the other replicas' vacancies that the waiting task must leave free. A vacancy does not bind a task whose priority is above
   * `blockedPriority`. A replica "yields" the part of its vacancy that its new spec does not need in any of these cases:
   * - The waiting task has a vacancy on this node too. Otherwise two replicas that exchange resources would wait for each other forever.
   * - The replica starts after the waiting task's service, so these two would also wait for each other forever.
   * - The waiting task is part of an update, or is newer than the update that freed the resources (`mayUseFreed`). This case does not apply
   *   while another replica on the node waits for more resources than it had before (`isContested`).
   */
  #reservedAgainst(host: LoadedNode, waiting: Task): readonly Vacancy[] {
    const priority = priorityOf(waiting.serviceLabels);
    const hasOwnVacancy = this.#vacanciesOn(host).some(({ task }) => isSameReplica(task, waiting));
    const others = this.#vacanciesOfOtherReplicas(host, waiting);
    const growing = others.find((one) => this.#awaitsGrowth(one));
    if (growing) this.#expireAt(capacityExpectedUntil(growing.task));
    const isContested = growing !== undefined;
    return others.flatMap((one) => {
      if (one.blockedPriority < priority) return [];
      const yields =
        hasOwnVacancy ||
        one.awaited.has(waiting.serviceId) ||
        (!isContested && mayUseFreed(this.#view, waiting, one.task));
      if (!yields) return one;
      // A replica that yields keeps only what its present task needs, or nothing if the node is too full even for that.
      return one.isOverdrawn ? [] : reducedToPresentTask(one);
    });
  }

  /**
   * Reports whether an update has stopped the replica, and the new task waits for more resources than the replica had. Such a replica
   * cannot move, so it gets freed capacity first, for a limited time.
   */
  #awaitsGrowth({ task, needs }: Vacancy): boolean {
    if (!isWaiting(task) || capacityExpectedUntil(task) <= this.#now) return false;
    return !isEmpty(excessOver(loadOf(task).needs, needs));
  }

  /** Notes that a reservation expires at this time, so that the scheduler runs another pass then. */
  #expireAt(time: number): void {
    this.endsAt = Math.min(this.endsAt, time);
  }

  #vacanciesOfOtherReplicas(host: LoadedNode, waiting: Task): readonly Vacancy[] {
    return this.#vacanciesOn(host).filter(({ task }) => !isSameReplica(task, waiting));
  }

  #vacanciesOn(host: LoadedNode): readonly Vacancy[] {
    const keepers = host.isReady ? this.#keepers.on(host.node.id) : undefined;
    return keepers
      ? this.#byNode.getOrInsertComputed(host.node.id, () => this.#honouredVacancies(host, keepers))
      : [];
  }

  /**
   * Returns the vacancies that the node can honour. The node may be too full for the present tasks of some replicas, for example after a
   * preemption. Their vacancies would block other tasks and help nobody, so they are left out, unless capacity is expected soon.
   * Higher priorities are served first, and among equal priorities the replica that has run on the node most recently.
   */
  #honouredVacancies(
    { node, capacity }: LoadedNode,
    keepers: ReadonlyMap<string, Task>,
  ): readonly Vacancy[] {
    const keeperByReplica = new Map(
      [...keepers.values()].map((one) => [`${one.serviceId}.${one.slot}`, one]),
    );
    const wanted = [...keeperByReplica.values()]
      .flatMap((keeper) => this.#vacancyOf(keeper, node.id) ?? [])
      .sort(mostImportantFirst);
    // Each granted vacancy takes its capacity, so that the next one is checked against the remainder. All of it is released at the end.
    const granted: Vacancy[] = [];
    const taken: Needs[] = [];
    for (const one of wanted) {
      const needs = unusedOf(reducedToPresentTask(one));
      const until = capacityExpectedUntil(one.task);
      if (capacity.hasCapacityFor(needs)) {
        capacity.take(needs);
        taken.push(needs);
        granted.push(one);
      } else if (until > this.#now) {
        this.#expireAt(until);
        granted.push({ ...one, isOverdrawn: true });
      }
    }
    for (const needs of taken) capacity.release(needs);
    return granted;
  }

  /**
   * Returns the vacancy of the keeper's replica on this node, judged by the replica's newest task. May lower `endsAt`.
   * Returns undefined in these cases:
   * - the service or the replica is gone, or the newest task keeps no reservation on this node;
   * - the replica is not between two tasks, and a rollback is no longer expected;
   * - the reservation is empty;
   * - nothing ties the replica to this node, or its constraints exclude the node.
   */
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
      this.#expireAt(until);
      const reservation = reservationOf(service, task, this.#now);
      if (reservation === undefined || isEmpty(reservation.needs)) return undefined;
      const blockedPriority = highestBlockedPriority(view, task, nodeId);
      if (blockedPriority === undefined) return undefined;
      const { since, needs } = reservation;
      const occupant = this.#occupantOf(slot, nodeId);
      return { task, blockedPriority, since, needs, occupant, awaited: startedBefore(task, view) };
    } catch {
      // An unreadable record must not affect the tasks of other services.
      return undefined;
    }
  }

  /**
   * Returns the replica's task that holds resources on the node. The keepers have the committed version of a task, which is preferred to
   * the view's: the node's capacity also follows the committed log, and still counts a task whose end is being committed.
   */
  #occupantOf(slot: Slot, nodeId: string): Task | undefined {
    return slot.tasks
      .map((task) => this.#keepers.on(nodeId)?.get(task.id) ?? task)
      .findLast((task) => task.nodeId === nodeId && holdsPlace(task));
  }
}
