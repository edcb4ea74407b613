import type { BusMessage, Unsubscribe } from '../../bus/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { usageFrom } from '../../bus/usage.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Service } from '../../domain/model/objects.ts';
import {
  type Amounts,
  expectedOf,
  type NodeUse,
  type RealUse,
  initialUtilization,
} from '../../domain/orchestration/scheduler/real-use.ts';
import { SmoothedReports } from '../../domain/orchestration/scheduler/smoothed-reports.ts';
import { placementOf } from '../../domain/spec/labels/read.ts';
import type { Applied } from '../../domain/store/changes.ts';
import { type LoadPorts, watchLoads, watchReports } from './loads.ts';
import type { Replica } from './replica/replica.ts';

export interface UseWatchPorts extends LoadPorts {
  readonly replica: Pick<Replica, 'store' | 'watch'>;
}

/**
 * Collects the measured load of nodes and tasks while any service has the label `natswarm.placement=use`. Every manager does so, because
 * `natswarm rebalance` may query any of them, and so that a new leader knows the load at once.
 */
export class UseWatch implements RealUse {
  readonly #ports: UseWatchPorts;
  /** The IDs of the services with that label. */
  readonly #services = new Set<string>();
  readonly #nodes = new SmoothedReports<NodeUse>();
  readonly #tasks = new SmoothedReports<Amounts>();
  /** Ends the subscriptions; empty without such services. */
  #unsubscribes: readonly Unsubscribe[] = [];

  constructor(ports: UseWatchPorts) {
    this.#ports = ports;
  }

  /** Starts watching, and returns the function that stops it. */
  start(): Unsubscribe {
    const { replica } = this.#ports;
    for (const service of replica.store.list('service')) this.#trackService(service.id, service);
    const off = replica.watch((applied) => this.#observe(applied));
    return () => {
      off();
      this.#services.clear();
      this.#updateSubscriptions();
    };
  }

  node(id: string): NodeUse | undefined {
    return this.#nodes.of(id, this.#ports.clock.now());
  }

  task(id: string): Amounts | undefined {
    return this.#tasks.of(id, this.#ports.clock.now());
  }

  #observe(applied: readonly Applied[]): void {
    for (const { kind, id, after } of applied) {
      const isDeleted = after === undefined;
      if (kind === 'service') this.#trackService(id, after);
      else if (kind === 'node' && isDeleted) this.#nodes.delete(id);
      else if (kind === 'task' && isDeleted) this.#tasks.delete(id);
    }
  }

  #trackService(id: string, service: Service | undefined): void {
    if (service !== undefined && placementOf(service.spec.Labels) === 'use') this.#services.add(id);
    else this.#services.delete(id);
    this.#updateSubscriptions();
  }

  /** Subscribes to the nodes' reports when the first such service appears, and unsubscribes when the last one is gone. */
  #updateSubscriptions(): void {
    const isNeeded = this.#services.size > 0;
    const isSubscribed = this.#unsubscribes.length > 0;
    if (isNeeded === isSubscribed) return;
    for (const end of this.#unsubscribes) end();
    this.#nodes.clear();
    this.#tasks.clear();
    this.#unsubscribes = isNeeded
      ? [
          watchLoads(this.#ports, (nodeId, { cpu, memory }) =>
            this.#receiveLoad(nodeId, Math.max(cpu, memory)),
          ),
          watchReports(this.#ports, 'usage', limits.agentNoteBytesMax, (message) =>
            this.#receiveUsage(message),
          ),
        ]
      : [];
  }

  /** Stores a node's measured utilization, and the utilization expected from its tasks. Smoothing starts from `initialUtilization`. */
  #receiveLoad(nodeId: string, used: number): void {
    const { clock, replica } = this.#ports;
    const node = replica.store.node(nodeId);
    if (node === undefined) return;
    const expected = expectedOf(node, replica.store.tasksOfNode(nodeId));
    this.#nodes.add(nodeId, { used, expected }, clock.now(), {
      used: initialUtilization,
      expected,
    });
  }

  /** Stores a node's usage report. Entries for other nodes' tasks are ignored. */
  #receiveUsage({ subject, body }: BusMessage): void {
    const { clock, replica } = this.#ports;
    const nodeId = subjects.agentOf(subject);
    for (const { id, cpu, memory } of usageFrom(body)?.tasks ?? [])
      if (replica.store.task(id)?.nodeId === nodeId)
        this.#tasks.add(id, { nanoCpus: cpu * 1e9, memoryBytes: memory }, clock.now());
  }
}
