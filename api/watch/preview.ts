import { nextRun } from '../../actors/manager/leader/next-run.ts';
import type { CommandContext } from '../../domain/interface/commands/command.ts';
import { commands } from '../../domain/interface/commands/mod.ts';
import { Fault } from '../../domain/common/errors.ts';
import { type Objects, ofKinds } from '../../domain/store/kinds/table.ts';
import { isGlobal, isJob } from '../../domain/model/mode.ts';
import type { Service, Task } from '../../domain/model/objects.ts';
import { type Reason, reasonText } from '../../domain/model/reason.ts';
import { planService } from '../../domain/orchestration/planners/plan-service.ts';
import { mayOverlap } from '../../domain/orchestration/planners/update-state.ts';
import { type SlotKey, slotsOf, wantedOf } from '../../domain/orchestration/replicas/slot.ts';
import type { RealUse } from '../../domain/orchestration/scheduler/real-use.ts';
import { Scheduler } from '../../domain/orchestration/scheduler/schedule.ts';
import type { Change } from '../../domain/store/changes.ts';
import { Store } from '../../domain/store/store.ts';
import type { View } from '../../domain/store/view.ts';
import { isTerminal, isWanted } from '../../domain/common/task-state.ts';
import type { Outcome, PlannedTask } from './responses.ts';
import { shownTaskName } from './row-of.ts';

// Previews a command for the dashboard. A "rehearsal" applies the command to a copy of the state, and simulates the orchestrator, the
// scheduler and the nodes. A "control run" is a rehearsal without the command, which shows what would have changed anyway.
// A slot is one replica's position in a service, and its "wanted" task is the task that should run there.

/** The maximum number of tasks in each list of the result. */
const listMax = 200;

/** Commands that affect tasks. */
const previewableCommands: ReadonlySet<string> = new Set([
  'service.create',
  'service.update',
  'service.remove',
  'service.move',
  'node.update',
  'node.remove',
]);
/** The maximum number of planning rounds. A change takes several: tasks stop, and others are assigned and then start. */
const roundsMax = 100;
/** An update keeps its parallelism for this many rounds, which shows where it stalls. Then all remaining tasks are replaced at once. */
const pacedRounds = 80;
/** A preview stops after this many changes, because it must be fast and must not delay commands. */
const changesMax = 4_000;

export interface RehearsalPorts extends Pick<CommandContext, 'now' | 'random'> {
  readonly realUse: RealUse;
  /** Yields to other work. */
  readonly rest: () => Promise<void>;
}

/** Previews a command: runs it on a copy of the state, with the manager's own decisions and plans. Rejects with the command's `Fault`. */
export async function rehearse(
  view: View,
  name: string,
  body: unknown,
  { now, random, realUse, rest }: RehearsalPorts,
): Promise<Outcome> {
  const command = previewableCommands.has(name) ? commands[name] : undefined;
  if (command === undefined)
    throw new Fault(
      'InvalidArgument',
      `no preview of "${name.slice(0, 100)}"; valid: ${[...previewableCommands].join(', ')}`,
    );
  const rehearsal = new Rehearsal(view, now, realUse);
  const refuse = (): never => {
    throw new Fault('InvalidArgument', 'a preview does not create keys');
  };
  const context = {
    now,
    random,
    nextRun,
    newId: rehearsal.newId,
    newJoinToken: refuse,
    newUnlockKey: refuse,
    sha256: refuse,
  };
  rehearsal.apply(command.decide(rehearsal.state, context, body).changes);
  await rehearsal.run(rest);
  if (!name.startsWith('node.')) return rehearsal.outcome();
  // The node's services may have updates and problems of their own. A control run without the command separates those out.
  const control = new Rehearsal(view, now, realUse, rehearsal.services);
  await control.run(rest);
  return rehearsal.outcome(control);
}

type ServiceReason = Reason & { readonly serviceId: string };

const topicOf = ({ serviceId, kind }: ServiceReason): string => `${serviceId} ${kind}`;

/**
 * A simulation of the orchestrator, the scheduler and the nodes on a copy of the state. It is used once: `apply` the command's changes,
 * `run` the simulation, and then read its `outcome`.
 */
class Rehearsal {
  readonly state: Store;
  readonly #originalState: View;
  readonly #scheduler: Scheduler;
  /** IDs of the services that are planned. */
  readonly services: Set<string>;
  readonly #begunAt: number;
  /** The simulated clock, ms. */
  #now: number;
  #idCount = 0;
  #changeCount = 0;
  /** Why work remains. */
  #reasons: readonly ServiceReason[] = [];

  constructor(view: View, now: number, realUse: RealUse, services: Iterable<string> = []) {
    this.services = new Set(services);
    this.#originalState = view;
    this.#begunAt = now;
    this.#now = now;
    const objects = ofKinds<Objects>((kind) => [...view.list(kind)]);
    this.state = Store.load(view.index, objects);
    this.#scheduler = new Scheduler(this.state, realUse);
  }

  readonly newId = (): string => `planned${++this.#idCount}`;

  apply(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    this.#changeCount += changes.length;
    const applied = this.state.apply({ index: this.state.index + 1, at: this.#now, changes });
    this.#scheduler.observe(applied);
    for (const { kind, id } of applied)
      if (kind === 'service') this.services.add(id);
      else if (kind === 'node') this.#addServicesFor(id);
  }

  /** Adds the services that have tasks on the node, or may get one. */
  #addServicesFor(nodeId: string): void {
    for (const task of this.state.list('task'))
      if (task.nodeId === nodeId || task.status.state === 'pending')
        this.services.add(task.serviceId);
    for (const service of this.state.list('service'))
      if (isGlobal(service)) this.services.add(service.id);
  }

  /** Alternates between planning and simulating the nodes, until a round changes nothing or a limit is reached. */
  async run(rest: () => Promise<void>): Promise<void> {
    this.#speedUpUpdates({ Delay: 0 });
    for (let round = 0; round < roundsMax; round++) {
      await rest();
      if (round === pacedRounds) this.#speedUpUpdates({ Parallelism: 0 });
      const { index } = this.state;
      const at = this.#now;
      this.#reasons = this.#plan();
      if (this.#changeCount > changesMax) break;
      this.#simulateNodes();
      const hasSettled = this.state.index === index && this.#now === at;
      if (hasSettled) break;
    }
  }

  /**
   * Returns how the tasks differ from the original state, and why work remains.
   * @param control a rehearsal without the command; its changes and reasons are omitted
   */
  outcome(control?: Rehearsal): Outcome {
    const controlTopics = new Set(control && control.#reasons.map(topicOf));
    const reasons =
      this.#changeCount > changesMax
        ? ['there are more changes than this preview shows']
        : this.#reasons.filter((reason) => !controlTopics.has(topicOf(reason))).map(reasonText);
    return { ...this.#compare(control?.state), reasons };
  }

  /**
   * Speeds up the services' updates and rollbacks in the simulation, and lifts their update windows. `Delay: 0` removes the pause between
   * batches, and `Parallelism: 0` replaces all remaining tasks at once.
   */
  #speedUpUpdates(pace: { readonly Delay: 0 } | { readonly Parallelism: 0 }): void {
    for (const id of this.services) {
      const service = this.state.service(id);
      if (service === undefined) continue;
      const { UpdateConfig, RollbackConfig } = service.spec;
      // If a slot's old and new task must not overlap, natswarm overrides start-first and ignores the parallelism. So stop-first is set.
      const needsStopFirst = 'Parallelism' in pace && !mayOverlap(this.state, service);
      const order = needsStopFirst ? { Order: 'stop-first' } : {};
      const spec = {
        ...service.spec,
        UpdateConfig: { ...UpdateConfig, ...pace, ...order },
        RollbackConfig: { ...RollbackConfig, ...pace, ...order },
      } as Service['spec'];
      const updateWindow = { from: 0, until: Number.MAX_SAFE_INTEGER };
      this.apply([{ op: 'patch', kind: 'service', id, fields: { spec, updateWindow } }]);
    }
  }

  /**
   * Plans each service once, applies the plans, and returns why work remains. If a service only waits for a delay, the simulated clock
   * jumps to the end of that delay.
   * Time stands still for jobs, because their next runs, deadlines and expiry are not effects of the command.
   */
  #plan(): readonly ServiceReason[] {
    const reasons: ServiceReason[] = [];
    let nextTime = this.#now;
    for (const id of this.services) {
      const service = this.state.service(id);
      const isOfJob = service !== undefined && isJob(service);
      const now = isOfJob ? this.#begunAt : this.#now;
      const plan = planService(this.state, id, { now, newId: this.newId });
      this.apply(plan.changes);
      reasons.push(...(plan.reasons ?? []).map((reason) => ({ ...reason, serviceId: id })));
      const { wakeAt } = plan;
      const onlyWaits = wakeAt !== undefined && plan.changes.length === 0;
      if (onlyWaits && !isOfJob) nextTime = Math.max(nextTime, wakeAt);
    }
    this.#now = nextTime;
    return reasons;
  }

  /** Simulates the nodes: they stop unwanted tasks, and start assigned ones. */
  #simulateNodes(): void {
    this.#setTaskStates(
      ({ desired, status }) => !isWanted(desired) && !isTerminal(status.state),
      'shutdown',
    );
    this.#setTaskStates(({ status }) => status.state === 'new', 'pending');
    this.apply(this.#scheduler.pass(this.state, { now: this.#now }).changes);
    this.#setTaskStates(
      ({ desired, status }) => desired === 'running' && status.state === 'assigned',
      'running',
    );
  }

  /** Sets the observed state of the selected tasks of the planned services. */
  #setTaskStates(isSelected: (task: Task) => boolean, state: Task['status']['state']): void {
    const at = this.#now;
    const tasks = [...this.services].flatMap((id) => [...this.state.tasksOfService(id)]);
    this.apply(
      tasks.filter(isSelected).map(({ id, status }) => ({
        op: 'patch',
        kind: 'task',
        id,
        fields: { status: { ...status, state, at }, ...(state === 'running' && { runningAt: at }) },
      })),
    );
  }

  /**
   * Compares the wanted task of each slot before and after the simulation, and sorts the slot into one list:
   * - `created`: the slot had no task, or its pending task starts only because of the command.
   * - `waiting`: the slot's new task is still pending.
   * - `replaced`: the slot has a new task instead of its previous task.
   * - `removed`: the slot no longer has a task.
   * @param control the state that would result without the command; its changes are omitted
   */
  #compare(control = this.#originalState): Omit<Outcome, 'reasons'> {
    const created: PlannedTask[] = [];
    const removed: PlannedTask[] = [];
    const replaced: PlannedTask[] = [];
    const waiting: Outcome['waiting'][number][] = [];
    for (const id of this.services) {
      const before = wantedIn(this.#originalState, id);
      const after = wantedIn(this.state, id);
      const controlTasks = wantedIn(control, id);
      for (const [slot, task] of after) {
        const previous = before.get(slot);
        const controlTask = controlTasks.get(slot);
        if (stopsWaiting(previous, task, controlTask)) {
          created.push(plannedTask(undefined, task));
          continue;
        }
        const isUnchanged = previous?.id === task.id;
        if (isUnchanged || this.#changesAnyway(previous, task, controlTask)) continue;
        const planned = plannedTask(previous, task);
        if (task.status.state === 'pending')
          waiting.push({ ...planned, why: task.status.err ?? 'no node was found yet' });
        else if (previous === undefined) created.push(planned);
        else replaced.push(planned);
      }
      for (const [slot, task] of before)
        if (!after.has(slot) && controlTasks.has(slot)) removed.push(plannedTask(task, undefined));
    }
    return {
      created: created.slice(0, listMax),
      removed: removed.slice(0, listMax),
      replaced: replaced.slice(0, listMax),
      waiting: waiting.slice(0, listMax),
      counts: {
        created: created.length,
        removed: removed.length,
        replaced: replaced.length,
        waiting: waiting.length,
      },
    };
  }

  /**
   * Reports whether the slot would get a new task even without the command, because the control run has created a task there too.
   * The new task still counts as the command's effect if it is pending only with the command, or if the previous task's node is drained.
   */
  #changesAnyway(
    previous: Task | undefined,
    current: Task,
    controlTask: Task | undefined,
  ): boolean {
    if (controlTask === undefined || controlTask.id === previous?.id) return false;
    if (current.status.state === 'pending') return controlTask.status.state === 'pending';
    return this.state.node(previous?.nodeId ?? '')?.spec.Availability !== 'drain';
  }
}

/** Reports whether a pending task starts only because of the command. */
const stopsWaiting = (
  previous: Task | undefined,
  current: Task,
  controlTask: Task | undefined,
): boolean =>
  previous?.id === current.id &&
  controlTask?.status.state === 'pending' &&
  current.status.state !== 'pending';

function plannedTask(before: Task | undefined, after: Task | undefined): PlannedTask {
  const task = after ?? before;
  const from = before?.nodeId ?? '';
  const to = after?.nodeId ?? '';
  return {
    name: task === undefined ? '' : shownTaskName(task),
    ...(from !== '' && { from }),
    ...(to !== '' && { to }),
  };
}

/** Returns the wanted task of each slot, except tasks that have ended, like those of a finished job. */
function wantedIn(view: View, id: string): ReadonlyMap<SlotKey, Task> {
  const service = view.service(id);
  if (service === undefined) return new Map();
  const slots = [...slotsOf(service, view.tasksOfService(id)).values()];
  return new Map(
    slots.flatMap((slot) => {
      const task = wantedOf(slot).findLast(({ status }) => !isTerminal(status.state));
      return task === undefined ? [] : [[slot.key, task]];
    }),
  );
}
