import type { HeldPort } from '../domain/orchestration/network/host-listeners.ts';
import type { ArrivalListener } from './connections/arrivals.ts';
import type { ConnectionList } from './connections/connections.ts';
import type { Devices } from './firewall/host-rules.ts';
import type { Echo, EchoOptions } from './links/echo.ts';
import type { RoutingRule } from './links/routing.ts';
import type { ProbeOutcome } from './links/tunnel-probe.ts';
import type { Monitor } from './monitor.ts';

/** The name server for containers, at the gateway address of each of their networks. */
export interface DnsListener {
  /** Whether it serves sockets that systemd holds, instead of listening at the gateways. */
  readonly isHeld?: boolean;
  listen(address: string): Promise<void>;
  close(address: string): Promise<void>;
}

/** A network interface of this machine. A "port" is an interface that is attached to a bridge. */
export interface NetworkDevice {
  readonly name: string;
  /** Changes if the device is created again. */
  readonly index: number;
  readonly mac: string;
  readonly mtu: number;
  readonly isDown?: boolean;
  /** The bridge of which it is a port. */
  readonly bridge?: string;
  /** For a port: whether frames may return through it. */
  readonly isHairpin: boolean;
  /** For a bridge: whether its frames pass the rules for IP packets. */
  readonly isFiltered: boolean;
  readonly isFilteredInIpv6?: boolean;
  /** For a bridge: whether packets are accepted without a route back to their source (`rp_filter` is 2). */
  readonly isLoose: boolean;
  /** IPv4, `address/length`. */
  readonly addresses: readonly string[];
  /** The IPv6 addresses, without prefix lengths. */
  readonly ipv6Addresses?: readonly string[];
  readonly vxlan?: { readonly vni: number; readonly port: number; readonly local?: string };
}

/**
 * An accept rule in the engine's firewall, written `KIND BRIDGE`. `names` lets the bridge's containers reach the name server. `ports` lets
 * clients of published ports reach these containers. `subnets` admits packets from the network's other subnets.
 */
export type Opening = `${'names' | 'ports' | 'ipv6-ports' | 'subnets' | 'ipv6-subnets'} ${string}`;

/** A container's port on the bridge of a subnet, with the MTU that it should have. */
export interface PortMtu extends Pick<NetworkDevice, 'name' | 'index' | 'mtu'> {
  readonly subnet: string;
}

/** A route of this machine. */
export interface MachineRoute {
  /** An address, or a CIDR. */
  readonly to: string;
  readonly device: string;
}

/** This machine's routes to containers on the cluster's networks. */
export interface Routing {
  readonly rules: readonly RoutingRule[];
  /** natswarm's routing table: devices by subnets. */
  readonly routes: ReadonlyMap<string, string>;
}

/** The engine's firewall, as far as it concerns natswarm's networks. */
export interface Firewall {
  /** Openings for natswarm; absent for an engine without iptables. */
  readonly open?: ReadonlySet<Opening>;
  /** The openings in ip6tables; absent if they were not requested. */
  readonly openInIpv6?: ReadonlySet<Opening>;
  /** Ports of containers that the engine itself publishes, `ADDRESS . PROTOCOL . PORT`. */
  readonly published: readonly string[];
}

/** A socket that accepts connections or datagrams. */
export interface Listener extends HeldPort {
  /** `*` for all addresses of both families. */
  readonly address: string;
}

/** The port to this machine's network tools and files. Texts use those programs' syntax, and rejections carry their error messages. */
export interface Machine {
  links(): Promise<ReadonlyMap<string, NetworkDevice>>;
  /** Returns the name of the local device that has `address`. */
  uplink(address: string): string | undefined;
  /** Returns the peers of each VXLAN device: `neigh ADDRESS` → MAC, and `fdb MAC` → a node's address. */
  peers(): Promise<ReadonlyMap<string, ReadonlyMap<string, string>>>;
  ip(lines: readonly string[]): Promise<void>;
  bridge(lines: readonly string[]): Promise<void>;
  /** Runs the text as one `nft -f` transaction. */
  nft(text: string): Promise<void>;
  /** Returns the nftables families that have natswarm's table. With `withRules`, a flushed table does not count. */
  tables(withRules?: boolean): Promise<readonly string[]>;
  /** Runs `conntrack` with each line of arguments. */
  conntrack(lines: readonly string[]): Promise<void>;
  /** Lists the connections that have this bit in their mark, or all connections. */
  connections(mark: string | undefined, hasIpv6: boolean): Promise<ConnectionList>;
  /** Watches for clients that the rules hold back because their service is scaled to zero. Returns a function that stops watching. */
  arrivals(listener: ArrivalListener): () => void;
  /** Watches for changes of devices, routes and firewalls. */
  readonly monitor: Monitor;
  /** Lists the listening sockets. `withPrograms` adds their programs' names, which requires reading the files of every process. */
  listeners(withPrograms: boolean): Promise<readonly Listener[]>;
  routing(): Promise<Routing>;
  /** Returns the main routing table of a family (IPv4 by default), without default routes. */
  routes(family?: 'ipv6'): Promise<readonly MachineRoute[]>;
  /** Repairs the engine's firewall and returns its state. A failure of ip6tables is an error only with `needsIpv6`. */
  firewall(needsIpv6: boolean): Promise<Firewall>;
  open(opening: Opening): Promise<void>;
  close(opening: Opening): Promise<void>;
  /** Makes the machine's other firewalls accept the networks' packets. `bridges` is a wildcard. */
  acceptPackets(devices: Devices): Promise<void>;
  /** Removes the rules that `acceptPackets` has added. */
  withdraw(devices: Devices): Promise<void>;
  /** Allows this machine's own processes to reach containers from 127.0.0.1. */
  routeLoopback(bridge: string): Promise<void>;
  /**
   * Lets the bridge's new containers reach themselves by a virtual address, without starting a program. Resolves with false if
   * that is not possible, or if one of them has another MTU. Never rejects.
   */
  hairpin(of: {
    readonly bridge: string;
    readonly vxlan: string;
    readonly mtu: number;
  }): Promise<boolean>;
  /** Sets the MTU of these ports and of their containers. It skips containers that are starting or have exited, and rejects if it sees none. */
  resize(ports: readonly PortMtu[]): Promise<void>;
  /** Sends one probe to the node with this tunnel address. Never rejects. */
  probeTunnel(address: string): Promise<ProbeOutcome>;
  /** Starts responding to the probes of other nodes at the VXLAN port. Rejects if its socket cannot be opened. */
  openEcho(options: EchoOptions): Promise<Echo>;
  /** Accepts packets of the bridge although the main routes lead elsewhere. */
  loosen(bridge: string): Promise<void>;
  /** Enables rules for IP packets on bridges, without changing other programs' bridges. */
  filterBridges(): Promise<void>;
}
