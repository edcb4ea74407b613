import { isLostWith } from '../../model/node-state.ts';
import { limits } from '../../common/limits.ts';
import { scheduleOf } from '../../spec/labels/schedule.ts';
import { nodeToAwait } from '../volume-placement/bound-data.ts';
import { isJob, jobRunOf } from '../../model/mode.ts';
import type { Node, Service, Task } from '../../model/objects.ts';
import { type Reason, ReasonCounts } from '../../model/reason.ts';
import { ownPartOf, type Template } from '../../model/template.ts';
import { reservationAfter } from '../scheduler/reservation.ts';
import { compact } from '../../common/compact.ts';
import type { Change, Draft } from '../../store/changes.ts';
import { assertAdvances } from '../../store/succession.ts';
import type { Context, View } from '../../store/view.ts';
import { isTerminal, isWanted, type TaskState, taskStateRank } from '../../common/task-state.ts';
import { DirtyCheck } from './dirty.ts';
import { newTask, type TaskExtras } from './new-task.ts';
import type { Plan } from './plan.ts';
import { SuccessorPlaces } from './successor-places.ts';
import { newestOf, type Slot, type SlotKey, slotsOf } from '../replicas/slot.ts';

type TaskPatch = Partial<
  Pick<
    Task,
    'desired' | 'status' | 'replaces' | 'byUpdate' | 'takenOverBy' | 'isStranded' | 'strandedAt'
  >
>;
type ServiceChange = Extract<Change, { op: 'patch'; kind: 'service' }>;
type TaskChange =
  Extract<Change, { op: 'put' | 'patch'; kind: 'task' }> | Extract<Change, { op: 'delete' }>;

/**
 * A working copy of one service, which the steps of a plan change in turn. Several changes of one object are merged into one.
 * `slots` has the service's tasks by replica, and shows the plan's changes at once. `view` is the stored state, without these changes.
 */
export class ServicePlanBuilder {
  readonly view: View;
  readonly now: number;
  readonly wallNow: number;
  readonly slots: Map<SlotKey, Slot>;
  /** The tasks of a job's earlier runs, by slot. */
  readonly formerRuns: ReadonlyMap<SlotKey, Slot>;
  /** The capacity that this plan has promised to the successors of tasks on nodes that are down. */
  readonly places: SuccessorPlaces;
  readonly #newId: () => string;
  readonly #reasons = new ReasonCounts();
  readonly #taskChanges = new Map<string, TaskChange>();
  readonly #otherServiceChanges: ServiceChange[] = [];
  #serviceFields: ServiceChange['fields'] | undefined;
  #service: Service;
  #dirty: DirtyCheck;
  #wakeAt = Number.POSITIVE_INFINITY;
  #stuckSince: number | undefined;

  constructor(view: View, service: Service, ctx: Context) {
    this.view = view;
    this.now = ctx.now;
    this.wallNow = ctx.wallNow ?? ctx.now;
    this.places = new SuccessorPlaces(view, ctx.now);
    this.#newId = ctx.newId;
    this.#service = service;
    this.#dirty = new DirtyCheck(service);
    const tasks = view.tasksOfService(service.id);
    if (isJob(service)) {
      const isOfThisRun = (task: Task): boolean => task.run === jobRunOf(service);
      const all = [...tasks];
      this.slots = slotsOf(service, all.filter(isOfThisRun));
      this.formerRuns = slotsOf(
        service,
        all.filter((task) => !isOfThisRun(task)),
      );
    } else {
      this.slots = slotsOf(service, tasks);
      this.formerRuns = new Map();
    }
  }

  get service(): Service {
    return this.#service;
  }

  /** Whether the plan has reached its maximum size. Further changes should wait for the next one. */
  get isFull(): boolean {
    return this.#taskChanges.size >= limits.planChangesMax;
  }

  nodeOf(task: Task): Node | undefined {
    return task.nodeId === '' ? undefined : this.view.node(task.nodeId);
  }

  /** Reports whether the task's container may still run: it is not lost with its node, and its end has not been reported. */
  mayStillRun(task: Task): boolean {
    return !isLostWith(this.nodeOf(task), task) && !isTerminal(task.status.state);
  }

  /** Reports whether the task is outdated, so that an update must replace it. */
  isDirty(task: Task): boolean {
    return (
      task.specVersion !== this.#service.specVersion && this.#dirty.isDirty(task, this.nodeOf(task))
    );
  }

  /** Reports whether the task belongs to the service's present version. A job's new deadline or retention is not a new version. */
  isCurrent(task: Task): boolean {
    const { spec, specVersion } = this.#service;
    if (task.specVersion === specVersion) return true;
    return isJob({ spec }) && scheduleOf(spec) === undefined && !this.isDirty(task);
  }

  /** Since when a task has waited without success for a node or an address, ms; infinity if no task waits. Cached on first use. */
  get stuckSince(): number {
    if (this.#stuckSince !== undefined) return this.#stuckSince;
    let since = Number.POSITIVE_INFINITY;
    for (const { tasks } of this.slots.values())
      for (const { status, desired, meta } of tasks)
        if (neverAssigned(status.state) && status.err !== undefined && isWanted(desired))
          since = Math.min(since, meta.createdAt);
    this.#stuckSince = since;
    return since;
  }

  /** Returns the slot with this key, and adds an empty slot if the key is new. */
  slot(key: SlotKey): Slot {
    return this.slots.getOrInsertComputed(key, () => ({ key, tasks: [] }));
  }

  /** Requests another plan at `at`, ms, or earlier. */
  wake(at: number): void {
    this.#wakeAt = Math.min(this.#wakeAt, at);
  }

  /** Requests another plan at a time of the wall clock, ms, or earlier. */
  wakeByWall(at: number): void {
    this.wake(at + this.now - this.wallNow);
  }

  /** Records why something is left undone. */
  note(reason: Reason, count = 1): void {
    this.#reasons.add(reason, count);
  }

  /** Creates a task in the slot, from `template` or else from the service's present spec. */
  create(slot: Slot, extras: TaskExtras, template?: Template): Task {
    // A successor may have to wait for the rebooting node with its data, and may inherit the resources reserved for its predecessor.
    const awaitedNodeId = nodeToAwait(this.view, this.#service, slot.tasks.at(-1));
    const oldReservation = reservationAfter(this.view, this.#service, newestOf(slot), this.now);
    const all = {
      ...extras,
      ...(awaitedNodeId && { awaitedNodeId }),
      ...(oldReservation && { oldReservation }),
    };
    const draft = newTask(this.#service, slot.key, this.now, all, template);
    const object: Draft<'task'> = { id: this.#newId(), ...draft };
    this.#taskChanges.set(object.id, { op: 'put', kind: 'task', object });
    const task = { ...object, meta: { version: 0, createdAt: this.now, updatedAt: this.now } };
    slot.tasks.push(task);
    return task;
  }

  patch(slot: Slot, task: Task, fields: TaskPatch): Task {
    const after = { ...task, ...fields, meta: { ...task.meta, updatedAt: this.now } };
    assertAdvances(task, after);
    slot.tasks = slot.tasks.map((t) => (t.id === task.id ? after : t));
    const earlier = this.#taskChanges.get(task.id);
    if (earlier?.op === 'put') {
      const object = { ...earlier.object, ...fields };
      this.#taskChanges.set(task.id, { op: 'put', kind: 'task', object });
    } else {
      const all = earlier?.op === 'patch' ? { ...earlier.fields, ...fields } : fields;
      this.#taskChanges.set(task.id, { op: 'patch', kind: 'task', id: task.id, fields: all });
    }
    return after;
  }

  /** Stops the task, and keeps it as history. */
  shutdown(slot: Slot, task: Task): void {
    if (!isWanted(task.desired)) return;
    this.patch(slot, task, {
      desired: 'shutdown',
      // A stranded task's error explains why it stays, so the error is cleared.
      ...(task.isStranded &&
        !isTerminal(task.status.state) && { status: compact({ ...task.status, err: undefined }) }),
      // No agent has received it, so none will report that it stopped.
      ...(neverAssigned(task.status.state) && {
        status: { state: 'shutdown', at: this.now, message: 'shutdown' },
      }),
    });
  }

  /** Deletes the task if nothing of it runs. Otherwise it tells the node to stop it, and a later plan deletes it. */
  remove(slot: Slot, task: Task): void {
    if (isOver(this.view, task)) this.delete(slot, task);
    else if (task.desired !== 'remove') this.patch(slot, task, { desired: 'remove' });
  }

  delete(slot: Slot, task: Task): void {
    slot.tasks = slot.tasks.filter((t) => t.id !== task.id);
    if (this.#taskChanges.get(task.id)?.op === 'put') this.#taskChanges.delete(task.id);
    else this.#taskChanges.set(task.id, { op: 'delete', kind: 'task', id: task.id });
  }

  patchService(fields: ServiceChange['fields']): void {
    this.#serviceFields = { ...this.#serviceFields, ...fields };
    const merged: Record<string, unknown> = { ...this.#service, ...fields };
    for (const key of Object.keys(fields)) if (merged[key] === undefined) delete merged[key];
    this.#service = merged as unknown as Service;
    if (fields.spec !== undefined || 'moving' in fields)
      this.#dirty = new DirtyCheck(this.#service);
  }

  /** Changes another service. Such changes come first in the plan. */
  patchOther(id: string, fields: ServiceChange['fields']): void {
    this.#otherServiceChanges.push({ op: 'patch', kind: 'service', id, fields });
  }

  /** Returns the plan, limited to the size of one transaction. The changes of services come first. */
  plan(): Plan {
    const { id } = this.#service;
    const fields = this.#serviceFields;
    const changes: Change[] = [...this.#otherServiceChanges];
    if (fields !== undefined) changes.push({ op: 'patch', kind: 'service', id, fields });
    const remainingChanges = limits.planChangesMax - changes.length;
    for (const change of this.#taskChanges.values())
      if (changes.length < limits.planChangesMax) changes.push(this.#withoutTemplate(change));
    if (this.#taskChanges.size > remainingChanges) this.wake(this.now);
    return {
      changes,
      ...(Number.isFinite(this.#wakeAt) && { wakeAt: this.#wakeAt }),
      reasons: this.#reasons.list(),
    };
  }

  /** Omits the spec of a new task that has the present spec of its service. */
  #withoutTemplate(change: TaskChange): Change {
    return change.op === 'put' && change.object.specVersion === this.#service.specVersion
      ? { op: 'create', kind: 'task', object: ownPartOf(change.object) }
      : change;
  }
}

const neverAssigned = (state: TaskState): boolean => taskStateRank[state] < taskStateRank.assigned;

/** Reports whether nothing of the task runs, and no further report will come. */
export const isOver = (view: View, task: Task): boolean =>
  isTerminal(task.status.state) ||
  neverAssigned(task.status.state) ||
  view.node(task.nodeId) === undefined;
