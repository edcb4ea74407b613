import type { Annotations, Labels, PortConfig } from './spec.ts';

/** An address range that a user specifies for a network. */
export interface IpamConfig {
  readonly Subnet?: string;
  readonly IPRange?: string;
  readonly Gateway?: string;
  readonly AuxiliaryAddresses?: Labels;
}

/** A network's spec in the fields of Docker's API. It never changes. */
export interface NetworkSpec extends Annotations {
  readonly Driver: string;
  readonly Options: Labels;
  readonly Internal: boolean;
  readonly Attachable: boolean;
  readonly Ingress: boolean;
  readonly EnableIPv6?: true;
  readonly IPAM: {
    readonly Driver: string;
    readonly Options: Labels;
    readonly Config: readonly IpamConfig[];
  };
  /** Name of the engine's network from which the configuration of a local network is taken. */
  readonly ConfigFrom?: string;
}

/** A subnet of an overlay network. Nodes route between the subnets of a network. */
export interface SubnetConfig {
  /** Its VXLAN network identifier, unique in the cluster. */
  readonly vni: number;
  /** CIDR; no two subnets of the cluster overlap. */
  readonly subnet: string;
  /** The gateway's address. It is the same on every node, and each node serves its own containers with it. */
  readonly gateway: string;
  /** The part of the subnet from which addresses are allocated, CIDR; absent for all of it. */
  readonly range?: string;
  /** Its IPv6 subnet, in which every IPv4 address has a counterpart (`domain/orchestration/network/dual-stack.ts`). */
  readonly ipv6?: Omit<SubnetConfig, 'vni' | 'ipv6'>;
}

/** Values allocated for an overlay network at its creation: its first subnet, and others that are used when that one is full. */
export interface OverlayConfig extends SubnetConfig {
  readonly more?: readonly SubnetConfig[];
}

export type AddressRange = Omit<SubnetConfig, 'vni'>;

/** The values allocated for a multi-host network whose driver is a Docker plugin. */
export interface PluginNetwork {
  /** Its subnets, from which the cluster allocates addresses. */
  readonly ranges: readonly AddressRange[];
  /** The options that nodes create it with. Absent until the plugin has given them. */
  readonly options?: Labels;
  /** Why the plugin has not returned the options yet. */
  readonly error?: string;
}

export const subnetsOf = (overlay: OverlayConfig): readonly SubnetConfig[] =>
  overlay.more === undefined ? [overlay] : [overlay, ...overlay.more];

/** Returns the subnets from which the cluster allocates a network's addresses. A network of a local driver has none. */
export const addressRanges = ({
  overlay,
  plugin,
}: {
  readonly overlay?: OverlayConfig;
  readonly plugin?: PluginNetwork;
}): readonly AddressRange[] =>
  overlay === undefined ? (plugin?.ranges ?? []) : subnetsOf(overlay);

/** An address on one of the cluster's networks, without a prefix length. */
export interface NetworkAddress {
  readonly networkId: string;
  readonly address: string;
}

/** An address on a plugin's network. It includes the IPv6 address, because nodes have no table of such a network to derive it from. */
export interface DualAddress extends NetworkAddress {
  readonly ipv6?: string;
}

export interface ServiceEndpoint {
  /** One virtual IP for each of the service's networks; none in mode dnsrr, where names resolve to tasks. */
  readonly virtualIps: readonly NetworkAddress[];
  /** The ports of its spec, with a published port allocated where the spec has none. */
  readonly ports: readonly PortConfig[];
}

/** Reports whether the driver is `overlay`. For a local driver, each node's engine creates the network and allocates its addresses. */
export const isOverlay = ({ Driver }: Pick<NetworkSpec, 'Driver'>): boolean => Driver === 'overlay';

/** Reports whether a network has the option `encrypted`. As in Docker, its presence counts: `encrypted=false` is encrypted, too. */
export const isEncrypted = ({ Options }: Pick<NetworkSpec, 'Options'>): boolean =>
  Object.hasOwn(Options, 'encrypted');

export const mtuOption = 'com.docker.network.driver.mtu';
/** The option with the VXLAN network identifier, in specs and in `network inspect`. */
export const vniOption = 'com.docker.network.driver.overlay.vxlanid_list';
