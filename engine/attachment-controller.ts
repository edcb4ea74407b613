import type Docker from 'dockerode';
import type { ContainerInfo } from 'dockerode';
import {
  abortedError,
  type ContainerExit,
  type ContainerRun,
  type Controller,
  EngineError,
  type FoundContainer,
} from '../actors/agent/ports/executor.ts';
import type { ControllerHooks } from '../actors/agent/ports/hooks.ts';
import type { LocalNetworks } from '../actors/agent/ports/networks.ts';
import type { Task } from '../domain/model/objects.ts';
import { shortIdOf } from '../domain/model/container-id.ts';
import { attachmentLabel } from '../domain/orchestration/network/stand-in.ts';
import { localNetworks } from '../domain/spec/networks.ts';
import { backoffMs } from '../lib/async.ts';
import { type Clock, pause } from '../lib/clock.ts';
import { createdOf } from './docker-facts.ts';

/** A container's endpoint on one network. */
interface Endpoint {
  readonly id: string;
  /** The network's name in the engine. */
  readonly network: string;
}

interface Engine {
  readonly docker: Docker;
  readonly localNetworks: Pick<LocalNetworks, 'named'>;
  readonly clock: Clock;
}

/** The interval at which the engine is polled for the container. */
const pollMs = 2_000;
/** How long a new container may take to appear. */
const appearTimeoutMs = 60_000;

/**
 * Controls the task that attaches a standalone container to swarm networks (`domain/orchestration/sessions/attachment.ts`). The attachment lasts as long as
 * the engine has a container there, running or not, because such a container may be started again at any time without a request to
 * natswarm.
 *
 * On networks where natswarm allocates the address, that identifies the container. On node-local networks, where the engine allocates
 * it, a label with the task's ID does. A container that was connected after its creation has its short ID among the task's aliases.
 */
export class AttachmentController implements Controller {
  readonly #task: Task;
  readonly #addresses: ReadonlySet<string>;
  readonly #aliases: ReadonlySet<string>;
  readonly #localNetworkIds: readonly string[];
  readonly #engine: Engine;
  readonly #hooks: ControllerHooks;

  constructor(task: Task, engine: Engine, hooks: ControllerHooks) {
    const { addresses = [], pluginAddresses = [], spec } = task;
    this.#task = task;
    this.#addresses = new Set([...addresses, ...pluginAddresses].map(({ address }) => address));
    this.#aliases = new Set(spec.Networks?.flatMap(({ Aliases = [] }) => Aliases));
    this.#localNetworkIds = localNetworks(task);
    this.#engine = engine;
    this.#hooks = hooks;
  }

  async find(scope: AbortSignal): Promise<FoundContainer> {
    const [endpoint] = await this.#endpoints(scope);
    return endpoint === undefined ? { kind: 'absent' } : { kind: 'running', run: runOf(endpoint) };
  }

  /** Waits for the container, which the client that requested the attachment is now creating. */
  async prepare(scope: AbortSignal): Promise<ContainerRun['container']> {
    const end = this.#engine.clock.now() + appearTimeoutMs;
    // The first polls are frequent, so that a short-lived container is not missed.
    for (let polls = 1; this.#engine.clock.now() < end; polls++) {
      const [endpoint] = await this.#endpoints(scope);
      if (endpoint !== undefined) return createdOf(endpoint.id);
      await this.#pause(scope, backoffMs({ firstMs: 100, maxMs: pollMs }, polls));
    }
    throw new EngineError('no container uses the address', false);
  }

  async start(scope: AbortSignal): Promise<ContainerRun> {
    const [endpoint] = await this.#endpoints(scope);
    if (endpoint === undefined) throw new EngineError('the container was removed', false);
    await this.#hooks.started(this.#task, scope);
    return runOf(endpoint);
  }

  async wait(scope: AbortSignal): Promise<ContainerExit> {
    for (let lastId = ''; ; await this.#pause(scope)) {
      const [endpoint] = await this.#endpoints(scope);
      if (endpoint === undefined) return { container: createdOf(lastId) };
      lastId = endpoint.id;
    }
  }

  /** Disconnects the container from the networks. The container itself is not stopped. */
  async shutdown(scope: AbortSignal): Promise<ContainerExit | undefined> {
    const endpoints = await this.#endpoints(scope);
    await this.#hooks.stopping(this.#task, scope);
    for (const { id: Container, network } of endpoints)
      await this.#engine.docker
        .getNetwork(encodeURIComponent(network))
        .disconnect({ Container, Force: true, abortSignal: scope });
    return endpoints[0] && { container: createdOf(endpoints[0].id) };
  }

  async remove(scope: AbortSignal): Promise<void> {
    await this.shutdown(scope);
  }

  async #pause(scope: AbortSignal, ms = pollMs): Promise<void> {
    await pause(this.#engine.clock, ms, scope);
    if (scope.aborted) throw abortedError();
  }

  /** Finds the endpoints that belong to this attachment among those of all containers. */
  async #endpoints(scope: AbortSignal): Promise<readonly Endpoint[]> {
    const { docker, localNetworks: local } = this.#engine;
    const [containers, localNetworkNames]: readonly [ContainerInfo[], readonly string[]] =
      await Promise.all([
        docker.listContainers({ all: true, abortSignal: scope }),
        this.#localNetworkIds.length === 0 ? [] : local.named(this.#localNetworkIds),
      ]);
    const endpoints: Endpoint[] = [];
    for (const { Id, Labels, NetworkSettings } of containers) {
      const belongsToTask =
        Labels[attachmentLabel] === this.#task.id || this.#aliases.has(shortIdOf(Id) ?? '');
      for (const [network, { IPAMConfig }] of Object.entries(NetworkSettings?.Networks ?? {})) {
        const hasTaskAddress = this.#addresses.has(IPAMConfig?.IPv4Address ?? '');
        const isTaskOnLocalNetwork = belongsToTask && localNetworkNames.includes(network);
        if (hasTaskAddress || isTaskOnLocalNetwork) endpoints.push({ id: Id, network });
      }
    }
    return endpoints;
  }
}

const runOf = ({ id }: Endpoint): ContainerRun => ({ container: createdOf(id), ports: [] });
