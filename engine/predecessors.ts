import type { ContainerInfo } from 'dockerode';
import { EngineError } from '../actors/agent/ports/executor.ts';
import { isPredecessor, obstacleAmong, type TaskContainer } from '../domain/assign/predecessors.ts';
import type { Task } from '../domain/model/objects.ts';
import type { Mount } from '../domain/model/spec.ts';
import type { Report } from '../lib/report.ts';
import { stopGraceSeconds, swarmLabels } from './docker-config.ts';
import { ifAbsent } from './docker-errors.ts';
import type { EngineClient } from './engine-client.ts';
import { isActiveContainer, listContainers } from './engine-containers.ts';

const taskContainerOf = ({ Id, Names, Labels, Mounts = [] }: ContainerInfo): TaskContainer => ({
  id: Id,
  name: Names[0]?.slice(1) ?? Id,
  nodeId: Labels[swarmLabels.nodeId] ?? '',
  serviceId: Labels[swarmLabels.serviceId] ?? '',
  serviceName: Labels[swarmLabels.serviceName] ?? '',
  written: Mounts.filter(({ RW }) => RW).map(({ Name, Source }) => Name || Source),
});

/** Keeps tasks from starting beside the containers of this host's earlier node IDs, by the rules in `domain/assign/predecessors.ts`. */
export class Predecessors {
  readonly #engine: Pick<EngineClient, 'send' | 'docker'>;
  readonly #report: Report | undefined;
  /** The services that have containers of other node IDs here. No more can appear, so the tasks of other services cost no request. */
  #known: { readonly nodeId: string; readonly services: ReadonlySet<string> } | undefined;

  constructor(engine: Pick<EngineClient, 'send' | 'docker'>, report?: Report) {
    this.#engine = engine;
    this.#report = report;
  }

  /** Resolves when the task's predecessors have exited. Rejects if a container that it must not stop writes to its data. */
  async clearFor(task: Task, mounts: readonly Mount[], scope: AbortSignal): Promise<void> {
    const known = this.#known;
    if (known?.nodeId === task.nodeId && !known.services.has(task.serviceName)) return;
    const running = await this.#runningUnderOtherIds(task, scope);
    if (running.length === 0) return;
    const { Swarm } = (await this.#engine.send({ path: '/info', signal: scope })) as {
      readonly Swarm?: { readonly NodeID?: string };
    };
    const own = running.filter((one) => isPredecessor(one, task, Swarm?.NodeID));
    const others = running.filter((one) => !own.includes(one));
    const obstacle = obstacleAmong(others, task, mounts);
    if (obstacle !== undefined) throw new EngineError(obstacle, false);
    await Promise.all(own.map((container) => this.#stop(container, task, scope)));
  }

  async #runningUnderOtherIds(
    { nodeId }: Task,
    scope: AbortSignal,
  ): Promise<readonly TaskContainer[]> {
    const filters = { label: [swarmLabels.nodeId] };
    const listed = (await listContainers(this.#engine, { all: true, filters }, scope)).filter(
      ({ Labels }) => Labels[swarmLabels.nodeId] !== nodeId,
    );
    const services = new Set(listed.map((one) => taskContainerOf(one).serviceName));
    this.#known = { nodeId, services };
    return listed.filter(isActiveContainer).map(taskContainerOf);
  }

  /** The container is not removed, because that would delete its anonymous volumes. */
  async #stop({ id, name, nodeId }: TaskContainer, task: Task, scope: AbortSignal): Promise<void> {
    const t = stopGraceSeconds(task.spec.ContainerSpec);
    await this.#engine.docker.getContainer(id).stop({ t, abortSignal: scope }).catch(ifAbsent);
    this.#report?.('predecessor_stopped', {
      task: task.id,
      container: id,
      name,
      formerNode: nodeId,
    });
  }
}
