import type { OverlayConfig } from './network.ts';
import type { PortConfig } from './spec.ts';

/*
 * Each node gets one table for each network on which it has tasks. A table consists of rows with unique keys. The leader derives it
 * from the state, sends it whole once, and then sends changes. All nodes get the table of the ingress network.
 */

/** The ID of an extra table with a row for every node. The WireGuard tunnel takes its peers from here, to outlast the ingress network. */
export const nodesTableId = 'nodes';

/** The network itself. Each table has one such row. */
export interface NetworkRow {
  readonly kind: 'network';
  readonly id: string;
  readonly name: string;
  readonly overlay: OverlayConfig;
  readonly isInternal: boolean;
  readonly isAttachable: boolean;
  readonly isIngress: boolean;
  /** Whether it is encrypted, either by its own option or because the swarm encrypts all traffic. */
  readonly isEncrypted: boolean;
  /** Whether it is a proxy network: it has no service discovery, and only the HTTPS proxy may open connections. */
  readonly isProxied?: boolean;
  /** MTU in containers, bytes, if the user has set it. */
  readonly mtu?: number;
  /** UDP port of the VXLAN packets between nodes. */
  readonly dataPort: number;
}

/** A node with tasks on the network; for the ingress network and `nodesTableId`, every node. */
export interface NodeRow {
  readonly kind: 'node';
  readonly id: string;
  /** Its address for packets of overlay networks. */
  readonly addr: string;
  /** Whether connections to its tasks should be dropped. */
  readonly isDown?: true;
  readonly wireguardKey?: string;
  /** The node's place in the routing mesh, only in the tables that need it. In the ingress network's table, it always has an address. */
  readonly mesh?: { readonly index: number; readonly address?: string };
  /**
   * The swarm encrypts all traffic. This is in the row of every node, because only a changed node row makes an agent derive the
   * routes to that node's tasks again.
   */
  readonly encryptsTraffic?: true;
}

/** A service on the network: its DNS names, its virtual IP and its published ports. "The mesh" is the routing mesh. */
export interface ServiceRow {
  readonly kind: 'service';
  readonly id: string;
  readonly name: string;
  readonly aliases: readonly string[];
  /** Absent in mode dnsrr, where names resolve to the tasks. */
  readonly virtualIp?: string;
  /** The service has one replica, in which the service's name and aliases resolve to the replica's own address. */
  readonly resolvesToSelf?: true;
  /** The cluster of a replicated database, whose members resolve each other while they start. */
  readonly quorum?: string;
  /** Ports on the routing mesh, in the table of the ingress network only. Each has its published port. */
  readonly ports: readonly PortConfig[];
  /** Ports with their own address or interface. They are not in `ports`. */
  readonly boundPorts?: readonly (PortConfig & { readonly bind: string })[];
  /** Tasks see the node's address instead of the client's. */
  readonly hidesClients?: boolean;
  /** A node that has a serving task of the service sends the mesh's clients only to its local tasks. */
  readonly prefersLocal?: boolean;
  /** The only IPv4 address or interface on which the mesh publishes it; absent for all. */
  readonly bind?: string;
  /** Nodes publish its ports even if a program of the host listens on them. */
  readonly takesOver?: true;
  /** Nodes report how many connections it has. */
  readonly isCounted?: boolean;
  /** Clients wait while no task serves, and the leader is notified of them. */
  readonly holdsClients?: boolean;
}

/** A task with an address on the network, from its assignment until its container has stopped. */
export interface TaskRow {
  readonly kind: 'task';
  readonly id: string;
  readonly nodeId: string;
  readonly serviceId: string;
  /** `service.slot.id`, the container's name. */
  readonly name: string;
  /** The ID of its container, or the names that a user gave to a container. */
  readonly aliases?: readonly string[];
  /** The hostname in its spec. All other names take precedence. */
  readonly hostname?: string;
  /** Set if an external DNS name also takes precedence over `hostname`, because that is a domain or the node's hostname. */
  readonly hostnameYields?: true;
  /** When a user's container was attached, ms since 1970. If containers share a name, the container attached first keeps the name. */
  readonly attachedAt?: number;
  readonly address: string;
  /** Whether clients may be sent to it. */
  readonly isServing: boolean;
  /** It is a member of a replicated database, and is starting or unhealthy. */
  readonly isStarting?: true;
  readonly isProxy?: boolean;
}

export type TableRow = NetworkRow | NodeRow | ServiceRow | TaskRow;

/** Returns all mesh ports of a service, each with the address or interface that it is bound to, or undefined for all addresses. */
export const publishedPortsOf = ({
  ports,
  bind,
  boundPorts = [],
}: Pick<ServiceRow, 'ports' | 'bind' | 'boundPorts'>): readonly (PortConfig & {
  readonly bind: string | undefined;
})[] =>
  [...ports.map((port) => ({ ...port, bind })), ...boundPorts].map((port) =>
    port.bind === '0.0.0.0' ? { ...port, bind: undefined } : port,
  );

export const rowKey = ({ kind, id }: Pick<TableRow, 'kind' | 'id'>): string => `${kind}/${id}`;

/** A change of one table, applied as a whole. */
export interface TableChange {
  readonly networkId: string;
  /** The change replaces the entire table. */
  readonly isWhole: boolean;
  readonly put: readonly TableRow[];
  /** The keys (`rowKey`) of the rows to delete. */
  readonly remove: readonly string[];
}
