import { isIPv6 } from 'node:net';
import type { StandInNetwork } from '../../actors/agent/ports/networks.ts';
import { addressText } from '../../domain/common/address.ts';
import { subnetsOf } from '../../domain/model/network.ts';
import { ipv6Of } from '../../domain/orchestration/network/dual-stack.ts';
import type { DeviceNames } from './names.ts';
import type { Firewall, NetworkDevice, Opening, Routing } from '../ports.ts';
import type { Presence } from '../presence.ts';
import { routingTable } from './routing.ts';
import { gatewayMac, gatewayOf } from '../tables/row-settings.ts';
import { sealedPort } from '../../domain/orchestration/network/swarm-ports.ts';

/** A network on this machine: a bridge of the engine with a VXLAN device to the other nodes. */
export interface LocalOverlay extends StandInNetwork {
  /** The bridge's MAC address. */
  readonly mac: string;
  readonly vxlan: string;
  readonly vni: number;
  /** UDP port for packets between nodes. */
  readonly port: number;
  /**
   * The packets' source address, by which other nodes know this one. Undefined leaves it to the IPv4 routes, and `::`
   * to the IPv6 routes.
   */
  readonly local: string | undefined;
  readonly isIngress: boolean;
  /** Whether packets of the network's other subnets are routed to it. */
  readonly isRouted: boolean;
}

/** What one inspection has found on this machine. `links` has the network devices by name. */
export interface ObservedNetworks {
  readonly links: ReadonlyMap<string, NetworkDevice>;
  /** The engine's bridge networks that stand in for swarm networks. Undefined if they were not requested or the engine did not respond. */
  readonly networks: readonly StandInNetwork[] | undefined;
  /** The engine's firewall, or undefined if it was not read. */
  readonly firewall: Firewall | undefined;
  /** The routing rules and natswarm's routes, or undefined if they were not read. */
  readonly routing: Routing | undefined;
}

/** One action that brings a network closer to its wanted setup. `lines` are commands for `ip`; `open` adds a firewall accept rule. */
export type OverlayStep =
  | { readonly do: 'create'; readonly network: StandInNetwork }
  | { readonly do: 'remove'; readonly network: StandInNetwork }
  | { readonly do: 'ip'; readonly lines: readonly string[] }
  /** Configures the bridge's ports of containers. */
  | { readonly do: 'ports'; readonly lines: readonly string[] }
  | { readonly do: 'open'; readonly opening: Opening }
  /** Lets this machine's processes reach published ports at 127.0.0.1 (`route_localnet`). */
  | { readonly do: 'loopback'; readonly bridge: string }
  /** Accepts responses of containers although the main routes do not lead to the bridge. */
  | { readonly do: 'loosen'; readonly bridge: string }
  /** Marks connections that containers began before natswarm's rules existed. */
  | { readonly do: 'adopt'; readonly subnet: string };

/** Returns the desired local setup of a network's subnet, or undefined while this node's address on the network is unknown. */
export function overlayOf(
  presence: Pick<Presence, 'id' | 'table' | 'subnet'>,
  self: string,
  names: DeviceNames,
  mtu: number,
  local: string | undefined,
): LocalOverlay | undefined {
  const { id, table, subnet } = presence;
  const { network } = table;
  const gateway = gatewayOf(table, self, subnet);
  if (network === undefined || gateway === undefined) return undefined;
  const overlay = subnetsOf(network.overlay)[subnet] ?? network.overlay;
  const { name, isInternal, isAttachable, isIngress, isEncrypted, dataPort } = network;
  const { ipv6 } = overlay;
  // On the ingress network each node has its own gateway address, and the IPv6 gateway is derived from that.
  const nodeIpv6Gateway = gateway === overlay.gateway ? undefined : ipv6Of(overlay, gateway);
  return {
    id,
    // the engine's names are unique
    name: subnet === 0 ? name : `${name}.${subnet + 1}`,
    subnet: overlay.subnet,
    gateway,
    ...(ipv6 && { ipv6: { ...ipv6, gateway: nodeIpv6Gateway ?? ipv6.gateway } }),
    bridge: names.bridge(id),
    mac: gatewayMac(table, self, gateway),
    vxlan: names.vxlan(id),
    vni: overlay.vni,
    port: isEncrypted ? sealedPort : dataPort,
    local: isEncrypted ? undefined : local,
    mtu,
    isInternal,
    isAttachable,
    isIngress,
    isRouted: network.overlay.more !== undefined && !isIngress,
  };
}

/**
 * Plans the steps for one network. There are none if the network is complete, or if its bridge is missing and the engine is unreachable.
 * The steps come in this order, each only if it is needed:
 * - Have the engine create the network, after removing one with wrong settings.
 * - Set the bridge's kernel options, and mark existing connections.
 * - Configure the bridge, its address and route, and the VXLAN device.
 * - Enable hairpin mode on the containers' ports.
 * - Add accept rules to the engine's firewall.
 */
export function planOverlay(wanted: LocalOverlay, found: ObservedNetworks): readonly OverlayStep[] {
  const { links, networks, firewall, routing } = found;
  const engineNetwork = networks?.find(({ id }) => id === wanted.id);
  // If the engine's networks were not listed, an existing bridge is assumed to be correct.
  const isEngineNetworkCorrect = networks === undefined || canStay(engineNetwork, wanted);
  // From here on, an undefined bridge means that the engine must create the network.
  const bridge = isEngineNetworkCorrect ? links.get(wanted.bridge) : undefined;
  if (bridge === undefined && networks === undefined) return [];

  const steps: OverlayStep[] = [];
  if (bridge === undefined) {
    if (engineNetwork !== undefined) steps.push({ do: 'remove', network: engineNetwork });
    steps.push({ do: 'create', network: wanted });
  }
  steps.push(...kernelOptionSteps(wanted, bridge));
  const lines = deviceLines(wanted, bridge, links.get(wanted.vxlan), routing);
  if (lines.length > 0) steps.push({ do: 'ip', lines });
  const ports = bridge === undefined ? [] : portLines(wanted, links);
  if (ports.length > 0) steps.push({ do: 'ports', lines: ports });
  for (const opening of missingOpenings(wanted, firewall)) steps.push({ do: 'open', opening });
  return steps;
}

/** Reports whether the engine's network can stay. The MTU is not compared, because it is changed in place (mtu.ts). */
function canStay(network: StandInNetwork | undefined, wanted: LocalOverlay): boolean {
  if (network === undefined) return false;
  const hasWantedIpv4 = network.subnet === wanted.subnet && network.gateway === wanted.gateway;
  // An unwanted IPv6 subnet is tolerated, because an engine may be configured to give one to every network.
  const hasWantedIpv6 =
    wanted.ipv6 === undefined ||
    (network.ipv6?.subnet === wanted.ipv6.subnet && network.ipv6.gateway === wanted.ipv6.gateway);
  return (
    hasWantedIpv4 &&
    hasWantedIpv6 &&
    network.bridge === wanted.bridge &&
    network.isInternal === wanted.isInternal
  );
}

/** Returns the steps that precede the `ip` commands. `bridge` is undefined if it is about to be created. */
function kernelOptionSteps(
  wanted: LocalOverlay,
  bridge: NetworkDevice | undefined,
): readonly OverlayStep[] {
  const steps: OverlayStep[] = [];
  // This step comes before the bridge gets its MAC address, so the right MAC shows that it has been done.
  if (wanted.isIngress && bridge?.mac !== wanted.mac)
    steps.push({ do: 'loopback', bridge: wanted.bridge });
  if (!bridge?.isLoose) steps.push({ do: 'loosen', bridge: wanted.bridge });
  // A gateway address that the engine has added is about to be removed with its route (see `routeLines`). Open connections then
  // depend on natswarm's marks.
  if (engineAddresses(wanted, bridge).length > 0)
    steps.push({ do: 'adopt', subnet: wanted.subnet });
  return steps;
}

/** Returns the `ip` commands for the bridge and the VXLAN device. `bridge` is undefined if it is about to be created. */
function deviceLines(
  wanted: LocalOverlay,
  bridge: NetworkDevice | undefined,
  vxlan: NetworkDevice | undefined,
  routing: Routing | undefined,
): readonly string[] {
  const bridgeStays = bridge !== undefined;
  const existingDevices = bridgeStays ? [bridge, vxlan].filter((one) => one !== undefined) : [];
  return [
    ...existingDevices.flatMap((device) => linkLines(device, wanted.mtu)),
    ...bridgeLines(wanted, bridge),
    ...routeLines(wanted, bridge, routing),
    ...vxlanLines(wanted, vxlan, bridgeStays),
    ...(bridgeStays ? ipv6Lines(wanted, bridge) : []),
  ];
}

/**
 * Returns the accept rules that the engine's firewall lacks. It must admit DNS queries (`names`), clients of published ports (`ports`),
 * and packets from the network's other subnets (`subnets`). Nothing counts as missing in a firewall that was not read.
 */
function missingOpenings(wanted: LocalOverlay, firewall: Firewall | undefined): readonly Opening[] {
  const { bridge, isIngress, isRouted } = wanted;
  const hasIpv6 = wanted.ipv6 !== undefined;
  const inIpv4: Opening[] = [`names ${bridge}`];
  if (isIngress) inIpv4.push(`ports ${bridge}`);
  if (isRouted) inIpv4.push(`subnets ${bridge}`);
  const inIpv6: Opening[] = [];
  if (hasIpv6 && isIngress) inIpv6.push(`ipv6-ports ${bridge}`);
  if (hasIpv6 && isRouted) inIpv6.push(`ipv6-subnets ${bridge}`);
  return [
    ...inIpv4.filter((opening) => firewall?.open?.has(opening) === false),
    ...inIpv6.filter((opening) => firewall?.openInIpv6?.has(opening) === false),
  ];
}

/** Returns the `ip` commands that set the bridge's MAC address, and make its frames pass the firewall rules for IP packets. */
function bridgeLines(
  { bridge, mac, ipv6, isIngress }: LocalOverlay,
  found: NetworkDevice | undefined,
): readonly string[] {
  const lines: string[] = [];
  if (found?.mac !== mac) lines.push(`link set dev ${bridge} address ${mac}`);
  if (!found?.isFiltered) lines.push(`link set dev ${bridge} type bridge nf_call_iptables 1`);
  // An engine may give the ingress network IPv6 on its own.
  const mayHaveIpv6 = ipv6 !== undefined || isIngress;
  if (mayHaveIpv6 && !found?.isFilteredInIpv6)
    lines.push(`link set dev ${bridge} type bridge nf_call_ip6tables 1`);
  return lines;
}

const linkLines = ({ name, isDown, mtu }: NetworkDevice, wantedMtu: number): readonly string[] => [
  ...(isDown ? [`link set dev ${name} up`] : []),
  ...(mtu === wantedMtu ? [] : [`link set dev ${name} mtu ${wantedMtu}`]),
];

/** Returns the bridge's gateway addresses that have a subnet prefix, which is how engines add them. */
const engineAddresses = (
  { gateway }: LocalOverlay,
  bridge: NetworkDevice | undefined,
): readonly string[] =>
  (bridge?.addresses ?? []).filter((one) => one.startsWith(`${gateway}/`) && !one.endsWith('/32'));

/**
 * Returns the `ip` commands that give the bridge a /32 gateway address, which creates no route in the main table, and a route in
 * natswarm's table. For networks of an earlier version, the engine adds the address with its subnet when it starts; that is removed.
 */
function routeLines(
  wanted: LocalOverlay,
  found: NetworkDevice | undefined,
  routing: Routing | undefined,
): readonly string[] {
  const { bridge, gateway, subnet } = wanted;
  const gatewayAddress = `${gateway}/32`;
  const addresses = found?.addresses ?? [];
  const isAddressed = addresses.includes(gatewayAddress);
  const isRouted = isAddressed && (routing === undefined || routing.routes.get(subnet) === bridge);
  return [
    ...(isAddressed ? [] : [`address add ${gatewayAddress} dev ${bridge}`]),
    ...engineAddresses(wanted, found).map((one) => `address del ${one} dev ${bridge}`),
    ...(isRouted
      ? []
      : [
          `route replace ${subnet} dev ${bridge} src ${gateway} table ${routingTable} protocol kernel`,
        ]),
  ];
}

/** Returns the command that restores the gateway's IPv6 address. The engine adds it once; a down bridge or a small MTU loses it. */
function ipv6Lines({ ipv6, bridge }: LocalOverlay, found: NetworkDevice): readonly string[] {
  if (ipv6 === undefined || found.ipv6Addresses?.includes(addressText(ipv6.gateway)) !== false)
    return [];
  return [`address replace ${ipv6.gateway}/${ipv6.subnet.split('/')[1]} dev ${bridge} nodad`];
}

/**
 * Returns the commands that create or update the VXLAN device. With the option `proxy`, the device answers ARP requests for known
 * addresses itself, and forwards no ARP request to other nodes.
 * @param bridgeStays whether the bridge exists and can stay; otherwise the VXLAN device is created again
 */
function vxlanLines(
  wanted: LocalOverlay,
  found: NetworkDevice | undefined,
  bridgeStays: boolean,
): readonly string[] {
  const { vxlan: device, bridge, vni, port, local, mtu } = wanted;
  const from = local === undefined ? '' : ` local ${local}`;
  const currentLocal = found?.vxlan?.local;
  // a device cannot change between IPv4 and IPv6
  const isOfFamily = currentLocal === undefined || isIPv6(currentLocal) === isIPv6(local ?? '');
  const isCorrect = found?.vxlan?.vni === vni && found.vxlan.port === port && isOfFamily;
  if (isCorrect && bridgeStays && found.bridge === bridge) {
    const routesChooseSource = local === undefined || local === '::';
    if (routesChooseSource || currentLocal === local) return [];
    return [`link set dev ${device} type vxlan id ${vni}${from}`];
  }
  return [
    ...(found === undefined ? [] : [`link del dev ${device}`]),
    `link add ${device} mtu ${mtu} type vxlan id ${vni} dstport ${port}${from} nolearning proxy`,
    `link set dev ${device} master ${bridge} up`,
  ];
}

/** Returns the commands that enable hairpin mode on containers' ports, because a task's request to its service may reach itself. */
const portLines = (
  { bridge, vxlan }: LocalOverlay,
  links: ReadonlyMap<string, NetworkDevice>,
): readonly string[] =>
  [...links.values()]
    .filter((link) => link.bridge === bridge && link.name !== vxlan && !link.isHairpin)
    .map(({ name }) => `link set dev ${name} type bridge_slave hairpin on`);
