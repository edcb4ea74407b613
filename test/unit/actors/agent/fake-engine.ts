import {
  type ContainerExit,
  type ContainerRun,
  type ContainerUsage,
  type Controller,
  EngineError,
  type Executor,
  type FoundContainer,
} from '../../../../actors/agent/ports/executor.ts';
import { type ControllerHooks, noHooks } from '../../../../actors/agent/ports/hooks.ts';
import { frame } from '../../../../domain/monitoring/logs/frames.ts';
import type { NodeDescription, Task } from '../../../../domain/model/objects.ts';

interface Container {
  state: 'created' | 'running' | 'exited';
  exitCode: number;
  reason?: string;
  kind?: ContainerExit['kind'];
}
type Call = keyof Controller;

export const description: NodeDescription = {
  hostname: 'host',
  platform: { architecture: 'x86_64', os: 'linux' },
  resources: { nanoCpus: 1e9, memoryBytes: 1e9 },
  engine: { version: '28.5.2', labels: {}, plugins: [] },
};

/** An engine with just the behaviour that the ports promise; it counts calls and can be away or stubborn. */
export class FakeEngine implements Executor {
  readonly containers = new Map<string, Container>();
  /** Every call that reached the engine: `start t1`. */
  readonly calls: string[] = [];
  description = description;
  /** Throws in the named call, once per entry. */
  readonly failures = new Map<Call, unknown[]>();
  /** Calls that never answer, unless they are aborted. */
  readonly stuck = new Set<Call>();
  /** The calls of these that were aborted. */
  readonly cut: Call[] = [];
  /** Takes questions after its health and does not answer them. */
  hangs = false;
  /** Reported with each start. */
  warning: string | undefined;
  #away = false;
  readonly #changed = new Set<() => void>();

  imagePull(): never {
    throw new Error('this engine has no images');
  }

  set away(away: boolean) {
    this.#away = away;
    this.#change();
  }

  /** The container ends by itself. */
  exit(taskId: string, exitCode: number, reason?: string): void {
    const container = this.containers.get(taskId);
    if (container === undefined) throw new Error(`no container ${taskId}`);
    Object.assign(container, { state: 'exited', exitCode, reason });
    this.#change();
  }

  /** A container that an earlier daemon has left. */
  leave(taskId: string, state: Container['state'], exitCode = 0): void {
    this.containers.set(taskId, { state, exitCode });
  }

  count(call: string): number {
    return this.calls.filter((c) => c === call).length;
  }

  async describe(): Promise<NodeDescription> {
    if (this.#away) throw away();
    return this.description;
  }

  async taskIds(): Promise<readonly string[]> {
    if (this.#away) throw away();
    return [...this.containers.keys()];
  }

  async removeOrphan(taskId: string): Promise<void> {
    this.calls.push(`orphan ${taskId}`);
    this.containers.delete(taskId);
  }

  /** Each container uses half a processor, and 1,000 bytes. */
  async usage({ id }: Task): Promise<ContainerUsage> {
    this.calls.push(`usage ${id}`);
    const at = this.count(`usage ${id}`) * 10_000;
    return { at, cpuMs: at / 2, memoryBytes: 1_000 };
  }

  async check(scope: AbortSignal): Promise<void> {
    if (this.hangs) await this.#until(() => !this.hangs, scope);
    if (this.#away) throw away();
  }

  async ready(scope: AbortSignal): Promise<void> {
    this.calls.push('ready');
    await this.#until(() => !this.#away, scope);
  }

  async *logs(task: Task): AsyncIterable<Uint8Array> {
    yield frame(1, new TextEncoder().encode(`${task.id}\n`));
  }

  controller(task: Task, hooks: ControllerHooks = noHooks): Controller {
    const { id } = task;
    return {
      find: (scope) => this.#call('find', id, scope, () => this.#find(id)),
      prepare: (scope) =>
        this.#call('prepare', id, scope, async () => {
          await hooks.prepare(task, host, scope);
          if (!this.containers.has(id)) this.leave(id, 'created');
          return created(id);
        }),
      start: (scope) =>
        this.#call('start', id, scope, async () => {
          const started = this.#start(id);
          await hooks.starting(task, scope);
          await hooks.started(task, scope);
          return started;
        }),
      wait: (scope) => this.#call('wait', id, scope, () => this.#wait(id, scope)),
      shutdown: (scope) =>
        this.#call('shutdown', id, scope, async () => {
          await hooks.stopping(task, scope);
          return this.#shutdown(id);
        }),
      kill: (scope) => this.#call('kill', id, scope, () => void this.#shutdown(id)),
      remove: (scope) => this.#call('remove', id, scope, () => void this.containers.delete(id)),
    };
  }

  async #call<T>(
    call: Call,
    id: string,
    scope: AbortSignal,
    run: () => T | Promise<T>,
  ): Promise<T> {
    if (this.#away) throw away();
    this.calls.push(`${call} ${id}`);
    if (this.stuck.has(call)) {
      scope.addEventListener('abort', () => this.cut.push(call), { once: true });
      await this.#until(() => !this.stuck.has(call), scope);
    }
    const failure = this.failures.get(call)?.shift();
    if (failure !== undefined) throw failure;
    return run();
  }

  #find(id: string): FoundContainer {
    const container = this.containers.get(id);
    switch (container?.state) {
      case undefined:
        return { kind: 'absent' };
      case 'created':
        return { kind: 'created', container: created(id) };
      case 'running':
        return { kind: 'running', run: run(id) };
      case 'exited':
        return { kind: 'exited', exit: exit(id, container) };
    }
  }

  #start(id: string): ContainerRun {
    const container = this.containers.get(id);
    if (container === undefined || container.state === 'exited')
      throw new EngineError(`cannot start ${id}`, false);
    if (container.state === 'created') this.calls.push(`run ${id}`);
    container.state = 'running';
    return { ...run(id), ...(this.warning !== undefined && { warning: this.warning }) };
  }

  async #wait(id: string, scope: AbortSignal): Promise<ContainerExit> {
    const ended = (): Container | undefined => {
      if (this.#away) throw away();
      const container = this.containers.get(id);
      return container?.state === 'exited' ? container : undefined;
    };
    await this.#until(() => ended() !== undefined, scope);
    return exit(id, ended() as Container);
  }

  #shutdown(id: string): ContainerExit | undefined {
    const container = this.containers.get(id);
    if (container === undefined || container.state === 'created') return undefined;
    if (container.state === 'running') this.exit(id, 143);
    return exit(id, container);
  }

  async #until(condition: () => boolean, scope: AbortSignal): Promise<void> {
    while (!condition()) {
      await new Promise<void>((resolve, reject) => {
        if (scope.aborted) return reject(new Error('aborted'));
        const stop = (): void => reject(new Error('aborted'));
        this.#changed.add(resolve);
        scope.addEventListener('abort', stop, { once: true });
      });
    }
  }

  #change(): void {
    const waiting = [...this.#changed];
    this.#changed.clear();
    for (const wake of waiting) wake();
  }
}

const host = {
  node: { Hostname: 'host', Platform: { Architecture: 'x86_64', OS: 'linux' } },
  root: { uid: 0, gid: 0 },
};
const away = (): EngineError => new EngineError('engine is away', true);
const created = (id: string) => ({ id: `c-${id}`, pid: 0, exitCode: 0 });
const run = (id: string): ContainerRun => ({
  container: { id: `c-${id}`, pid: 7, exitCode: 0 },
  ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'host' }],
});
const exit = (id: string, { exitCode, reason, kind }: Container): ContainerExit => {
  const container = { id: `c-${id}`, pid: 0, exitCode };
  return { container, ...(reason !== undefined && { reason }), ...(kind && { kind }) };
};
