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
 * Capacity is held back from waiting tasks in three ways:
 * - `#vacated`: when a service's task ends, its capacity is kept from lower priorities until its replacement waits for a node.
 * - `#keepers`: tasks whose replica cannot move, and so keeps a reservation on its node (`reservation.ts`). From these tasks, each pass
 * derives `draft.vacancies`, the reservations that apply now.
 * - `#reservedCapacity`: what the last pass has subtracted from hosts, for `#vacated` and for preemptions. The next pass releases it first.
 */
export class Scheduler {
  readonly #nodes = new NodeSet();
  readonly #waiting = new WaitingTasks();
  /** The tasks of replicas that keep their resources on a node while they are replaced (`reservation.ts`). */
  readonly #keepers = new Keepers();
  readonly #failedStarts: FailedStarts;
  #proposals: Proposal[] = [];
  /** Capacity that the last pass has held back: for tasks that wait for a preemption, and for the entries of `#vacated`. */
  readonly #reservedCapacity: { readonly host: LoadedNode; readonly needs: Needs }[] = [];
  /** Capacity of tasks that have ended, kept for their replacements. The key is the ended task's ID, and later its replacement's ID. */
  readonly #vacated = new Map<string, { readonly host: LoadedNode; readonly load: Load }>();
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
    for (const node of view.list('node')) this.#put(node);
    // The starts of job tasks, which have a `run`, are replayed in their order, to rebuild which nodes jobs avoid.
    const ofJobs: Task[] = [];
    for (const task of view.list('task')) {
      this.#observeTask(task.id, undefined, task);
      if (task.run !== undefined) ofJobs.push(task);
    }
    for (const task of ofJobs.sort((a, b) => attemptedAt(a) - attemptedAt(b)))
      this.#observeAttempt(undefined, task);
  }

  /** Applies one transaction of the log. */
  observe(applied: readonly Applied[]): void {
    this.#undoProposals();
    // A transaction with deletions only does not show its index. NaN equals no index, so the next pass checks each waiting task.
    this.#index =
      applied.find(({ after }) => after !== undefined)?.after?.meta.version ?? Number.NaN;
    // a transaction may contain the end of a task before its replacement
    for (const { kind, before, after } of applied)
      if (kind === 'task' && before === undefined && after !== undefined) this.#inherit(after);
    for (const change of applied)
      if (change.kind === 'task') {
        this.#observeTask(change.id, change.before, change.after);
        if (change.after?.run !== undefined) this.#observeAttempt(change.before, change.after);
      } else if (change.kind === 'volume' || switchesEncryption(change)) this.#capacityVersion += 1;
      else if (change.kind === 'node') {
        this.#capacityVersion += 1;
        if (change.after === undefined) this.#nodes.delete(change.id);
        else this.#put(change.after);
      }
  }

  /** Plans all waiting tasks of `view`, with at most `changesMax` changes. */
  pass(
    view: View,
    ctx: Pick<Context, 'now'>,
    changesMax: number = limits.transactionChangesMax,
  ): SchedulerPass {
    if (this.#undoProposals() || this.#isKeeping) this.#capacityVersion += 1;
    this.#release();
    this.#isAwaiting = false;
    const draft = newPass(view, ctx.now, changesMax, this.#keepers);
    // The capacity of ended tasks is withheld from groups of lower priority. Groups come by descending priority, so each part is reserved
    // just before the first such group. Replicas whose reservation `vacancies` keeps anyway are left out.
    const vacatedToReserve = [...this.#vacated]
      .flatMap(([id, vacated]) => (draft.vacancies.has(id, vacated.host) ? [] : vacated))
      .sort((a, b) => a.load.priority - b.load.priority);
    let highest = vacatedToReserve.pop();
    for (const group of this.#waiting.groups()) {
      if (remainingChangesIn(draft) <= 0) break;
      while (highest !== undefined && highest.load.priority > group.priority) {
        this.#reserve(highest.host, highest.load.needs);
        highest = vacatedToReserve.pop();
      }
      this.#scheduleGroup(group, draft);
    }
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
   * Tries to schedule one group of waiting tasks. An exception is recorded for this group, and does not affect the other groups.
   * - Tasks that must start after other services wait.
   * - Tasks with volumes, owners or reservations are placed one by one (`#assignEach`).
   * - Other tasks without a node are placed together (`#assign`).
   * - Tasks of global services, which already have a node, are only checked against that node (`#confirm`).
   */
  #scheduleGroup(group: WaitingGroup, draft: PassDraft): void {
    const before = group.stuck?.err;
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
      if (before !== err) this.#fail('service', group.serviceId, errorText(error));
      group.stuck = { err, capacityVersion: this.#capacityVersion };
      for (const id of group.ids) explainWait(id, err, draft);
    }
  }

  /** Reports whether any of these tasks has a reservation that the others may not take. */
  #anyHasReservation(view: View, ids: readonly string[]): boolean {
    return !this.#keepers.isEmpty && ids.some((id) => view.task(id)?.oldReservation);
  }

  #put(node: Node): void {
    const recordError = this.#nodes.put(node);
    if (recordError !== undefined) this.#fail('node', node.id, `unreadable record: ${recordError}`);
  }

  /** Applies a change of a task to the scheduler's index. A task that cannot be read is recorded as a failure, and ignored. */
  #observeTask(id: string, before: Task | undefined, after: Task | undefined): void {
    try {
      this.#keepers.observe(before, after);
      this.#updateLoad(before, after);
    } catch (error) {
      this.#fail('task', id, errorText(error));
    }
  }

  /** Notes whether a job's task could start. */
  #observeAttempt(before: Task | undefined, after: Task): void {
    try {
      if (this.#failedStarts.observe(before, after)) this.#capacityVersion += 1;
    } catch (error) {
      this.#fail('task', after.id, errorText(error));
    }
  }

  #fail(kind: Failure['kind'], id: string, reason: string): void {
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

  /** Frees reserved capacity; each pass reserves again what is needed. */
  #release(): void {
    if (this.#reservedCapacity.length > 0) this.#capacityVersion += 1;
    for (const { host, needs } of this.#reservedCapacity.splice(0)) host.capacity.release(needs);
  }

  /** Places a group of interchangeable tasks. If some do not fit, it marks the group as stuck and tries a preemption. */
  #assign(group: WaitingGroup, first: Task, ids: readonly string[], draft: PassDraft): void {
    let placedCount = 0;
    // A group that was stuck is tried again only if capacity may have become free, or the reason has expired.
    if (
      group.stuck?.capacityVersion !== this.#capacityVersion ||
      draft.now >= (group.stuck.until ?? Infinity)
    ) {
      delete group.stuck;
      const taskFilters = filtersIn(draft, first);
      const { nodeIds, exclusion } =
        this.#failedStarts.avoidanceFor(first, taskFilters, draft.now) ?? {};
      const filters = exclusion ? [...taskFilters, exclusion.filter] : taskFilters;
      const tried = ids.slice(0, remainingChangesIn(draft));
      placedCount = this.#place(group, first, tried, filters, draft, nodeIds);
      if (placedCount < tried.length) {
        const err = explainNone(filters, this.#nodes.hosts());
        group.stuck = { err, capacityVersion: this.#capacityVersion, until: exclusion?.until };
        this.#displace(first, tried.length - placedCount, filters, this.#nodes.hosts(), draft);
      }
    }
    if (group.stuck === undefined) return;
    if (group.stuck.until !== undefined) {
      // the start of another job may end the avoidance earlier
      this.#isAwaiting = true;
      draft.wakeAt = Math.min(draft.wakeAt, group.stuck.until);
    }
    for (const id of ids.slice(placedCount)) explainWait(id, group.stuck.err, draft);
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
      const isPlaced = attempts.some((one) => {
        const avoided = this.#failedStarts.avoidanceFor(task, one, now)?.nodeIds;
        return this.#place(group, task, [task.id], one, draft, avoided, take) > 0;
      });
      if (isPlaced) continue;
      const required = attempts.at(-1) ?? filters;
      explainWait(
        task.id,
        explain(this.#nodes) ?? explainNone(required, this.#nodes.hosts()),
        draft,
      );
      this.#displace(task, 1, required, this.#nodes.hosts(), draft);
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
      const err = host === undefined ? undefined : explainRefusal(filters, host);
      if (host !== undefined && err === undefined) {
        this.#nodes.add(host, load);
        hosts.push(host);
        confirmed.push(id);
        const fields = { status, ...claimResources(draft, host, load, first) };
        draft.changes.push({ op: 'patch', kind: 'task', id, fields });
      } else if (host !== undefined && err !== undefined) {
        explainWait(id, err, draft);
        this.#displace(first, 1, filters, [host], draft);
      }
    }
    this.#propose(group, load, confirmed, hosts);
  }

  /**
   * Preempts tasks of lower priority. A later pass uses their capacity, after their containers have stopped. Until then it is
   * reserved, so that their replacements do not take it.
   */
  #displace(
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
      if (held !== undefined) this.#reserve(host, held);
    }
  }

  #reserve(host: LoadedNode, needs: Needs): void {
    host.capacity.take(needs);
    this.#reservedCapacity.push({ host, needs });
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

  /** Passes the capacity of a task that has ended to its replacement. */
  #inherit({ id, replaces = '' }: Task): void {
    const vacated = this.#vacated.get(replaces);
    if (vacated === undefined) return;
    this.#vacated.delete(replaces);
    this.#vacated.set(id, vacated);
  }

  /** Applies a task's change to the waiting tasks and the hosts' loads. When a task ends, it records a failure and vacated capacity. */
  #updateLoad(before: Task | undefined, after: Task | undefined): void {
    const waited = before !== undefined && isWaiting(before);
    const waits = after !== undefined && isWaiting(after);
    // The vacated capacity is no longer kept once the replacement waits for a node: waiting tasks get capacity in the order of priority.
    if (waits || after === undefined || !isWanted(after.desired) || holdsPlace(after))
      this.#vacated.delete((after ?? before)?.id ?? '');
    if (waits) {
      if (!waited) this.#waiting.enter(after);
      return;
    }
    if (waited) this.#waiting.leave(before);
    if (!countsAlike(before, after)) {
      if (before !== undefined) this.#uncount(before);
      if (after !== undefined) this.#count(after);
    }
    const isEnd = after !== undefined && hasEnded(after) && !(before && hasEnded(before));
    if (!isEnd) return;
    const host = this.#nodes.host(after.nodeId);
    if (host === undefined) return;
    if (isFailure(after.status.state)) host.fail(groupKey(after), after.meta.updatedAt);
    // A service's task that has ended will be replaced. Its capacity is kept, since a task of lower priority would soon be preempted there.
    if (before !== undefined && isWanted(after.desired) && after.desired !== 'complete')
      this.#vacated.set(after.id, { host, load: loadOf(before) });
  }

  #count(task: Task): void {
    const host = loadedNodeOf(this.#nodes, task);
    if (host !== undefined) this.#nodes.add(host, loadOf(task));
  }

  #uncount(task: Task): void {
    const host = loadedNodeOf(this.#nodes, task);
    if (host === undefined) return;
    this.#capacityVersion += 1;
    this.#nodes.remove(host, loadOf(task));
  }
}

/** Reports whether a change of a task leaves its load as it was. */
const countsAlike = (before: Task | undefined, after: Task | undefined): boolean =>
  before !== undefined &&
  after !== undefined &&
  holdsPlace(before) === holdsPlace(after) &&
  before.nodeId === after.nodeId &&
  isWanted(before.desired) === isWanted(after.desired);

const hasEnded = ({ status: { state } }: Task): boolean => isTerminal(state);
