import type { Unsubscribe } from '../../../bus/ports.ts';
import type { NetworkSpec } from '../../../domain/model/network.ts';
import type { NodeDescription, Task } from '../../../domain/model/objects.ts';
import type { HeldPort, MeshPort } from '../../../domain/network/host-listeners.ts';
import type { TableChange } from '../../../domain/model/network-rows.ts';
import type { TrafficMode, TunnelReport } from '../../../domain/model/tunnel.ts';
import type { Clock } from '../../../lib/clock.ts';

/** A container's place on the cluster's networks, for the body that creates it. */
export interface ContainerNetwork {
  readonly endpoints: Readonly<Record<string, ContainerEndpoint>>;
  /** The file of this machine for the container's `/etc/resolv.conf`. */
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

/** The place of a user's own container, for the body that creates or connects it. */
export interface ContainerPlace {
  /** The ID of its attachment. */
  readonly id: string;
  /** By the engine's name of the network, in the requested order. The engine chooses what is missing. */
  readonly endpoints: Readonly<Record<string, ChosenEndpoint | undefined>>;
  /** Absent if the engine resolves all names. */
  readonly engineDns?: EngineDns;
}

/** A container's place on a network that each engine makes for itself. The engine chooses missing addresses. */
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
  /** The engine's names of those that exist. */
  named(ids: readonly string[]): Promise<readonly string[]>;
  /** Removes unused networks. Resolves with whether none is left, because containers of an earlier agent may keep some. */
  removeUnused(isUsed: (id: string) => boolean): Promise<boolean>;
}

/** This node's part of the cluster's networks: overlays, virtual addresses, published ports, names. */
export interface Netplane {
  /** IDs of the networks whose tables are stored here, also by an earlier daemon. */
  networks(): Iterable<string>;
  /** Resolves when packets and names follow the table. Never rejects: failures are logged and retried. */
  apply(change: TableChange): Promise<void>;
  /** The leader no longer sends the network's table. The network stays until the last container has left it. */
  forget(networkId: string): void;
  /**
   * Called before a task's container is created. Resolves when the task's networks are ready, which may need tables from the
   * leader; with undefined for a task without networks of the cluster. Rejects with an `EngineError`.
   */
  attach(
    task: Pick<Task, 'id' | 'spec' | 'addresses' | 'endpoint'>,
    scope: AbortSignal,
    root?: { readonly uid: number; readonly gid: number },
  ): Promise<ContainerNetwork | undefined>;
  /** Makes the replies of a running task's published ports return through the routing mesh. Never rejects. */
  routeReplies(task: Pick<Task, 'id' | 'spec' | 'addresses' | 'endpoint'>): Promise<void>;
  /** Takes outbound access from all containers here, until the node leaves its swarm. */
  quarantine(): Promise<void>;
  /** No container of the task is left here. */
  detach(taskId: string): void;
}

/** The clients of services that scale by their connections, as far as they come through this node. */
export interface ServiceClients {
  /**
   * Open connections by service; 0 after the last one has just closed. Undefined while there are no such services here. Rejects with
   * the kernel's error.
   */
  connections(): Promise<ReadonlyMap<string, number> | undefined>;
  /** The listener receives each service that has no task for a waiting client, again while it waits. */
  onHeld(listener: (serviceId: string) => void): Unsubscribe;
}

/** The programs that listen on this machine. */
export interface HostListeners {
  /** Those whose connections these ports would take. Rejects if they cannot be listed. */
  heldPorts(ports: readonly MeshPort[]): Promise<readonly HeldPort[]>;
}

/** This node's WireGuard tunnel. */
export interface NodeTunnel {
  /** Applies the tables that the node has, and resolves with the result. */
  trafficMode(): Promise<TrafficMode>;
  /** Opens the tunnel to all nodes for a while, and probes these. It changes no network. */
  probeTunnel(peerIds: readonly string[]): Promise<TunnelReport>;
}

export type NetworkFaults = Pick<
  NodeDescription,
  'networkError' | 'silentPeers' | 'silentTunnelPeers'
>;

/** The interface for the node, which also maintains it. */
export interface NodeNetplane extends Netplane, ServiceClients, HostListeners, NodeTunnel {
  /** Ports of the routing mesh that are left to programs of this machine, such as `tcp/22`. */
  sparedPorts(): readonly string[];
  /** What has kept this node's networks from working for some time. */
  faults(): NetworkFaults;
  /** Checks the machine's network at once, and whenever it may have changed, until the scope ends. */
  maintain(clock: Clock, scope: AbortSignal): Promise<void>;
  /** Checks the machine's network and repairs it. Never rejects. */
  check(): Promise<void>;
  /** Removes all of the cluster's networks from this machine and disconnects their containers. Rejects with the first error. */
  leave(): Promise<void>;
  /** The public key with which other nodes encrypt packets to this one; undefined without encryption. */
  encryptionKey(): Promise<string | undefined>;
  /** IPv4 ranges (CIDR) of other networks of this machine, which new networks must not use. Never rejects. */
  ranges(): Promise<readonly string[]>;
}

/** The engine's bridge network that stands for a network of the cluster, with the user's name. */
export interface StandInNetwork {
  /** The ID of the cluster's network, which the engine keeps as a label. */
  readonly id: string;
  readonly name: string;
  readonly subnet: string;
  readonly gateway: string;
  readonly ipv6?: { readonly subnet: string; readonly gateway: string };
  readonly bridge: string;
  /** Largest packet of its containers, bytes. */
  readonly mtu: number;
  /** Its containers reach nothing outside of it. */
  readonly isInternal: boolean;
  /** Users may attach containers that are not tasks. */
  readonly isAttachable: boolean;
}

/** The stand-ins in the node's engine. Errors are `EngineError`s. */
export interface StandInNetworks {
  list(): Promise<readonly StandInNetwork[]>;
  /** If the name is taken in the engine, the cluster's ID is the name. */
  create(network: StandInNetwork): Promise<void>;
  /** Resolves with false if running containers use it. `isForced` disconnects them first. A missing network is not an error. */
  remove(id: string, isForced: boolean): Promise<boolean>;
}
