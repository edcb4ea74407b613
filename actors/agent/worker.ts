import type { Assign } from '../../bus/protocol.ts';
import { endedTaskFrom, hasEndedOnNode } from '../../domain/orchestration/sessions/ended.ts';
import { limits } from '../../domain/common/limits.ts';
import { type Task, type TaskStatus, taskName } from '../../domain/model/objects.ts';
import { isUnhealthy, lacksUnnamedVolumes } from '../../domain/model/task-status.ts';
import { taskFrom } from '../../domain/model/template.ts';
import {
  isAdvance,
  isTerminal,
  type TaskState,
  taskStateRank,
} from '../../domain/common/task-state.ts';
import { isStarted } from '../../domain/monitoring/usage/overview.ts';
import { Queue } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import { background } from '../../lib/report.ts';
import { inScope } from '../../lib/scopes.ts';
import { type TraceSpan, tracer } from '../../lib/tracer.ts';
import type { ChildExit } from '../../supervisors/restart-policy.ts';
import { Supervisor } from '../../supervisors/supervisor.ts';
import { EngineCalls } from './engine-calls.ts';
import { HealthGrace } from './health-grace.ts';
import type { TaskHooks } from './hooks/task-hooks.ts';
import type { AgentPartPorts, StatusReporter } from './ports/agent.ts';
import { abortedError, type Controller, type Executor } from './ports/executor.ts';
import { desireEvent, type TaskEngine, taskLogic } from './task.machine.ts';
import { endStatus, failureText, isRetryable, shortErrorText } from './task-status.ts';
import { TaskTemplates } from './templates.ts';

export interface WorkerPorts extends AgentPartPorts {
  readonly executor: Executor;
  readonly reporter: StatusReporter;
  readonly hooks: TaskHooks;
}

/** What the worker knows about one task, from its assignment until its container is removed. */
interface Entry {
  task: Task;
  /** Whether `task` includes its spec. The leader assigns ended tasks without their specs. */
  hasSpec: boolean;
  /** The furthest known status. */
  status: TaskStatus;
  readonly controller: Controller;
  readonly drain: TaskEngine['drain'];
  readonly tolerates: TaskEngine['tolerates'];
  /** The grace period for failing health checks. Absent until the task runs with a health check. */
  grace?: HealthGrace;
  /** The calls of the actor's present incarnation. */
  calls?: TaskEngine['calls'];
  /** Whether the task is no longer assigned to this node. Its container is then removed once the container has stopped. */
  leaving: boolean;
  /** Whether an actor of this task has crashed (see `#onActorExit`). */
  crashed: boolean;
  /** The trace span from the assignment until the task runs or has ended. Undefined if the assignment is not traced. */
  span: TraceSpan | undefined;
}

/** How a task was assigned. */
interface Arrival {
  /** Whether the assignment is part of the full set, rather than an increment. */
  readonly isInFullSet: boolean;
  /** Whether the task includes its spec. */
  readonly hasSpec: boolean;
  readonly traceparent?: string | undefined;
}

const removeRetryMs = 1_000;
/** Pause between rounds of attempts to remove the container of a task whose actor has crashed twice, ms. */
const failRetryMs = 30_000;

/**
 * Runs the tasks assigned to this node: an actor for each live task, and the last status of each ended one. In each session, the leader
 * first sends the "full set" of assignments, in numbered parts, and then increments.
 *
 * A task is cleaned up in one of three ways:
 * - Drop: the task is no longer assigned, so its container is stopped and removed.
 * - Release: a failed task is kept for its logs, so its container stays and only its other resources are freed.
 * - Sweep: after each full set, "orphans" are removed. An orphan is a task container whose task this worker does not know.
 */
export class Worker {
  readonly #ports: WorkerPorts;
  readonly #entries = new Map<string, Entry>();
  readonly #actors: Supervisor;
  readonly #logic: ReturnType<typeof taskLogic>;
  readonly #operations = new Queue(limits.engineOperationsMax, abortedError);
  /** The wait for an unavailable engine, while there is one. */
  #engineWait: Promise<void> | undefined;
  /** Resolves `dropAll` when the last task is removed. */
  #onEmpty: () => void = () => undefined;
  readonly #templates = new TaskTemplates();
  /** The task IDs in the parts of the full set that have arrived so far. Undefined unless a full set is being received. */
  #fullSetIds: Set<string> | undefined;
  /** Whether a complete full set has ever arrived. */
  #hasFullSet = false;
  #sweeping = false;
  #sweepAgain = false;

  constructor(ports: WorkerPorts) {
    this.#ports = ports;
    const { wallNow, log } = ports;
    this.#logic = taskLogic({
      engineOf: (id) => this.#entries.get(id) as TaskEngine,
      reporter: { report: (id, status) => this.#report(id, status) },
      engineReady: () => this.#engineReady(),
      wallNow,
      log,
    });
    this.#actors = new Supervisor({
      clock: ports.clock,
      report: ports.log,
      address: `agent/${ports.nodeId}/tasks`,
      registry: ports.registry,
      onExit: (id, exit) => this.#onActorExit(id, exit),
    });
    const end = (): void => background(this.#actors.stopAll(), ports.log, 'tasks_not_stopped');
    ports.scope.addEventListener('abort', end, { once: true });
  }

  /** Applies one part of the assignments, in the order of their numbers. Throws if a previous part is missing. */
  apply(assign: Assign): void {
    const { seq, full, more, generation, templates, put, ended, remove, traces } = assign;
    if (full && seq === 1) this.#fullSetIds = new Set();
    for (const template of templates) this.#templates.add(template, generation);
    for (const task of put) {
      const arrival = { isInFullSet: full, hasSpec: true, traceparent: traces?.[task.id] };
      this.#put(taskFrom(task, this.#templates.of(task)), arrival);
    }
    for (const task of ended) this.#put(endedTaskFrom(task), { isInFullSet: full, hasSpec: false });
    for (const id of remove) {
      this.#fullSetIds?.delete(id);
      const entry = this.#entries.get(id);
      if (entry !== undefined) this.#drop(entry);
    }
    if (full && !more) this.#finishFullSet();
    // `isEvidence` marks the one failed task that a service keeps for its logs. In a full set, `#finishFullSet` releases such tasks.
    if (!full) for (const { id, isEvidence } of ended) if (isEvidence) this.#release(id);
  }

  /** Drops the tasks that the full set did not contain, releases the kept failed tasks, and starts a sweep for orphans. */
  #finishFullSet(): void {
    for (const entry of this.#entries.values())
      if (this.#fullSetIds?.has(entry.task.id) === false) this.#drop(entry);
    this.#fullSetIds = undefined;
    this.#hasFullSet = true;
    // Kept tasks are released only after the full set, because only then do the hooks know which resources the other tasks still use.
    for (const id of this.keptTaskIds()) this.#release(id);
    background(this.#sweep(), this.#ports.log, 'orphans_not_removed');
  }

  /** Frees everything of a kept failed task but its container, such as its secret files and its local networks. */
  #release(id: string): void {
    const { hooks, log } = this.#ports;
    const released = this.#retry('task_hook_failed', { task: id }, () => hooks.removed(id));
    background(released, log, 'task_hook_failed');
  }

  /** Returns the keys of the cached task templates, which a leader in this generation of the state log need not send again. */
  templates(generation: number): readonly string[] {
    const staying = [...this.#entries.values()].filter(
      ({ leaving, hasSpec }) => !leaving && hasSpec,
    );
    return this.#templates.keysOf(
      staying.map(({ task }) => task),
      generation,
    );
  }

  tasks(): readonly { readonly id: string; readonly state: TaskState }[] {
    return [...this.#entries.values()].map(({ task, status }) => ({
      id: task.id,
      state: status.state,
    }));
  }

  /** Returns the IDs of the failed tasks that belong to no slot, and whose containers are kept only for their logs. */
  keptTaskIds(): readonly string[] {
    return [...this.#entries.values()].flatMap(({ task }) => (task.isEvidence ? task.id : []));
  }

  running(): readonly Task[] {
    return this.started().filter(({ status }) => status.state === 'running');
  }

  /** Returns the running tasks, and those that wait for their first health check. */
  started(): readonly Task[] {
    return [...this.#entries.values()]
      .filter(isStarted)
      .map(({ task, status }) => ({ ...task, status }));
  }

  /** Reports whether a task on this node may still use the volume. Until the first full set that is unknown, so the result is true. */
  mayUseVolume(id: string): boolean {
    const uses = ({ task }: Entry): boolean =>
      this.#actors.get(task.id) !== undefined &&
      task.volumes?.some((one) => one.id === id) === true;
    return !this.#hasFullSet || [...this.#entries.values()].some(uses);
  }

  /** Stops all tasks and removes their containers. Resolves when all are removed. */
  dropAll(): Promise<void> {
    for (const entry of this.#entries.values()) this.#drop(entry);
    if (this.#entries.size === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onEmpty = resolve;
    });
  }

  /** Adds an assigned task, or updates a known one. */
  #put(task: Task, arrival: Arrival): void {
    this.#fullSetIds?.add(task.id);
    const entry = this.#entries.get(task.id);
    if (entry === undefined) this.#add(task, arrival);
    else this.#update(entry, task, arrival);
  }

  #update(entry: Entry, task: Task, { isInFullSet, hasSpec }: Arrival): void {
    const previousTask = entry.task;
    if (hasSpec && !entry.hasSpec) {
      entry.hasSpec = true;
      this.#templates.use(task);
    }
    const { status, desired, isEvidence } = task;
    entry.task = hasSpec
      ? task
      : { ...previousTask, status, desired, ...(isEvidence && { isEvidence }) };
    // After a restore or `--force-new-cluster`, the leader may lack a status that it once acknowledged. That status is reported again.
    if (isInFullSet && leaderLacksStatus(task, entry))
      this.#ports.reporter.report(task.id, entry.status);
    if (isInFullSet && hasSpec) this.#ports.hooks.assigned(task, this.#ports.scope);
    if (previousTask.desired !== task.desired) this.#sendDesiredState(task);
  }

  #add(task: Task, { isInFullSet, hasSpec, traceparent }: Arrival): void {
    const { executor, hooks, scope } = this.#ports;
    const span = tracer.begin('run', traceparent, { task: task.id, name: taskName(task) });
    const controller = executor.controller(task, hooks, span?.traceparent);
    const entry: Entry = {
      task,
      hasSpec,
      controller,
      drain: (callScope) => hooks.drain(task, callScope),
      tolerates: (isHealthy) => this.#graceOf(entry).tolerates(isHealthy),
      status: task.status,
      leaving: false,
      crashed: false,
      span,
    };
    this.#entries.set(task.id, entry);
    if (hasSpec) this.#templates.use(task);
    if (isInFullSet && hasSpec) hooks.assigned(task, scope);
    if (!hasEndedOnNode(task)) this.#startActor(entry);
  }

  /** Returns the task's grace period for failing health checks, and creates it on first use. */
  #graceOf(entry: Entry): HealthGrace {
    const { clock, wallNow } = this.#ports;
    const report = (status: TaskStatus): void => this.#report(entry.task.id, status);
    return (entry.grace ??= new HealthGrace({ clock, wallNow, current: () => entry, report }));
  }

  #startActor(entry: Entry, failure?: string): void {
    const { task, status } = entry;
    this.#actors.start(task.id, this.#logic, (scope) => {
      entry.calls = new EngineCalls(scope, this.#ports.log);
      return { task: { ...task, status }, ...(failure !== undefined && { failure }) };
    });
    // The leader already counts the task as ended, so the actor only makes sure that its container has stopped.
    if (isTerminal(task.status.state)) this.#stop(entry);
  }

  #sendDesiredState(task: Task): void {
    const event = desireEvent(task.desired);
    if (event !== undefined) this.#actors.get(task.id)?.send(event);
  }

  #stop({ task }: Entry): void {
    this.#actors.get(task.id)?.send({ type: 'desire.shutdown' });
  }

  #report(id: string, status: TaskStatus): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined) {
      entry.status = status;
      this.#logStatus(entry.task, status);
      if (taskStateRank[status.state] >= taskStateRank.running) {
        entry.span?.end(status.err);
        entry.span = undefined;
      }
    }
    this.#ports.reporter.report(id, status);
  }

  /** Logs which task runs in which container, and how it ended. */
  #logStatus(task: Task, { state, err, container }: TaskStatus): void {
    if (state !== 'running' && !isTerminal(state)) return;
    const event = state === 'running' ? 'task_running' : 'task_ended';
    // For a task that runs or has completed, `err` is only a warning.
    const hasFailed = state !== 'running' && state !== 'complete';
    const fields = {
      task: task.id,
      service: task.serviceId,
      name: taskName(task),
      state,
      ...(container !== undefined && { container: container.id }),
      ...(err !== undefined && { [hasFailed ? 'error' : 'warning']: err }),
    };
    if (err === undefined) this.#ports.log(event, fields);
    else this.#ports.log(hasFailed ? 'task_failed' : event, fields, 'warn');
  }

  /**
   * Handles the exit of a task's actor:
   * - After the first crash, a second actor is started, which stops the container and reports the failure.
   * - Otherwise, if the task is no longer assigned, its container is removed.
   * - Otherwise, after a second crash, the worker itself removes the container and reports the failure.
   */
  #onActorExit(id: string, exit: ChildExit): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    if (exit.kind === 'error' && !entry.crashed) {
      entry.crashed = true;
      this.#startActor(entry, `agent: ${failureText(entry.task, exit.error)}`);
      if (entry.leaving) this.#stop(entry);
    } else if (entry.leaving) this.#removeSoon(entry);
    else if (exit.kind === 'error') {
      const failed = this.#removeAndReportFailure(
        entry,
        `agent: ${failureText(entry.task, exit.error)}`,
      );
      background(failed, this.#ports.log, 'failure_not_reported');
    }
  }

  /** Removes the container by force and then reports the failure, however long it takes. */
  async #removeAndReportFailure(entry: Entry, failure: string): Promise<void> {
    const { clock, wallNow, scope } = this.#ports;
    const { id } = entry.task;
    while (!(await this.#removeContainer(entry))) {
      if (scope.aborted) return;
      await pause(clock, failRetryMs, scope);
    }
    const end = { exit: undefined, stopped: false, failure };
    const status = endStatus(entry.status, end);
    if (status !== undefined && !scope.aborted) this.#report(id, { ...status, at: wallNow() });
  }

  /** Stops a task that is no longer assigned. Its container is removed when its actor has exited. */
  #drop(entry: Entry): void {
    if (entry.leaving) return;
    entry.leaving = true;
    if (this.#actors.get(entry.task.id) === undefined) this.#removeSoon(entry);
    else this.#stop(entry);
  }

  #removeSoon(entry: Entry): void {
    background(this.#remove(entry), this.#ports.log, 'container_left');
  }

  async #remove(entry: Entry): Promise<void> {
    const { id } = entry.task;
    const isRemoved = await this.#removeContainer(entry);
    if (this.#ports.scope.aborted) return;
    this.#entries.delete(id);
    if (entry.hasSpec) this.#templates.release(entry.task);
    if (this.#entries.size === 0) this.#onEmpty();
    if (!isRemoved) this.#ports.log('container_left', { task: id }, 'warn');
  }

  #removeContainer({ task, controller }: Entry): Promise<boolean> {
    return this.#retry('container_not_removed', { task: task.id }, async (scope) => {
      await this.#operations.run(() => controller.remove(scope), scope);
      await this.#ports.hooks.removed(task.id);
    });
  }

  /** Removes containers of unassigned tasks. Calls during a run cause another run. */
  async #sweep(): Promise<void> {
    this.#sweepAgain = true;
    if (this.#sweeping) return;
    this.#sweeping = true;
    try {
      while (this.#sweepAgain && !this.#ports.scope.aborted) {
        this.#sweepAgain = false;
        await this.#retry('orphans_not_removed', {}, (scope) => this.#removeOrphans(scope));
      }
    } finally {
      this.#sweeping = false;
    }
  }

  async #removeOrphans(scope: AbortSignal): Promise<void> {
    const { executor, nodeId, log, hooks } = this.#ports;
    for (const id of await executor.taskIds(nodeId, scope)) {
      if (this.#entries.has(id)) continue;
      await this.#operations.run(() => executor.removeOrphan(id, scope), scope);
      await hooks.removed(id);
      log('orphan_removed', { task: id });
    }
  }

  /** Shares one wait for the engine between all callers. */
  #engineReady(): Promise<void> {
    const { executor, scope } = this.#ports;
    this.#engineWait ??= executor.ready(scope).finally(() => {
      this.#engineWait = undefined;
    });
    return this.#engineWait;
  }

  /** Retries an operation, and waits while the engine is unavailable. Resolves with false after too many other failures. */
  async #retry(
    event: string,
    fields: { readonly task?: string },
    run: (scope: AbortSignal) => Promise<void>,
  ): Promise<boolean> {
    const { clock, log, scope } = this.#ports;
    for (let tries = 0; tries < limits.containerRemoveTriesMax && !scope.aborted;) {
      try {
        await inScope([scope], run);
        return true;
      } catch (error) {
        if (scope.aborted) return false;
        const task = this.#entries.get(fields.task ?? '')?.task;
        log(event, { ...fields, error: task ? failureText(task, error) : shortErrorText(error) });
        if (!isRetryable(error)) tries++;
        await inScope([scope], (own) => pause(clock, removeRetryMs, own));
        // The wait rejects only when the scope is aborted, which also ends the loop.
        await this.#engineReady().catch(() => undefined);
      }
    }
    return false;
  }
}

/** Reports whether the status that this node knows (`entry`) has something that the leader's copy of the task (`assigned`) lacks. */
function leaderLacksStatus(assigned: Task, entry: Entry): boolean {
  if (isAdvance(assigned.status.state, entry.status.state)) return true;
  if (lacksUnnamedVolumes(assigned.status, entry.status)) return true;
  return entry.status.state === 'running' && isUnhealthy(assigned) !== isUnhealthy(entry);
}
