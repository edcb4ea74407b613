import type { NetworkSpec } from '../../../domain/model/network.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { localNetworks, pluginAddressOn } from '../../../domain/spec/networks.ts';
import type { ContainerHost, ContainerParts, TaskHook } from '../ports/hooks.ts';
import type { LocalEndpoint, LocalNetworks } from '../ports/networks.ts';
import { type RequestPorts, fetchDependency } from '../uplink.ts';

/** Creates non-overlay networks in the node's engine, and removes them when no task on this node uses them. */
export class LocalNetworksHook implements TaskHook {
  readonly #ports: RequestPorts;
  readonly #engine: LocalNetworks;
  /** Network IDs by task ID. The engine itself knows only the networks of running containers. */
  readonly #used = new Map<string, readonly string[]>();
  /** Whether the engine may have networks of an earlier agent's tasks. */
  #mayHaveLeftovers = true;

  constructor(ports: RequestPorts, engine: LocalNetworks) {
    this.#ports = ports;
    this.#engine = engine;
  }

  async assigned(task: Task): Promise<void> {
    const ids = localNetworks(task);
    if (ids.length > 0) this.#used.set(task.id, ids);
  }

  async prepare(task: Task, _: ContainerHost, scope: AbortSignal): Promise<ContainerParts> {
    const names = await this.make(task, scope);
    const aliases = [task.serviceName];
    // the engine resolves the service's name
    const endpoints = localNetworks(task).map((id, i) => [
      names[i],
      { aliases, ...pluginAddressOn(task, id) },
    ]);
    return { endpoints: Object.fromEntries(endpoints) as Record<string, LocalEndpoint> };
  }

  /** Creates the task's networks, and resolves with their names in the engine, in the spec's order. Waits until there is a leader. */
  async make(task: Task, scope: AbortSignal): Promise<readonly string[]> {
    const ids = localNetworks(task);
    if (ids.length === 0) return ids;
    this.#used.set(task.id, ids);
    const networks = await Promise.all(
      ids.map(async (id) => {
        const request = { taskId: task.id, kind: 'network', id } as const;
        const { data } = await fetchDependency(this.#ports, request, id, scope);
        return { id, spec: JSON.parse(data) as NetworkSpec };
      }),
    );
    return this.#engine.make(networks);
  }

  /** Removes the networks that no task uses any longer. If some cannot be removed, the next task's removal tries again. */
  async removed(taskId: string): Promise<void> {
    const usedLocalNetworks = this.#used.delete(taskId);
    if (!usedLocalNetworks && !this.#mayHaveLeftovers) return;
    this.#mayHaveLeftovers = true; // until the engine has removed them
    this.#mayHaveLeftovers = !(await this.#engine.removeUnused((id) =>
      [...this.#used.values()].some((ids) => ids.includes(id)),
    ));
  }
}
