/*
 * Replies of a published port must leave through the ingress network, which returns them to the node that the client connected to. But if
 * the task is also on a network with IPv6, most engines give that network the default route, despite `GwPriority`. Routing rules in the
 * task's namespace then select the ingress network for these replies. The engine's own routes stay as they are, and with them open
 * connections and host-mode ports.
 */
import type { Task } from '../../domain/model/objects.ts';
import { isMeshPort } from '../../domain/model/ports.ts';
import { localNetworks } from '../../domain/spec/networks.ts';
import type { Problems } from '../problems.ts';
import type { TableStore } from '../tables/tables.ts';
import { gatewayOf, subnetWith } from '../tables/row-settings.ts';
import { type RoutingRule, routingTable } from './routing.ts';

/** The fields of a task that determine its reply rules. */
export type RoutedTask = Pick<Task, 'id' | 'spec' | 'addresses' | 'endpoint'>;

/** Runs `ip` in the network namespace of a task. Resolves with its output, or with undefined if the container is not running. */
export type IpInTask = (
  taskId: string,
  args: readonly string[],
  input?: string,
) => Promise<string | undefined>;

export interface ReplyRoutesOptions {
  readonly self: string;
  readonly tables: Pick<TableStore, 'get'>;
  readonly ipInTask: IpInTask;
  readonly problems: Problems;
}

interface ReplyRoute {
  /** The task's address on the ingress network, and this node's. */
  readonly address: string;
  readonly gateway: string;
}

/** Shortly before the main table, and after the rules that a VPN in the container adds. */
const priorities = { connected: 32_000, ports: 32_001, address: 32_002 } as const;

/** Returns the `ip` commands that add the task's missing rules. The address rule is added last, so its presence shows that all exist. */
function replyLines(
  { endpoint }: RoutedTask,
  { address, gateway }: ReplyRoute,
  found: readonly RoutingRule[],
): readonly string[] {
  const has = (priority: number): boolean => found.some((rule) => rule.priority === priority);
  if (has(priorities.address)) return [];
  // A UDP socket that listens on all addresses gets its source address from the route. So a rule must select the route by source port.
  const ports = (endpoint?.Ports ?? [])
    .filter(isMeshPort)
    .map(({ Protocol, TargetPort }) => `ipproto ${ipProtocols[Protocol]} sport ${TargetPort}`);
  return [
    `route replace default via ${gateway} table ${routingTable}`,
    // The first rule keeps the main table in charge of everything but the default route. If it exists, an earlier attempt was
    // interrupted, and its port rules are removed before they are added again.
    ...(has(priorities.connected)
      ? [`rule flush table ${routingTable}`]
      : [`rule add priority ${priorities.connected} table main suppress_prefixlength 0`]),
    ...[...new Set(ports)].map(
      (port) => `rule add priority ${priorities.ports} ${port} table ${routingTable}`,
    ),
    `rule add priority ${priorities.address} from ${address} table ${routingTable}`,
  ];
}

/** IP protocol numbers. `ip` would look names up in /etc/protocols, which a host may lack. */
const ipProtocols = { tcp: 6, udp: 17, sctp: 132 } as const;

/** Adds the reply rules to this node's tasks, and remembers the tasks for which that has failed. */
export class ReplyRoutes {
  readonly #options: ReplyRoutesOptions;
  readonly #done = new Set<string>();
  readonly #failed = new Map<string, RoutedTask>();

  constructor(options: ReplyRoutesOptions) {
    this.#options = options;
  }

  /** Adds the reply rules to a task that needs them. It never rejects: the ports still work through this node, and `retry` tries again. */
  async add(task: RoutedTask): Promise<void> {
    const { ipInTask, problems } = this.#options;
    const route = this.#routeOf(task);
    if (route === undefined || this.#done.has(task.id)) return;
    this.#done.add(task.id);
    try {
      const rules = await ipInTask(task.id, ['-json', 'rule', 'show']);
      const lines = rules ? replyLines(task, route, JSON.parse(rules) as RoutingRule[]) : [];
      if (lines.length > 0) await ipInTask(task.id, ['-batch', '-'], `${lines.join('\n')}\n`);
      this.#failed.delete(task.id);
      problems.resolve(`routes of ${task.id}`);
    } catch (error) {
      // the task may have been removed meanwhile
      if (!this.#done.delete(task.id)) return;
      this.#failed.set(task.id, task);
      problems.fail(`routes of ${task.id}`, error);
    }
  }

  async retry(): Promise<void> {
    for (const task of this.#failed.values()) await this.add(task);
  }

  forget(taskId: string): void {
    this.#done.delete(taskId);
    if (this.#failed.delete(taskId)) this.#options.problems.resolve(`routes of ${taskId}`);
  }

  /**
   * Returns the route for a task's replies, or undefined if the engine's default is right. Node-local networks are
   * assumed to have IPv6.
   */
  #routeOf(task: RoutedTask): ReplyRoute | undefined {
    const { tables, self } = this.#options;
    const places = (task.addresses ?? []).flatMap(({ networkId, address }) => {
      const table = tables.get(networkId);
      return table?.network ? { table, address, network: table.network } : [];
    });
    const ingress = places.find(({ network }) => network.isIngress);
    if (ingress === undefined || ingress.network.overlay.ipv6) return undefined;
    const mayHaveOtherDefault =
      localNetworks(task).length > 0 ||
      places.some(({ network }) => network.overlay.ipv6 && !network.isInternal);
    const { table, address } = ingress;
    const gateway = mayHaveOtherDefault
      ? gatewayOf(table, self, subnetWith(table, address))
      : undefined;
    return gateway === undefined ? undefined : { address, gateway };
  }
}
