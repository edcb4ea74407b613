import type { Unsubscribe } from '../../../bus/ports.ts';
import type { NetworkSpec } from '../../../domain/model/network.ts';
import type { NodeDescription, Task } from '../../../domain/model/objects.ts';
import type { HeldPort, MeshPort } from '../../../domain/orchestration/network/host-listeners.ts';
import type { TableChange } from '../../../domain/model/network-rows.ts';
import type { TrafficMode, TunnelReport } from '../../../domain/model/tunnel.ts';
import type { Clock } from '../../../lib/clock.ts';

/** A container's settings for the cluster's networks, as needed in its create request. */
export interface ContainerNetwork {
  readonly endpoints: Readonly<Record<string, ContainerEndpoint>>;
  /** Host path of the container's `/etc/resolv.conf`. */
  readonly resolvConf: string;
  readonly engineDns: EngineDns;
}
/** The settings with which the engine's resolver in the container forwards to natswarm. */
export interface EngineDns {
  readonly servers: readonly string[];
  readonly options: readonly string[];
}
export interface ContainerEndpoint {
  readonly address: string;
  readonly ipv6?: string;
  readonly mac: string;
  /** Whether the container's default route uses this endpoint. */
  readonly isGateway: boolean;
}

/** What the cluster has chosen for a container on a network. */
export type ChosenEndpoint = Pick<ContainerEndpoint, 'address'> & Partial<ContainerEndpoint>;

/** The network settings of a standalone container, as needed in its create or connect request. */
export interface ContainerPlace {
  /** The ID of its attachment. */
  readonly id: string;
  /** Endpoints by the network's name in the engine, in the requested order. The engine chooses what is missing. */
  readonly endpoints: Readonly<Record<string, ChosenEndpoint | undefined>>;
  /** Absent if the engine resolves all names. */
  readonly engineDns?: EngineDns;
}

/** A container's endpoint on a `LocalNetwork`. The engine chooses missing addresses. */
export interface LocalEndpoint extends Partial<Pick<ContainerEndpoint, 'address' | 'ipv6'>> {
  readonly aliases: readonly string[];
}

/** A network of the swarm that each engine makes for itself (drivers macvlan, ipvlan and bridge, and Docker plugins). */
export interface LocalNetwork {
  readonly id: string;
  readonly spec: NetworkSpec;
}

/** Networks that the engine makes for itself. Rejections are `EngineError`s. */
export interface LocalNetworks {
  /** Creates missing networks. Resolves with the names that all of them have in the engine. */
  make(networks: readonly LocalNetwork[]): Promise<readonly string[]>;
  /** Returns the engine's names for those of the given networks that exist. */
  named(ids: readonly string[]): Promise<readonly string[]>;
  /** Removes unused networks. Resolves with whether none is left, because containers of an earlier agent may keep some. */
  removeUnused(isUsed: (id: string) => boolean): Promise<boolean>;
}

/** This node's network data plane: overlays, virtual IPs, published ports and DNS. The leader describes each network in a table. */
export interface Netplane {
  /** Returns the IDs of the networks whose tables this node has, including those stored by an earlier daemon. */
  networks(): Iterable<string>;
  /** Applies a table change, and resolves when routing and DNS reflect it. Never rejects: failures are logged and retried. */
  apply(change: TableChange): Promise<void>;
  /** Drops a table that the leader has stopped sending. The network stays until the last container has left it. */
  forget(networkId: string): void;
  /**
   * Prepares a task's networks before its container is created, which may need tables from the leader. Resolves with the container's
   * network settings, or with undefined for a task without cluster networks. Rejects with an `EngineError`.
   */
  attach(
    task: Pick<Task, 'id' | 'spec' | 'addresses' | 'endpoint'>,
    scope: AbortSignal,
    root?: { readonly uid: number; readonly gid: number },
  ): Promise<ContainerNetwork | undefined>;
  /** Makes the replies of a running task's published ports return through the routing mesh. Never rejects. */
  routeReplies(task: Pick<Task, 'id' | 'spec' | 'addresses' | 'endpoint'>): Promise<void>;
  /** Blocks outbound traffic of all containers on this node, until the node leaves its swarm. */
  quarantine(): Promise<void>;
  /** Releases a task's networks after its last container on this node is gone. */
  detach(taskId: string): void;
}

/** Observes the client connections that pass through this node, for services that autoscale on connections. */
export interface ServiceClients {
  /**
   * Counts open connections by service ID. A service has 0 just after its last connection has closed. Resolves with undefined while
   * this node has no such services. Rejects with the kernel's error.
   */
  connections(): Promise<ReadonlyMap<string, number> | undefined>;
  /** Calls `listener` with a service's ID when a client waits because the service has no task, and repeatedly while it waits. */
  onHeld(listener: (serviceId: string) => void): Unsubscribe;
}

/** The programs that listen on this machine. */
export interface HostListeners {
  /** Returns the host listeners whose connections would be taken by publishing `ports`. Rejects if they cannot be listed. */
  heldPorts(ports: readonly MeshPort[]): Promise<readonly HeldPort[]>;
}

/** This node's WireGuard tunnel. */
export interface NodeTunnel {
  /** Applies the node's network tables, and resolves with the resulting traffic mode. */
  trafficMode(): Promise<TrafficMode>;
  /** Opens the tunnel to all nodes for a while, and probes the given peers. It changes no network. */
  probeTunnel(peerIds: readonly string[]): Promise<TunnelReport>;
}

export type NetworkFaults = Pick<
  NodeDescription,
  'networkError' | 'silentPeers' | 'silentTunnelPeers'
>;

/** Adds the lifecycle and status methods that only the node itself calls. */
export interface NodeNetplane extends Netplane, ServiceClients, HostListeners, NodeTunnel {
  /** Returns the routing mesh ports that are left to this machine's own programs, such as `tcp/22`. */
  sparedPorts(): readonly string[];
  /** Returns the faults that have kept this node's networks from working for some time. */
  faults(): NetworkFaults;
  /** Checks the machine's network at once, and whenever it may have changed, until the scope ends. */
  maintain(clock: Clock, scope: AbortSignal): Promise<void>;
  /** Checks the machine's network and repairs it. Never rejects. */
  check(): Promise<void>;
  /** Removes all of the cluster's networks from this machine and disconnects their containers. Rejects with the first error. */
  leave(): Promise<void>;
  /** Returns the public key with which other nodes encrypt packets to this one, or undefined without encryption. */
  encryptionKey(): Promise<string | undefined>;
  /** Returns the IPv4 ranges (CIDR) of this machine's other networks, which new networks must not use. Never rejects. */
  ranges(): Promise<readonly string[]>;
}

/** A stand-in: the local bridge network that implements a cluster network in the engine, under the name that the user chose. */
export interface StandInNetwork {
  /** The ID of the cluster's network, which the engine keeps as a label. */
  readonly id: string;
  readonly name: string;
  readonly subnet: string;
  readonly gateway: string;
  readonly ipv6?: { readonly subnet: string; readonly gateway: string };
  readonly bridge: string;
  /** The containers' MTU, bytes. */
  readonly mtu: number;
  /** Its containers reach nothing outside of it. */
  readonly isInternal: boolean;
  /** Users may attach containers that are not tasks. */
  readonly isAttachable: boolean;
}

/** The stand-ins in the node's engine. Errors are `EngineError`s. */
export interface StandInNetworks {
  list(): Promise<readonly StandInNetwork[]>;
  /** Creates a stand-in. If its name is taken in the engine, the cluster network's ID becomes the name. */
  create(network: StandInNetwork): Promise<void>;
  /** Removes a stand-in, if it exists. Resolves with false if running containers use it, unless `isForced`, which disconnects them. */
  remove(id: string, isForced: boolean): Promise<boolean>;
}
