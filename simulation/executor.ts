/**
 * The agent's `Executor` and `Controller` ports on a `SimulatedEngine`. The executor covers the engine as a whole, and a controller the
 * container of one task. Requests go through `engine.call`, which adds latency and faults.
 */

import {
  abortedError,
  type ContainerExit,
  type ContainerRun,
  type ContainerUsage,
  type Controller,
  EngineError,
  type Executor,
  type FoundContainer,
  type HealthVerdict,
  type ImagePull,
  type LogOptions,
  type LogSubject,
  NoContainer,
  onlyHealthy,
} from '../actors/agent/ports/executor.ts';
import { fetchErrorText, type FetchResult } from '../actors/agent/ports/fetch-result.ts';
import { type ControllerHooks, noHooks } from '../actors/agent/ports/hooks.ts';
import { EarlyExit, exitError } from '../actors/agent/task-status.ts';
import { toFrames, type LogChunk } from '../domain/monitoring/logs/frames.ts';
import type { ContainerStatus, NodeDescription, Task } from '../domain/model/objects.ts';
import { within } from '../lib/async.ts';
import { type Container, killed, type SimulatedEngine } from './container-engine.ts';

/** Creates the executor for a newly started agent. The engine may already have containers that this agent does not know. */
export const simulatedExecutor = (engine: SimulatedEngine): Executor =>
  new SimulatedExecutor(engine);

class SimulatedExecutor implements Executor {
  readonly #engine: SimulatedEngine;
  readonly usage?: NonNullable<Executor['usage']>;

  constructor(engine: SimulatedEngine) {
    this.#engine = engine;
    if (engine.isMeasured) this.usage = ({ id }, scope) => this.#usage(id, scope);
  }

  #usage(taskId: string, scope: AbortSignal): Promise<ContainerUsage> {
    return this.#engine.call('inspect', taskId, scope, () => {
      const container = this.#engine.get(taskId);
      return container === undefined
        ? new NoContainer(`of task ${taskId}`)
        : this.#engine.usageOf(container);
    });
  }

  describe(scope: AbortSignal): Promise<NodeDescription> {
    return this.#engine.call('inspect', '', scope, () => this.#engine.description);
  }

  controller(task: Task, hooks: ControllerHooks = noHooks): Controller {
    return new SimulatedController(this.#engine, task, hooks);
  }

  /** Returns a pull that never fetches anything, because the simulation has no registry. */
  imagePull(image: string): ImagePull {
    const engine = this.#engine;
    return {
      refresh: async () => false,
      isPresent: (scope) =>
        engine.call('inspect', '', scope, () => !engine.missingImages.has(image)),
      fetch: async () => ({ error: 'not found' }),
      bytes: () => 0,
    };
  }

  taskIds(nodeId: string, scope: AbortSignal): Promise<readonly string[]> {
    return this.#engine.call('inspect', '', scope, () =>
      [...this.#engine.all()].filter((c) => c.task.nodeId === nodeId).map((c) => c.task.id),
    );
  }

  removeOrphan(taskId: string, scope: AbortSignal): Promise<void> {
    return this.#engine.call('remove', taskId, scope, () => this.#engine.removeNow(taskId));
  }

  /** Streams a container's log. It ignores the options `since`, `timestamps` and `details`. */
  async *logs(
    task: LogSubject,
    options: LogOptions,
    scope: AbortSignal,
  ): AsyncIterable<Uint8Array> {
    const engine = this.#engine;
    try {
      const container = await engine.call('inspect', task.id, scope, () => engine.get(task.id));
      if (container === undefined) throw new NoContainer(`of task ${task.id}`);
      const wanted = ({ stream }: LogChunk): boolean => options[stream];
      // As in Docker, the tail is taken before the log is filtered by stream.
      const tail = options.tail === 'all' ? container.log.length : Number(options.tail);
      const first = container.log.slice(Math.max(0, container.log.length - tail));
      for (const chunk of first) if (wanted(chunk)) yield toFrames([chunk]);
      for (let at = container.log.length; options.follow;) {
        for (; at < container.log.length; at += 1) {
          const chunk = container.log[at];
          if (chunk !== undefined && wanted(chunk)) yield toFrames([chunk]);
        }
        if (container.state !== 'running') return;
        await engine.changed(container, scope);
      }
    } catch (error) {
      if (!scope.aborted) throw error;
    }
  }

  check(scope: AbortSignal): Promise<void> {
    return this.#engine.call('inspect', '', scope, () => undefined);
  }

  ready(scope: AbortSignal): Promise<void> {
    return this.#engine.ready(scope);
  }
}

class SimulatedController implements Controller {
  readonly #engine: SimulatedEngine;
  readonly #task: Task;
  readonly #hooks: ControllerHooks;
  /** A create or start that may still be in progress. As in the real controller, stop, kill and remove wait for it. */
  #pending: Promise<unknown> = Promise.resolve();
  /** Whether the container was stopped for being unhealthy. */
  #wasUnhealthy = false;

  constructor(engine: SimulatedEngine, task: Task, hooks: ControllerHooks) {
    this.#engine = engine;
    this.#task = task;
    this.#hooks = hooks;
  }

  async find(scope: AbortSignal): Promise<FoundContainer> {
    const container = await this.#inspect(scope);
    if (container === undefined) return { kind: 'absent' };
    if (container.state === 'running') return { kind: 'running', run: runOf(container) };
    return container.state === 'exited'
      ? { kind: 'exited', exit: this.#exitOf(container) }
      : { kind: 'created', container: createdOf(container) };
  }

  /** Creates the container. If the engine lacks the image, the `image` hook fetches it, and the creation is tried once more. */
  async prepare(scope: AbortSignal): Promise<ContainerStatus> {
    await this.#hooks.prepare(this.#task, host, scope);
    const pull = async (): Promise<FetchResult> => ({ error: 'not found' });
    // A task may be pinned to one exact build of a locally built image, which is then run by its ID.
    const pinned = await this.#hooks.pinnedImage(this.#task, { ...host, pull }, scope);
    try {
      return await this.#create(scope, pinned?.id);
    } catch (error) {
      const isImageMissing =
        error instanceof EngineError && error.message.startsWith('No such image');
      if (!isImageMissing) throw error;
      const result = await this.#hooks.image(this.#task, scope);
      if (result !== 'fetched')
        throw new EngineError(`${error.message}: ${fetchErrorText(result)}`, false);
      return this.#create(scope);
    }
  }

  async #create(scope: AbortSignal, imageId?: string): Promise<ContainerStatus> {
    return createdOf(
      await this.#runAsPending('create', scope, () => this.#engine.createNow(this.#task, imageId)),
    );
  }

  async start(scope: AbortSignal): Promise<ContainerRun> {
    const container = await this.#inspect(scope);
    if (container === undefined) throw this.#noContainerError();
    if (container.state === 'created')
      await this.#runAsPending('start', scope, () => this.#engine.startNow(container));
    const run = await this.#watch(scope, (current) => this.#runIfStarted(current));
    await this.#hooks.started(this.#task, scope);
    return run;
  }

  /**
   * Returns the container's run if it has started, or undefined while it is still starting.
   *
   * A container has started once it is healthy, or at once if it has no health check. If a container with a health check exits with
   * an error before it is seen healthy, the start fails. Any other exit counts as a successful start, and `wait` reports the exit.
   */
  #runIfStarted(container: Container | undefined): ContainerRun | undefined {
    if (container === undefined) throw this.#noContainerError();
    const hasHealthCheck = container.health !== 'none';
    if (container.state === 'running')
      return !hasHealthCheck || container.health === 'healthy' ? runOf(container) : undefined;
    const exit = this.#exitOf(container);
    if (hasHealthCheck && exitError(exit) !== undefined) throw new EarlyExit(exit);
    return runOf(container);
  }

  wait(scope: AbortSignal, tolerates?: HealthVerdict): Promise<ContainerExit> {
    const exitIn = (container: Container | undefined): ContainerExit | undefined => {
      if (container === undefined)
        return {
          container: { id: '', pid: 0, exitCode: killed },
          reason: 'container destroyed',
        };
      return container.state === 'exited' ? this.#exitOf(container) : undefined;
    };
    return this.#watch(scope, exitIn, tolerates);
  }

  async shutdown(scope: AbortSignal): Promise<ContainerExit | undefined> {
    await this.#pending;
    await this.#hooks.stopping(this.#task, scope);
    const container = await this.#engine.call('stop', this.#task.id, scope, () => {
      const found = this.#engine.get(this.#task.id);
      if (found !== undefined) this.#engine.stopNow(found);
      return found;
    });
    return container === undefined || container.state === 'created' ? undefined : this.wait(scope);
  }

  async kill(scope: AbortSignal): Promise<void> {
    await this.#pending;
    await this.#engine.call('remove', this.#task.id, scope, () =>
      this.#engine.killNow(this.#task.id),
    );
  }

  async remove(scope: AbortSignal): Promise<void> {
    await this.#pending;
    await this.#engine.call('remove', this.#task.id, scope, () =>
      this.#engine.removeNow(this.#task.id),
    );
  }

  /** Runs a create or start call as `#pending`. An aborted scope rejects at once, but the call itself continues. */
  async #runAsPending<T>(
    operation: 'create' | 'start',
    scope: AbortSignal,
    act: () => T | EngineError,
  ): Promise<T> {
    if (scope.aborted) throw abortedError();
    const work = this.#engine.call(operation, this.#task.id, undefined, act);
    this.#pending = work.catch(() => undefined);
    return within(scope, work, abortedError);
  }

  #inspect(scope: AbortSignal): Promise<Container | undefined> {
    return this.#engine.call('inspect', this.#task.id, scope, () =>
      this.#engine.get(this.#task.id),
    );
  }

  /**
   * Waits until `decide`, which is called after each change of the container, returns a result. Meanwhile it passes each health check's
   * result to `tolerates`, and stops the container as unhealthy if that returns false.
   */
  async #watch<T>(
    scope: AbortSignal,
    decide: (container: Container | undefined) => T | undefined,
    tolerates = onlyHealthy,
  ): Promise<T> {
    for (;;) {
      if (scope.aborted) throw abortedError();
      await this.#engine.ready(scope);
      const container = this.#engine.get(this.#task.id);
      const result = decide(container);
      if (result !== undefined || container === undefined) return result as T;
      // A container that has exited, or is already being stopped as unhealthy, is not judged again.
      const health =
        container.state === 'running' && !this.#wasUnhealthy ? container.health : 'none';
      const isChecked = health === 'healthy' || health === 'unhealthy';
      if (isChecked && !tolerates(health === 'healthy')) {
        this.#wasUnhealthy = true;
        await this.#hooks.stopping(this.#task, scope);
        this.#engine.stopNow(container);
      } else {
        if (health === 'unhealthy') this.#engine.pollHealth(container);
        await this.#engine.changed(container, scope);
      }
    }
  }

  #exitOf({ id, exitCode, outOfMemory }: Container): ContainerExit {
    const container = { id, pid: 0, exitCode };
    if (exitCode !== 0 && outOfMemory) return { container, reason: 'out of memory' };
    return this.#wasUnhealthy ? { container, reason: 'unhealthy container' } : { container };
  }

  #noContainerError(): EngineError {
    return new NoContainer(`${this.#task.serviceName}.${this.#task.id}`);
  }
}

const host = {
  node: { Hostname: 'host', Platform: { Architecture: 'x86_64', OS: 'linux' } },
  root: { uid: 0, gid: 0 },
};

const createdOf = ({ id }: Container): ContainerStatus => ({ id, pid: 0, exitCode: 0 });

const runOf = ({ id, pid, exitCode, ports }: Container): ContainerRun => ({
  container: { id, pid, exitCode },
  ports,
});
