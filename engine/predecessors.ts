import type { ContainerInfo } from 'dockerode';
import { EngineError, type PredecessorControl } from '../actors/agent/ports/executor.ts';
import type { Task } from '../domain/model/objects.ts';
import type { Mount } from '../domain/model/spec.ts';
import {
  obstacleAmong,
  type PredecessorStop,
  stopFor,
  type TaskContainer,
} from '../domain/orchestration/volume-placement/predecessors.ts';
import type { Report } from '../lib/report.ts';
import { stopGraceSeconds, swarmLabels } from './docker-config.ts';
import { ifAbsent } from './docker-errors.ts';
import type { EngineClient } from './engine-client.ts';
import { isActiveContainer, listContainers } from './engine-containers.ts';

const taskContainerOf = ({ Id, Names, Labels, Mounts }: ContainerInfo): TaskContainer => ({
  id: Id,
  name: Names[0]?.slice(1) ?? Id,
  nodeId: Labels[swarmLabels.nodeId] ?? '',
  serviceId: Labels[swarmLabels.serviceId] ?? '',
  serviceName: Labels[swarmLabels.serviceName] ?? '',
  written: (Mounts ?? []).filter(({ RW }) => RW).map(({ Name, Source }) => Name || Source),
});

/** Finds and stops predecessors: the containers of this host's earlier node IDs. `domain/orchestration/volume-placement/predecessors.ts` has the rules. */
export class Predecessors implements PredecessorControl {
  readonly #engine: Pick<EngineClient, 'send' | 'docker'>;
  readonly #report: Report | undefined;
  /**
   * The names of the services that have containers here from other node IDs than `nodeId`. No more such containers can appear, so
   * `clearFor` skips the engine request for all other services.
   */
  #known: { readonly nodeId: string; readonly services: ReadonlySet<string> } | undefined;

  constructor(engine: Pick<EngineClient, 'send' | 'docker'>, report?: Report) {
    this.#engine = engine;
    this.#report = report;
  }

  async services(nodeId: string, scope: AbortSignal): Promise<readonly string[]> {
    return [...new Set((await this.#running(nodeId, scope)).map(({ serviceId }) => serviceId))];
  }

  async stop(nodeId: string, stops: readonly PredecessorStop[], scope: AbortSignal): Promise<void> {
    await this.#stopAmong(await this.#running(nodeId, scope), stops, scope);
  }

  /** Stops the task's predecessors and waits for their exit. Rejects if a container that it must not stop writes to the task's data. */
  async clearFor(task: Task, mounts: readonly Mount[], scope: AbortSignal): Promise<void> {
    const known = this.#known;
    if (known?.nodeId === task.nodeId && !known.services.has(task.serviceName)) return;
    const running = await this.#running(task.nodeId, scope);
    const others = await this.#stopAmong(running, [stopFor(task.serviceId, task.spec)], scope);
    const obstacle = obstacleAmong(others, task, mounts);
    if (obstacle !== undefined) throw new EngineError(obstacle, false);
  }

  /** Lists the running containers of all node IDs but this one, and updates `#known`. */
  async #running(nodeId: string, scope: AbortSignal): Promise<readonly TaskContainer[]> {
    const filters = { label: [swarmLabels.nodeId] };
    const listed = (await listContainers(this.#engine, { all: true, filters }, scope)).filter(
      ({ Labels }) => Labels[swarmLabels.nodeId] !== nodeId,
    );
    const services = new Set(listed.map((one) => taskContainerOf(one).serviceName));
    this.#known = { nodeId, services };
    return listed.filter(isActiveContainer).map(taskContainerOf);
  }

  /**
   * Stops the requested containers, and resolves with those left running. None is removed, because that would delete its anonymous volumes.
   */
  async #stopAmong(
    containers: readonly TaskContainer[],
    stops: readonly PredecessorStop[],
    scope: AbortSignal,
  ): Promise<readonly TaskContainer[]> {
    if (containers.length === 0) return [];
    const { Swarm } = (await this.#engine.send({ path: '/info', signal: scope })) as {
      readonly Swarm?: { readonly NodeID?: string };
    };
    const left = await Promise.all(
      containers.map(async (container) => {
        const { id, name, nodeId, serviceId } = container;
        const stop = stops.find((one) => one.serviceId === serviceId);
        // Containers with the node ID of the engine's own swarm mode are Docker Swarm's tasks, and are left running.
        if (stop === undefined || nodeId === Swarm?.NodeID) return [container];
        const t = stopGraceSeconds(stop);
        await this.#engine.docker.getContainer(id).stop({ t, abortSignal: scope }).catch(ifAbsent);
        this.#report?.('predecessor_stopped', { service: serviceId, container: id, name });
        return [];
      }),
    );
    return left.flat();
  }
}
