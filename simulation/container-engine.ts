import { createHash } from 'node:crypto';
import { abortedError, type ContainerUsage, EngineError } from '../actors/agent/ports/executor.ts';
import type { LogChunk } from '../domain/monitoring/logs/frames.ts';
import type { NodeDescription, Task } from '../domain/model/objects.ts';
import type { PortConfig } from '../domain/model/spec.ts';
import type { Clock } from '../lib/clock.ts';

/** What a simulated container does. By default it runs until it is stopped, and then exits with code 0. */
export interface Program {
  /** Why the engine cannot start it. */
  readonly broken?: string;
  readonly output?: readonly { readonly stream: 'stdout' | 'stderr'; readonly text: string }[];
  readonly exit?: {
    readonly afterMs: number;
    readonly code: number;
    readonly outOfMemory?: boolean;
  };
  /** The exit code at the stop signal. With `ignored`, the container keeps running, and is killed when the grace period is over. */
  readonly stop?: number | 'ignored';
  /** Absent: no health check. `sick later` is healthy at first. */
  readonly health?: 'healthy' | 'unhealthy' | 'sick later';
}

type Operation = 'inspect' | 'create' | 'start' | 'stop' | 'remove';
export interface SimulatedEngineOptions {
  readonly clock: Clock;
  /** A seeded source of randomness. It decides latencies, and whether calls that a dying engine interrupts take effect. */
  readonly random: () => number;
  readonly program?: (task: Task, imageId?: string) => Program;
  readonly description?: Partial<NodeDescription>;
  /** Shortest and longest time of a call, ms. */
  readonly latencyMs?: Partial<Readonly<Record<Operation, readonly [number, number]>>>;
  /**
   * Gives containers distinct short IDs. Otherwise all containers have the same short ID, and managers then store the container and
   * exit code of only one task.
   */
  readonly hasDistinctIds?: boolean;
  /** Returns the CPU cores that a running task currently uses. Without it, the executor does not offer `usage`. */
  readonly cpusOf?: (task: Task) => number;
}

export interface Container {
  readonly id: string;
  readonly task: Task;
  readonly program: Program;
  readonly ports: PortConfig[];
  readonly log: LogChunk[];
  readonly watchers: Set<() => void>;
  state: 'created' | 'running' | 'exited' | 'removed';
  pid: number;
  exitCode: number;
  outOfMemory: boolean;
  health: 'none' | 'starting' | 'healthy' | 'unhealthy';
  /** The CPU time that the container had used at the last usage query. */
  used: { readonly at: number; readonly cpuMs: number };
}

const latenciesMs: Readonly<Record<Operation, readonly [number, number]>> = {
  inspect: [0.5, 3],
  create: [20, 80],
  start: [80, 300],
  stop: [20, 60],
  remove: [10, 60],
};
/** How long a health check takes to give its result, ms. */
const probeMs = 100;
/** The exit code after SIGKILL. */
export const killed = 137;
const stopGraceMsDefault = 10_000;
const dynamicPortMin = 32_768;

const unavailableError = (): EngineError => new EngineError('the engine is unavailable', true);

/**
 * A container engine in memory. It outlives its executors (`simulatedExecutor`), as a real one outlives the agent.
 *
 * Tests use the first group of methods to inject faults. The engine can be *down*, so that calls fail, or it can *hang*, so that calls
 * wait. Containers keep running in both cases. Executors use the second group: the `…Now` methods change a container at once, and `call`
 * wraps them with latency and those faults.
 */
export class SimulatedEngine {
  /** How often each task's container was started. More than once is a bug in the code that drives the engine. */
  readonly starts = new Map<string, number>();
  /** References that neither the engine nor a registry has. */
  readonly missingImages = new Set<string>();
  /** A fault-injection hook that runs before every call takes effect. If it returns an error, the call fails with it. */
  interfere: (operation: Operation, taskId: string) => EngineError | undefined = () => undefined;
  readonly #options: SimulatedEngineOptions;
  readonly #containers = new Map<string, Container>();
  readonly #boundPorts = new Set<string>();
  readonly #whenUp = new Set<() => void>();
  #isUp = true;
  #hangs = false;
  /** Increases whenever the engine goes down, comes up or resumes, so that a checker can notice an outage between two samples. */
  comebacks = 0;
  /** The calls that a hanging engine completes when it resumes. */
  readonly #hangingCalls = new Set<() => void>();
  /** One counter from which container IDs, process IDs and dynamic ports are derived. */
  #serial = 0;

  constructor(options: SimulatedEngineOptions) {
    this.#options = options;
  }

  /** Reports whether the engine responds to calls. */
  get isUp(): boolean {
    return this.#isUp && !this.#hangs;
  }

  /** Returns the state of every container, by task ID. */
  states(): ReadonlyMap<string, Container['state']> {
    return new Map([...this.#containers].map(([id, { state }]) => [id, state]));
  }

  // ---------------------------------------------------------------- faults

  /** Takes the engine down, so that calls fail. Containers keep running. */
  down(): void {
    this.#isUp = false;
    this.resume();
  }

  /** Makes the engine hang: it accepts calls, but neither acts nor responds. Containers keep running. */
  hang(): void {
    this.#hangs = true;
  }

  /** Ends a hang, and completes the calls that were held meanwhile. If the engine is down, those calls fail. */
  resume(): void {
    this.#hangs = false;
    this.comebacks += 1;
    const calls = [...this.#hangingCalls];
    this.#hangingCalls.clear();
    for (const resumeCall of calls) resumeCall();
    if (this.#isUp) this.#wakeAll();
  }

  up(): void {
    this.#isUp = true;
    this.comebacks += 1;
    this.#wakeAll();
  }

  #wakeAll(): void {
    const waiting = [...this.#whenUp];
    this.#whenUp.clear();
    for (const wake of waiting) wake();
    for (const container of this.#containers.values()) this.#notifyWatchers(container);
  }

  /** Simulates a power failure: every container exits but still exists. The engine stays down. */
  powerOff(): void {
    this.down();
    for (const container of this.#containers.values()) this.#exit(container, killed);
  }

  /** Makes a running container exit by itself with this code. */
  crash(taskId: string, exitCode: number): void {
    this.#exit(this.#requireContainer(taskId), exitCode);
  }

  exhaustMemory(taskId: string): void {
    const container = this.#requireContainer(taskId);
    container.outOfMemory = true;
    this.#exit(container, killed);
  }

  setHealth(taskId: string, health: 'healthy' | 'unhealthy'): void {
    const container = this.#requireContainer(taskId);
    container.health = health;
    this.#notifyWatchers(container);
  }

  /** Removes a container without the agent's knowledge, as `docker rm -f` would. */
  destroy(taskId: string): void {
    this.removeNow(taskId);
  }

  print(taskId: string, stream: 'stdout' | 'stderr', text: string): void {
    const container = this.#requireContainer(taskId);
    const data = new TextEncoder().encode(`${text}\n`);
    container.log.push({ stream, data });
    this.#notifyWatchers(container);
  }

  // ------------------------------------------- the engine's side of the calls

  get description(): NodeDescription {
    const { hostname = 'simulated' } = this.#options.description ?? {};
    return {
      hostname,
      wireguardKey: createHash('sha256').update(hostname).digest('base64'),
      platform: { architecture: 'x86_64', os: 'linux' },
      resources: { nanoCpus: 4e9, memoryBytes: 8 * 1024 ** 3 },
      engine: { version: '28.5.2', labels: {}, plugins: [] },
      ...this.#options.description,
    };
  }

  get isMeasured(): boolean {
    return this.#options.cpusOf !== undefined;
  }

  /** Updates and returns a container's cumulative usage, assuming that its current rate has held since the last query. */
  usageOf(container: Container): ContainerUsage {
    const at = this.#options.clock.now();
    const cpus = this.#options.cpusOf?.(container.task) ?? 0;
    const cpuMs = container.used.cpuMs + cpus * (at - container.used.at);
    container.used = { at, cpuMs };
    return { ...container.used, memoryBytes: 0 };
  }

  /** Returns the share of the node's CPUs that containers currently use. */
  load(): number {
    const running = [...this.all()].filter(({ state }) => state === 'running');
    const cpus = running.reduce((sum, { task }) => sum + (this.#options.cpusOf?.(task) ?? 0), 0);
    return Math.min(1, cpus / (this.description.resources.nanoCpus / 1e9));
  }

  get(taskId: string): Container | undefined {
    return this.#containers.get(taskId);
  }

  all(): Iterable<Container> {
    return this.#containers.values();
  }

  /**
   * Simulates one API call, running `act` after a random latency. An engine that is down rejects the call; if it goes down meanwhile,
   * `act` may or may not have run. Aborting the scope rejects the call but does not cancel its effect.
   */
  call<T>(
    operation: Operation,
    taskId: string,
    scope: AbortSignal | undefined,
    act: () => T | EngineError,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      if (scope?.aborted === true) return reject(abortedError());
      if (!this.#isUp) return reject(unavailableError());
      const abort = (): void => reject(abortedError());
      scope?.addEventListener('abort', abort, { once: true });
      const respond = (): void => {
        if (this.#hangs) {
          this.#hangingCalls.add(respond);
          return;
        }
        scope?.removeEventListener('abort', abort);
        // The engine went down during the call. The caller gets an error either way, but half of such calls take effect.
        const wasCut = !this.#isUp;
        if (wasCut && this.#options.random() < 0.5) return reject(unavailableError());
        const result = this.interfere(operation, taskId) ?? act();
        if (wasCut) reject(unavailableError());
        else if (result instanceof EngineError) reject(result);
        else resolve(result);
      };
      this.#after(this.#latency(operation), respond);
    });
  }

  /** Creates the task's container unless it exists. Like the other `…Now` methods, it acts at once; `call` adds latency and faults. */
  createNow(task: Task, imageId?: string): Container | EngineError {
    const image = task.spec.ContainerSpec.Image;
    if (this.missingImages.has(image)) return new EngineError(`No such image: ${image}`, false);
    const existing = this.#containers.get(task.id);
    if (existing !== undefined) return existing;
    const program = this.#options.program?.(task, imageId) ?? {};
    this.#serial += 1;
    const container: Container = {
      id: this.#options.hasDistinctIds
        ? createHash('sha256').update(`${task.id} ${this.#serial}`).digest('hex')
        : this.#serial.toString(16).padStart(64, '0'),
      task,
      program,
      ports: [],
      log: [],
      watchers: new Set(),
      state: 'created',
      pid: 0,
      exitCode: 0,
      outOfMemory: false,
      health: 'none',
      used: { at: this.#options.clock.now(), cpuMs: 0 },
    };
    this.#containers.set(task.id, container);
    return container;
  }

  startNow(container: Container): EngineError | undefined {
    if (container.state === 'running') return undefined;
    const { program, task } = container;
    const problem = program.broken ?? this.#bindPorts(container);
    if (problem !== undefined)
      return new EngineError(`starting container failed: ${problem}`, false);
    this.starts.set(task.id, (this.starts.get(task.id) ?? 0) + 1);
    this.#serial += 1;
    container.state = 'running';
    container.pid = 1_000 + this.#serial;
    for (const { stream, text } of program.output ?? []) this.print(task.id, stream, text);
    if (program.health !== undefined) this.#scheduleHealthResults(container, program.health);
    const { exit } = program;
    if (exit !== undefined)
      this.#after(exit.afterMs, () => {
        if (container.state !== 'running') return;
        container.outOfMemory = exit.outOfMemory === true;
        this.#exit(container, exit.code);
      });
    return undefined;
  }

  /** Stops a container, and returns how many ms it takes to exit. */
  stopNow(container: Container): number {
    const { stop = 0 } = container.program;
    const { StopGracePeriod } = container.task.spec.ContainerSpec;
    if (container.state !== 'running') return 0;
    if (stop !== 'ignored') {
      this.#exit(container, stop);
      return 0;
    }
    const graceMs =
      StopGracePeriod === undefined ? stopGraceMsDefault : Math.trunc(StopGracePeriod / 1e9) * 1e3;
    this.#after(graceMs, () => this.#exit(container, killed));
    return graceMs;
  }

  killNow(taskId: string): void {
    const container = this.#containers.get(taskId);
    if (container !== undefined) this.#exit(container, killed);
  }

  removeNow(taskId: string): void {
    const container = this.#containers.get(taskId);
    if (container === undefined) return;
    this.#exit(container, killed);
    container.state = 'removed';
    this.#containers.delete(taskId);
    this.#notifyWatchers(container);
  }

  /** Resolves at the next change of the container that the engine can report. */
  changed(container: Container, scope: AbortSignal): Promise<void> {
    return this.#waitIn(container.watchers, scope);
  }

  /** Wakes the container's watchers after 2 s, which is the real controller's interval between two health inspections. */
  pollHealth(container: Container): void {
    this.#after(2_000, () => this.#notifyWatchers(container));
  }

  /** Resolves as soon as the engine responds to calls. */
  ready(scope: AbortSignal): Promise<void> {
    return this.isUp && !scope.aborted ? Promise.resolve() : this.#waitIn(this.#whenUp, scope);
  }

  /** Adds a callback to `wakers`, and resolves when that callback is called. Rejects if the scope aborts first. */
  #waitIn(wakers: Set<() => void>, scope: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (scope.aborted) return reject(abortedError());
      const abort = (): void => {
        wakers.delete(wake);
        reject(abortedError());
      };
      const wake = (): void => {
        wakers.delete(wake);
        scope.removeEventListener('abort', abort);
        resolve();
      };
      wakers.add(wake);
      scope.addEventListener('abort', abort, { once: true });
    });
  }

  /** Wakes a container's watchers. An engine that is down reports nothing, so `up` wakes them all later. */
  #notifyWatchers(container: Container): void {
    if (this.isUp) for (const wake of container.watchers) wake();
  }

  /** Makes a running container exit, and frees its ports. */
  #exit(container: Container, exitCode: number): void {
    if (container.state !== 'running') return;
    container.state = 'exited';
    container.exitCode = exitCode;
    container.pid = 0;
    // Docker reports every exited container with a health check as unhealthy.
    if (container.health !== 'none') container.health = 'unhealthy';
    for (const port of container.ports) this.#boundPorts.delete(bindingOf(port));
    this.#notifyWatchers(container);
  }

  /** Binds the task's host-mode ports. If a port is taken, binds nothing and returns Docker's error message. */
  #bindPorts(container: Container): string | undefined {
    const wanted = (container.task.endpoint?.Ports ?? []).filter((p) => p.PublishMode === 'host');
    const taken = wanted.find((port) => this.#boundPorts.has(bindingOf(port)));
    if (taken !== undefined)
      return `Bind for 0.0.0.0:${taken.PublishedPort} failed: port is already allocated`;
    for (const port of wanted) {
      const PublishedPort = port.PublishedPort || this.#allocateDynamicPort();
      container.ports.push({ ...port, PublishedPort });
      this.#boundPorts.add(bindingOf({ ...port, PublishedPort }));
    }
    return undefined;
  }

  #allocateDynamicPort(): number {
    this.#serial += 1;
    return dynamicPortMin + this.#serial;
  }

  #scheduleHealthResults(container: Container, health: NonNullable<Program['health']>): void {
    const turn = (to: 'healthy' | 'unhealthy') => (): void => {
      if (container.state === 'running') this.setHealth(container.task.id, to);
    };
    container.health = 'starting';
    this.#after(probeMs, turn(health === 'unhealthy' ? 'unhealthy' : 'healthy'));
    if (health === 'sick later') this.#after(2 * probeMs, turn('unhealthy'));
  }

  #latency(operation: Operation): number {
    const [min, max] = this.#options.latencyMs?.[operation] ?? latenciesMs[operation];
    return min + (max - min) * this.#options.random();
  }

  #after(ms: number, run: () => void): void {
    this.#options.clock.setTimeout(run, ms);
  }

  #requireContainer(taskId: string): Container {
    const container = this.#containers.get(taskId);
    if (container === undefined) throw new Error(`no container of task ${taskId}`);
    return container;
  }
}

const bindingOf = (port: PortConfig): string => `${port.PublishedPort}/${port.Protocol}`;
