import { errorText } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { Node, Task, TaskStatus } from '../../model/objects.ts';
import { isWaiting } from '../../model/task-phase.ts';
import type { Applied, Change } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';
import { isFailure, isTerminal, isWanted } from '../../common/task-state.ts';
import { type Affinity, affinityOf, anyHasAffinity } from './affinity.ts';
import { isWait } from '../volume-placement/homes.ts';
import { holdsPlace } from './claims.ts';
import { findPreemptions } from './displace.ts';
import { explainNone, explainRefusal } from './explain.ts';
import { attemptedAt, FailedStarts } from './failed-starts.ts';
import { type Filter, filtersOf } from './filter.ts';
import { loadedNodeOf, loadOf } from './load.ts';
import { type Needs, needsOf } from '../../spec/needs.ts';
import { type Load, type LoadedNode, NodeSet } from './node-set.ts';
import {
  claimResources,
  explainWait,
  filtersIn,
  newPass,
  type PassDraft,
  remainingChangesIn,
} from './pass.ts';
import { pickSparing, preparedNodes, rankingFor } from './rank.ts';
import { type RealUse, unknownUse } from './real-use.ts';
import { awaitedBy } from './start-order.ts';
import { Keepers } from './vacancies.ts';
import { VacatedCapacity } from './vacated.ts';
import { groupKey, type WaitingGroup, waitingIds, WaitingTasks } from './waiting.ts';
import { switchesEncryption } from '../network/encryption.ts';

export interface SchedulerPass {
  readonly changes: readonly Change[];
  /** The pass ended at `changesMax`, and another one is due. */
  readonly more: boolean;
  /** When a task stops waiting for its preferred node, or stops avoiding a node, ms. */
  readonly wakeAt?: number;
}

/** An unreadable object that the scheduler ignores. */
export interface Failure {
  readonly kind: 'node' | 'task' | 'service';
  readonly id: string;
  readonly reason: string;
}

/** Tasks of one group that a pass assigned; `ids` and `hosts` have the same order. */
interface Proposal {
  readonly group: WaitingGroup;
  readonly load: Load;
  readonly ids: readonly string[];
  readonly hosts: readonly LoadedNode[];
}

/**
 * Assigns tasks to nodes (swarm-compat §4.5). An index of nodes and waiting tasks follows the log, so a pass costs
 * O(waiting tasks). A "group" is the waiting tasks of one version of a service, and a "host" is a node with its load.
 * A pass's assignments are tentative "proposals". They are undone at the next transaction or pass, and count again once they are committed.
 *
 * The leader calls `observe` for each committed transaction, and `pass` to get the next changes. A pass visits the groups by descending
 * priority. For each group, it filters the hosts (`filter.ts`), ranks them (`rank.ts`), and preempts other tasks if no host has capacity
 * (`displace.ts`). A group that does not fit is "stuck", and is skipped until capacity may have become free.
 *
 * Free capacity is kept from waiting tasks in three cases:
 * - A task has ended, and its replacement does not wait for a node yet (`vacated.ts`).
 * - A replica that cannot move to another node is being replaced, and has a reservation on its node (`vacancies.ts`).
 * - A task waits for the tasks that it has preempted to stop.
 */
export class Scheduler {
  readonly #nodes = new NodeSet();
  readonly #waiting = new WaitingTasks();
  /** The tasks of replicas that keep their resources on a node while they are replaced (`reservation.ts`). */
  readonly #keepers = new Keepers();
  readonly #failedStarts: FailedStarts;
  #proposals: Proposal[] = [];
  /** What the last pass has subtracted from the hosts' capacity, for preemptions and for `#vacated`. The next pass releases it first. */
  readonly #withheld: { readonly host: LoadedNode; readonly needs: Needs }[] = [];
  readonly #vacated = new VacatedCapacity();
  /** A counter that grows whenever a waiting task might fit that did not fit before. Stuck groups are retried only then. */
  #capacityVersion = 0;
  readonly #failures: Failure[] = [];
  #isAwaiting = false;
  #isKeeping = false;
  /** The log index of the state from which the waiting tasks are known. */
  #index: number;
  readonly #realUse: RealUse;

  /** Builds the scheduler's index from `view`, the state to which the observed transactions are applied. */
  constructor(view: View, realUse: RealUse = unknownUse) {
    this.#realUse = realUse;
    this.#index = view.index;
    this.#failedStarts = new FailedStarts(view, this.#nodes);
    for (const node of view.list('node')) this.#putNode(node);
    // The starts of job tasks, which have a `run`, are replayed in their order, to rebuild which nodes jobs avoid.
    const jobTasks: Task[] = [];
    for (const task of view.list('task')) {
      this.#observeTask(task.id, undefined, task);
      if (task.run !== undefined) jobTasks.push(task);
    }
    for (const task of jobTasks.sort((a, b) => attemptedAt(a) - attemptedAt(b)))
      this.#observeAttempt(undefined, task);
  }

  /** Applies one transaction of the log. */
  observe(applied: readonly Applied[]): void {
    this.#undoProposals();
    // A transaction with deletions only does not show its index. NaN equals no index, so the next pass checks each waiting task.
    this.#index =
      applied.find(({ after }) => after !== undefined)?.after?.meta.version ?? Number.NaN;
    // New tasks are handled first, because a transaction may list the change of a task before the creation of its replacement.
    for (const { kind, before, after } of applied)
      if (kind === 'task' && before === undefined && after !== undefined)
        this.#vacated.passToReplacement(after);
    for (const change of applied) this.#observeChange(change);
  }

  #observeChange(change: Applied): void {
    if (change.kind === 'task') {
      this.#observeTask(change.id, change.before, change.after);
      if (change.after?.run !== undefined) this.#observeAttempt(change.before, change.after);
    } else if (change.kind === 'volume' || switchesEncryption(change)) {
      this.#capacityVersion += 1;
    } else if (change.kind === 'node') {
      this.#capacityVersion += 1;
      if (change.after === undefined) this.#nodes.delete(change.id);
      else this.#putNode(change.after);
    }
  }

  /** Plans all waiting tasks of `view`, with at most `changesMax` changes. */
  pass(
    view: View,
    ctx: Pick<Context, 'now'>,
    changesMax: number = limits.transactionChangesMax,
  ): SchedulerPass {
    const hadProposals = this.#undoProposals();
    if (hadProposals || this.#isKeeping) this.#capacityVersion += 1;
    this.#releaseWithheld();
    this.#isAwaiting = false;
    const draft = newPass(view, ctx.now, changesMax, this.#keepers);
    this.#scheduleGroups(draft);
    const { homes, changes, vacancies } = draft;
    this.#isKeeping = vacancies.hasRefused;
    const wakeAt = this.#isKeeping ? Math.min(draft.wakeAt, vacancies.endsAt) : draft.wakeAt;
    // A volume's home, the node with its data, is recorded before its first task, in case only a part of the changes is written.
    changes.unshift(...homes.changes());
    return {
      changes,
      more: remainingChangesIn(draft) <= 0,
      ...(Number.isFinite(wakeAt) && { wakeAt }),
    };
  }

  /** Whether tasks waited for other services, for volumes or for the end of an avoidance in the last pass. */
  get isAwaiting(): boolean {
    return this.#isAwaiting;
  }

  /** Whether the last pass has kept a task from the reservation of a replica that is being replaced. */
  get isKeeping(): boolean {
    return this.#isKeeping;
  }

  /** Returns the unreadable objects that were found since the last call, and clears the list. */
  takeFailures(): readonly Failure[] {
    return this.#failures.splice(0);
  }

  /**
   * Schedules the groups by descending priority. The capacity of an ended task is withheld just before the first group whose priority is
   * lower than that task's.
   */
  #scheduleGroups(draft: PassDraft): void {
    const toWithhold = this.#vacated.toWithhold(draft.vacancies);
    let highest = toWithhold.pop();
    for (const group of this.#waiting.groups()) {
      if (remainingChangesIn(draft) <= 0) break;
      while (highest !== undefined && highest.load.priority > group.priority) {
        this.#withhold(highest.host, highest.load.needs);
        highest = toWithhold.pop();
      }
      this.#scheduleGroup(group, draft);
    }
  }

  /**
   * Tries to schedule one group of waiting tasks. An exception is recorded for this group, and does not affect the other groups.
   * - Tasks that must start after other services wait.
   * - Tasks with volumes, owners or reservations are placed one by one (`#assignEach`).
   * - Other tasks without a node are placed together (`#assign`).
   * - Tasks of global services, which already have a node, are only checked against that node (`#confirm`).
   */
  #scheduleGroup(group: WaitingGroup, draft: PassDraft): void {
    const previousError = group.stuck?.err;
    try {
      const ids = waitingIds(draft.view, group, draft.view.index === this.#index);
      if (group.ids.length === 0) this.#waiting.drop(group);
      const first = ids[0] === undefined ? undefined : draft.view.task(ids[0]);
      if (first === undefined) return;
      // The tasks may have to wait for the services in their `natswarm.start-after` label.
      const awaited = awaitedBy(first, draft.view);
      if (awaited !== undefined) {
        this.#isAwaiting = true;
        for (const id of ids) explainWait(id, awaited, draft);
      } else if (anyHasAffinity(draft.view, first, ids) || this.#anyHasReservation(draft.view, ids))
        this.#assignEach(group, first, ids, draft);
      else if (first.nodeId === '') this.#assign(group, first, ids, draft);
      else this.#confirm(group, first, ids, draft);
    } catch (error) {
      const err = `the scheduler cannot read this task: ${errorText(error)}`;
      if (previousError !== err) this.#recordFailure('service', group.serviceId, errorText(error));
      group.stuck = { err, capacityVersion: this.#capacityVersion };
      for (const id of group.ids) explainWait(id, err, draft);
    }
  }

  /** Reports whether any of these tasks has a reservation that the others may not take. */
  #anyHasReservation(view: View, ids: readonly string[]): boolean {
    return !this.#keepers.isEmpty && ids.some((id) => view.task(id)?.oldReservation);
  }

  #putNode(node: Node): void {
    const recordError = this.#nodes.put(node);
    if (recordError !== undefined)
      this.#recordFailure('node', node.id, `unreadable record: ${recordError}`);
  }

  /** Applies a change of a task to the scheduler's index. A task that cannot be read is recorded as a failure, and ignored. */
  #observeTask(id: string, before: Task | undefined, after: Task | undefined): void {
    try {
      this.#keepers.observe(before, after);
      this.#updateLoad(before, after);
    } catch (error) {
      this.#recordFailure('task', id, errorText(error));
    }
  }

  /** Notes whether a job's task could start. */
  #observeAttempt(before: Task | undefined, after: Task): void {
    try {
      if (this.#failedStarts.observe(before, after)) this.#capacityVersion += 1;
    } catch (error) {
      this.#recordFailure('task', after.id, errorText(error));
    }
  }

  #recordFailure(kind: Failure['kind'], id: string, reason: string): void {
    if (this.#failures.length < limits.schedulingFailuresRetained)
      this.#failures.push({ kind, id, reason });
  }

  /** Undoes the last pass's tentative assignments, which the committed ones replace. Returns whether there were any. */
  #undoProposals(): boolean {
    const proposals = this.#proposals;
    this.#proposals = [];
    for (const { group, load, ids, hosts } of proposals) {
      for (const host of hosts) this.#nodes.remove(host, load);
      this.#waiting.restore(group, ids);
    }
    return proposals.length > 0;
  }

  /** Frees the capacity that the last pass has withheld. Each pass withholds again what is needed. */
  #releaseWithheld(): void {
    if (this.#withheld.length > 0) this.#capacityVersion += 1;
    for (const { host, needs } of this.#withheld.splice(0)) host.capacity.release(needs);
  }

  /** Places a group of interchangeable tasks, and records in each remaining task why it waits. */
  #assign(group: WaitingGroup, first: Task, ids: readonly string[], draft: PassDraft): void {
    // A stuck group is tried again only if capacity may have become free, or if its reason has expired.
    const isWorthTrying =
      group.stuck?.capacityVersion !== this.#capacityVersion ||
      draft.now >= (group.stuck.until ?? Infinity);
    const placedCount = isWorthTrying ? this.#tryToPlace(group, first, ids, draft) : 0;
    if (group.stuck === undefined) return;
    if (group.stuck.until !== undefined) {
      // The tasks avoid nodes on which jobs have failed to start. A successful start may end that before `until`.
      this.#isAwaiting = true;
      draft.wakeAt = Math.min(draft.wakeAt, group.stuck.until);
    }
    for (const id of ids.slice(placedCount)) explainWait(id, group.stuck.err, draft);
  }

  /** Places as many tasks as fit, and returns their number. If some do not fit, it marks the group as stuck and tries a preemption. */
  #tryToPlace(group: WaitingGroup, first: Task, ids: readonly string[], draft: PassDraft): number {
    delete group.stuck;
    const taskFilters = filtersIn(draft, first);
    const { nodeIds: avoided, exclusion } =
      this.#failedStarts.avoidanceFor(first, taskFilters, draft.now) ?? {};
    const filters = exclusion ? [...taskFilters, exclusion.filter] : taskFilters;
    const tried = ids.slice(0, remainingChangesIn(draft));
    const placedCount = this.#place(group, first, tried, filters, draft, avoided);
    if (placedCount < tried.length) {
      const err = explainNone(filters, this.#nodes.hosts());
      group.stuck = { err, capacityVersion: this.#capacityVersion, until: exclusion?.until };
      this.#preempt(first, tried.length - placedCount, filters, this.#nodes.hosts(), draft);
    }
    return placedCount;
  }

  /** Places a group's tasks one by one, because their volumes, owners or reservations differ. */
  #assignEach(group: WaitingGroup, first: Task, ids: readonly string[], draft: PassDraft): void {
    const { view, homes, now } = draft;
    const common = filtersOf(first, view, draft.volumes);
    for (const task of ids.flatMap((id) => view.task(id) ?? [])) {
      if (remainingChangesIn(draft) <= 0) return;
      const filters = [...common, ...draft.vacancies.filtersFor(task)];
      const affinity = affinityOf(view, homes, task, filters, now);
      if (isWait(affinity)) {
        this.#isAwaiting = true;
        draft.wakeAt = Math.min(draft.wakeAt, affinity.until ?? draft.wakeAt);
        // An empty error marks a short, routine wait that users need not see.
        if (affinity.err !== '') explainWait(task.id, affinity.err, draft);
        continue;
      }
      const { attempts, explain, take } = affinity;
      const tryToPlace = (attempt: readonly Filter[]): boolean => {
        const avoided = this.#failedStarts.avoidanceFor(task, attempt, now)?.nodeIds;
        return this.#place(group, task, [task.id], attempt, draft, avoided, take) > 0;
      };
      // The attempts go from all preferences to none, and the first success ends them.
      if (attempts.some(tryToPlace)) continue;
      const required = attempts.at(-1) ?? filters;
      const err = explain(this.#nodes) ?? explainNone(required, this.#nodes.hosts());
      explainWait(task.id, err, draft);
      this.#preempt(task, 1, required, this.#nodes.hosts(), draft);
    }
  }

  /** Assigns the tasks to the best hosts that pass the filters. Returns how many of them got a node. */
  #place(
    group: WaitingGroup,
    first: Task,
    ids: readonly string[],
    filters: readonly Filter[],
    draft: PassDraft,
    avoided: ReadonlySet<string> | undefined,
    take?: Affinity['take'],
  ): number {
    const { serviceId, spec } = first;
    const load = { serviceId, needs: needsOf(first), active: true, priority: group.priority };
    const ranking = {
      ...rankingFor(draft.view, first, filters, draft.now, this.#realUse),
      prepared: preparedNodes(draft.view, first),
      avoided,
    };
    const sparing = draft.vacancies.sparingFiltersFor(first);
    const picker = pickSparing(this.#nodes, ranking, spec.Placement?.Preferences, sparing);
    const status: TaskStatus = {
      state: 'assigned',
      at: draft.now,
      message: 'scheduler assigned task to node',
    };
    const hosts: LoadedNode[] = [];
    for (const id of ids) {
      const { value: host } = picker.next();
      if (host === undefined) break;
      this.#nodes.add(host, load);
      draft.vacancies.fill(first, host.node.id);
      hosts.push(host);
      const fields = { nodeId: host.node.id, status, ...claimResources(draft, host, load, first) };
      if (take) Object.assign(fields, take(host.node.id));
      draft.changes.push({ op: 'patch', kind: 'task', id, fields });
    }
    this.#propose(group, load, ids.slice(0, hosts.length), hosts);
    return hosts.length;
  }

  /** Checks tasks of global services, which are created with a node, against that node. */
  #confirm(group: WaitingGroup, first: Task, ids: readonly string[], draft: PassDraft): void {
    const filters = filtersIn(draft, first);
    const { serviceId } = first;
    const load = { serviceId, needs: needsOf(first), active: true, priority: group.priority };
    const status: TaskStatus = {
      state: 'assigned',
      at: draft.now,
      message: 'scheduler confirmed task can run on preassigned node',
    };
    const confirmed: string[] = [];
    const hosts: LoadedNode[] = [];
    for (const id of ids) {
      if (remainingChangesIn(draft) <= 0) break;
      const host = this.#nodes.host(draft.view.task(id)?.nodeId ?? '');
      if (host === undefined) continue;
      const err = explainRefusal(filters, host);
      if (err === undefined) {
        this.#nodes.add(host, load);
        hosts.push(host);
        confirmed.push(id);
        const fields = { status, ...claimResources(draft, host, load, first) };
        draft.changes.push({ op: 'patch', kind: 'task', id, fields });
      } else {
        explainWait(id, err, draft);
        this.#preempt(first, 1, filters, [host], draft);
      }
    }
    this.#propose(group, load, confirmed, hosts);
  }

  /**
   * Preempts tasks of lower priority. A later pass uses their capacity, after their containers have stopped. Until then it is
   * reserved, so that their replacements do not take it.
   */
  #preempt(
    waiting: Task,
    count: number,
    filters: readonly Filter[],
    hosts: Iterable<LoadedNode>,
    draft: PassDraft,
  ): void {
    for (const { host, tasks, held } of findPreemptions(waiting, count, filters, hosts, draft)) {
      if (remainingChangesIn(draft) < tasks.length) return;
      for (const { id } of tasks)
        draft.changes.push({ op: 'patch', kind: 'task', id, fields: { displaced: true } });
      if (held !== undefined) this.#withhold(host, held);
    }
  }

  #withhold(host: LoadedNode, needs: Needs): void {
    host.capacity.take(needs);
    this.#withheld.push({ host, needs });
  }

  #propose(
    group: WaitingGroup,
    load: Load,
    ids: readonly string[],
    hosts: readonly LoadedNode[],
  ): void {
    this.#proposals.push({ group, load, ids, hosts });
    this.#waiting.remove(group, ids);
  }

  /** Applies a task's change to the waiting tasks, the hosts' loads and the vacated capacity. */
  #updateLoad(before: Task | undefined, after: Task | undefined): void {
    const waited = before !== undefined && isWaiting(before);
    const waits = after !== undefined && isWaiting(after);
    const givesUpVacated =
      waits || after === undefined || !isWanted(after.desired) || holdsPlace(after);
    if (givesUpVacated) this.#vacated.delete((after ?? before)?.id ?? '');
    if (waits) {
      if (!waited) this.#waiting.enter(after);
      return;
    }
    if (waited) this.#waiting.leave(before);
    if (!hasSameLoad(before, after)) {
      if (before !== undefined) this.#removeLoad(before);
      if (after !== undefined) this.#addLoad(after);
    }
    const hasJustEnded = after !== undefined && hasEnded(after) && !(before && hasEnded(before));
    if (hasJustEnded) this.#recordEnd(before, after);
  }

  /** Counts a task's failure against its node, and keeps the task's capacity if it will be replaced. */
  #recordEnd(before: Task | undefined, after: Task): void {
    const host = this.#nodes.host(after.nodeId);
    if (host === undefined) return;
    if (isFailure(after.status.state)) host.fail(groupKey(after), after.meta.updatedAt);
    const willBeReplaced = isWanted(after.desired) && after.desired !== 'complete';
    if (before !== undefined && willBeReplaced)
      this.#vacated.add(after.id, { host, load: loadOf(before) });
  }

  #addLoad(task: Task): void {
    const host = loadedNodeOf(this.#nodes, task);
    if (host !== undefined) this.#nodes.add(host, loadOf(task));
  }

  #removeLoad(task: Task): void {
    const host = loadedNodeOf(this.#nodes, task);
    if (host === undefined) return;
    this.#capacityVersion += 1;
    this.#nodes.remove(host, loadOf(task));
  }
}

/** Reports whether a change of a task leaves its load as it was. */
const hasSameLoad = (before: Task | undefined, after: Task | undefined): boolean =>
  before !== undefined &&
  after !== undefined &&
  holdsPlace(before) === holdsPlace(after) &&
  before.nodeId === after.nodeId &&
  isWanted(before.desired) === isWanted(after.desired);

const hasEnded = ({ status: { state } }: Task): boolean => isTerminal(state);
