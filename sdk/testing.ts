/// <reference lib="esnext.disposable" preserve="true" />
/** `natswarm/sdk/testing`: a swarm in the test's process, with natswarm's own manager and agents and simulated containers. */
import type { Manager } from '../actors/manager/manager.ts';
import { jobNameOf } from '../api/operations/dispatch.ts';
import { nodeGivenUp, nodesSilent } from '../domain/orchestration/sessions/node-status.ts';
import { Fault } from '../domain/common/errors.ts';
import type { Client } from '../domain/model/client.ts';
import type { Task } from '../domain/model/objects.ts';
import { isWanted } from '../domain/common/task-state.ts';
import { pause, systemClock } from '../lib/clock.ts';
import { type SimulatedNode, SimulatedSwarm } from '../simulation/swarm.ts';
import { printOutput } from '../simulation/task-output.ts';
import { SwarmError } from './errors.ts';
import { ClientLink, type ConnectOptions } from './link.ts';
import { Swarm } from './mod.ts';

export interface TestSwarmOptions {
  /** The number of nodes, named `node-1`, `node-2` and so on. The first is the manager. Default: 1. */
  readonly nodes?: number;
}

/** The bus client as which `TestSwarm.connect` connects. */
export interface TestClient extends ConnectOptions {
  /** Connections with the same name are replicas of one program, and need the same permissions. */
  readonly name: string;
  /** Permissions, as for `natswarm client create --allow`. */
  readonly allow: readonly string[];
}

/** Options of `completeJob` and `failJob`. */
export interface TestJobOutput {
  /** The key of a dispatched job. The name is then that of its template. */
  readonly key?: string | number | undefined;
  /** Lines of standard output. */
  readonly logs?: readonly string[] | undefined;
}

const nodesMax = 100;
/** Longer than the default restart delay of a task, which is 5 s. */
const timeoutMs = 15_000;
const pollMs = 2;

/** A swarm for tests. Containers run nothing, and keep running until they are stopped or made to fail. Methods reject with a `SwarmError`. */
export class TestSwarm {
  readonly #swarm: SimulatedSwarm;
  readonly #manager: Manager;
  readonly #connections: Swarm[] = [];
  readonly #clients = new Map<string, Promise<Client>>();
  readonly #closed = new AbortController();

  private constructor(swarm: SimulatedSwarm, manager: Manager) {
    this.#swarm = swarm;
    this.#manager = manager;
  }

  /** Starts a swarm, and resolves when all of its nodes are ready. */
  static async start({ nodes = 1 }: TestSwarmOptions = {}): Promise<TestSwarm> {
    if (!Number.isInteger(nodes) || nodes < 1 || nodes > nodesMax)
      throw new SwarmError('InvalidArgument', `nodes must be an integer from 1 to ${nodesMax}`);
    const swarm = new SimulatedSwarm(nodes);
    try {
      const started = new TestSwarm(swarm, await swarm.start());
      await started.#until('all nodes are ready', () =>
        swarm.nodes.every((node) => started.#stateOf(node) === 'ready'),
      );
      return started;
    } catch (error) {
      swarm.stop();
      throw error;
    }
  }

  /** Connects as a bus client, which is created at its first connection. Use the result like that of `Swarm.connect`. */
  async connect({ name, allow, onWarning }: TestClient): Promise<Swarm> {
    this.#requireOpen();
    const creating = this.#clients.get(name) ?? this.#createClient(name, allow);
    this.#clients.set(name, creating);
    const client = await creating;
    this.#requireOpen();
    if (client.spec.Allow.toSorted().join() !== allow.toSorted().join())
      throw new SwarmError('AlreadyExists', `client ${name} already exists with other permissions`);
    const connection = new Swarm(
      new ClientLink(client.id, this.#swarm.connect(client), { onWarning }),
    );
    this.#connections.push(connection);
    return connection;
  }

  /**
   * Makes a task's container exit, and resolves with the task's ID when the swarm has recorded that. Waits up to 15 s for the task to run.
   * @param target a task's ID, or a service's name or ID for any of its tasks
   */
  async failTask(target: string, exitCode = 1): Promise<string> {
    checkFailureCode(exitCode);
    const view = this.#manager.view();
    if (!(view.service(target) ?? view.serviceByName(target) ?? view.task(target)))
      throw new SwarmError('NotFound', `no service or task ${target}`);
    return this.#exit(target, exitCode);
  }

  /** Makes a task of the job print the lines and exit with code 0. Waits up to 15 s for the job to be created and to run. */
  async completeJob(name: string, { key, logs }: TestJobOutput = {}): Promise<void> {
    await this.#exit(jobName(name, key), 0, logs);
  }

  /** Makes a task of the job print the lines and exit with a nonzero code, 1 by default. It waits like `completeJob`. */
  async failJob(
    name: string,
    { key, exitCode = 1, logs }: TestJobOutput & { readonly exitCode?: number | undefined } = {},
  ): Promise<void> {
    checkFailureCode(exitCode);
    await this.#exit(jobName(name, key), exitCode, logs);
  }

  /** Waits for a running task of the target, makes its container print `logs` and exit, and resolves with the task's ID once recorded. */
  async #exit(target: string, exitCode: number, logs: readonly string[] = []): Promise<string> {
    const view = this.#manager.view();
    const tasks = (): readonly (Task | undefined)[] => {
      const service = view.service(target) ?? view.serviceByName(target);
      return service ? [...view.tasksOfService(service.id)] : [view.task(target)];
    };
    const isRunning = (task: Task | undefined): boolean => task?.status.state === 'running';
    // Ends the task's container and returns the task's ID. Does nothing unless the task should run and its container is running.
    const crash = (task: Task | undefined): string | undefined => {
      if (!task || !isWanted(task.desired) || !isRunning(task)) return undefined;
      const engine = this.#swarm.nodes.find(({ id }) => id === task.nodeId)?.engine;
      if (engine?.get(task.id)?.state !== 'running') return undefined;
      printOutput(engine, task.id, logs);
      engine.crash(task.id, exitCode);
      return task.id;
    };
    let id = '';
    // Ends the first of the target's containers that is running, stores its task's ID in `id`, and returns whether there was one.
    const tryCrashOne = (): boolean => {
      for (const task of tasks()) {
        id = crash(task) ?? '';
        if (id !== '') return true;
      }
      return false;
    };
    await this.#until(`a task of ${target} is running`, tryCrashOne);
    await this.#until(`task ${id} has exited`, () => !isRunning(view.task(id)));
    return id;
  }

  /**
   * Makes all further tasks with this image fail to start, so that an update to it pauses or rolls back. Write the image as in the spec.
   */
  failImage(image: string): void {
    this.#swarm.brokenImages.add(image);
  }

  /**
   * Cuts a node's power, and resolves when the swarm reports it as down. The manager keeps working even if its node is lost.
   * @param node its ID or hostname
   */
  async loseNode(node: string): Promise<void> {
    const found = this.#swarm.nodes.find(({ id, hostname }) => node === id || node === hostname);
    if (found === undefined) throw new SwarmError('NotFound', `node ${node} not found`);
    this.#requireOpen();
    found.process.kill();
    found.engine.powerOff();
    // The node is marked as silent directly instead of waiting for missed heartbeats. A leader never declares its own node silent, and
    // gives a node that falls silent right after its start time to reconnect.
    await this.#manager.propose((view, { now }) => ({
      changes: nodesSilent(view, [found.id], now, () => false),
      result: undefined,
    }));
    // a test should not have to wait for grace periods
    await this.#manager.propose((view) => {
      const lost = view.node(found.id);
      return { changes: lost ? [nodeGivenUp(lost)] : [], result: undefined };
    });
  }

  /** Closes all connections and stops the swarm. Afterwards nothing of it keeps the process alive. */
  async close(): Promise<void> {
    this.#closed.abort();
    // actors and consumers store their state while they stop
    await Promise.allSettled(this.#connections.splice(0).map((connection) => connection.close()));
    this.#swarm.stop();
    this.#requireWorking();
  }

  /** Calls `close`, at the end of the block of an `await using` declaration. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #createClient(Name: string, Allow: readonly string[]): Promise<Client> {
    try {
      const { result } = await this.#manager.command('client.create', { spec: { Name, Allow } });
      return this.#manager.view().get('client', (result as Pick<Client, 'id'>).id) as Client;
    } catch (error) {
      this.#clients.delete(Name);
      throw error instanceof Fault ? new SwarmError(error.code, error.message) : error;
    }
  }

  #stateOf({ id }: SimulatedNode): string | undefined {
    return this.#manager.view().node(id)?.status.state;
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    const end = systemClock.now() + timeoutMs;
    for (;;) {
      this.#requireOpen();
      if (condition()) return;
      if (systemClock.now() > end)
        throw new SwarmError('DeadlineExceeded', `timed out waiting until ${what}`);
      await pause(systemClock, pollMs, this.#closed.signal);
    }
  }

  #requireOpen(): void {
    if (this.#closed.signal.aborted)
      throw new SwarmError('FailedPrecondition', 'the testing swarm is closed');
    this.#requireWorking();
  }

  #requireWorking(): void {
    const { failure } = this.#swarm;
    if (failure !== undefined)
      throw new SwarmError('Internal', `the testing swarm has crashed: ${failure}`);
  }
}

const jobName = (name: string, key: TestJobOutput['key']): string =>
  key === undefined ? name : jobNameOf(name, String(key));

function checkFailureCode(exitCode: number): void {
  if (!Number.isInteger(exitCode) || exitCode < 1 || exitCode > 255)
    throw new SwarmError('InvalidArgument', 'the exit code must be an integer from 1 to 255');
}
