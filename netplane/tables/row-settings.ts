import { isIPv4, isIPv6 } from 'node:net';
import { subnetsOf } from '../../domain/model/network.ts';
import { ipv6Of } from '../../domain/orchestration/network/dual-stack.ts';
import { ipv4Block, ipv4Number, isIn } from '../../domain/common/ipv4.ts';
import {
  type NetworkRow,
  type NodeRow,
  publishedPortsOf,
  type ServiceRow,
  type TaskRow,
} from '../../domain/model/network-rows.ts';
import { heldVerdict } from '../connections/held.ts';
import type { Entries } from './ledger.ts';
import { macOf } from '../links/names.ts';
import type { Table } from './tables.ts';
import { underlayAddress } from '../links/underlay.ts';
import { tunnelAddress } from '../links/wireguard.ts';

/*
 * Translates the rows of a network's table into this node's kernel settings. `settingsOf` is the entry point, with one case per row kind:
 * - The network's row yields the elements that describe its subnet and gateway.
 * - Another node's row admits its VXLAN packets. On the ingress network, it also leads responses back to that node.
 * - A service's row balances its virtual IP, or on the ingress network its published ports, over the serving tasks.
 * - A task's row says on which node its address is.
 *
 * Settings are `Entries`: pairs of a name and a value. For example, `['ip vip_backends 10.0.1.2 . 0', '10.0.1.5']` makes the task at
 * 10.0.1.5 the first backend of the virtual IP 10.0.1.2. firewall/ruleset.ts has the rules that use these nftables sets and maps.
 */

/** The kernel settings that follow from one row. */
export interface RowSettings {
  /** On the network's VXLAN device: `neigh ADDRESS` → its MAC, `fdb MAC` → its node. */
  readonly peers: Entries;
  /** In natswarm's nftables: `FAMILY SET KEY` → the value of a map, empty for a set. */
  readonly elements: Entries;
}

const none: RowSettings = { peers: [], elements: [] };

/**
 * Returns the VXLAN peers and nftables elements that one row requires on this node.
 * @param key key of the row, which may have been removed
 * @param self ID of this node
 * @param subnet position of the subnet whose devices are meant
 */
export function settingsOf(table: Table, key: string, self: string, subnet = 0): RowSettings {
  const network = table.network && narrowedToSubnet(table.network, subnet);
  const [kind, id] = key.split('/') as ['network' | 'node' | 'service' | 'task', string];
  const row = table.get(kind, id);
  if (row === undefined || network === undefined) return none;
  switch (row.kind) {
    case 'network':
      return networkSettings(network, gatewayOf(table, self, subnet), row);
    case 'node':
      return row.id === self ? none : nodeSettings(row, network);
    case 'service':
      if (network.isIngress)
        return subnet === 0 ? publishedPortSettings(table, network, row, self) : none;
      return isOnSubnet(table, row.virtualIp, subnet)
        ? virtualIpSettings(table, network, row)
        : none;
    case 'task': {
      if (!isOnSubnet(table, row.address, subnet)) return none;
      const settings =
        row.nodeId === self
          ? localTaskSettings(row, network)
          : remoteTaskSettings(table, network, row);
      return row.isProxy
        ? { ...settings, elements: [...settings.elements, [`ip proxies ${row.address}`, '']] }
        : settings;
    }
  }
}

/** Returns the network as if it had only this subnet. `overlay` describes a network's first subnet, and `overlay.more` any others. */
function narrowedToSubnet(network: NetworkRow, subnet: number): NetworkRow {
  const overlay =
    network.overlay.more === undefined ? undefined : subnetsOf(network.overlay)[subnet];
  return overlay === undefined ? network : { ...network, overlay };
}

/** Returns the index of the network's subnet that contains the address. */
export function subnetWith({ network }: Table, address: string): number {
  if (network?.overlay.more === undefined) return 0;
  const number = ipv4Number(address) ?? -1;
  return subnetsOf(network.overlay).findIndex(({ subnet }) => {
    const range = ipv4Block(subnet);
    return range !== undefined && isIn(range, number);
  });
}

const isOnSubnet = (table: Table, address: string | undefined, subnet: number): boolean =>
  address !== undefined && subnetWith(table, address) === subnet;

/**
 * Returns this node's gateway address on the subnet. Normally all nodes use the same address. On the ingress network, each node also has
 * an address of its own, so that responses return to it. That address is the gateway on the subnet that contains it.
 */
export function gatewayOf(table: Table, self: string, subnet = 0): string | undefined {
  if (table.network === undefined) return undefined;
  const { gateway } = narrowedToSubnet(table.network, subnet).overlay;
  if (!table.network.isIngress) return gateway;
  const own = table.get('node', self)?.mesh?.address;
  return own === undefined || isOnSubnet(table, own, subnet) ? own : gateway;
}

/** Returns the MAC of this node's bridges. It is derived from the gateway's address, because containers cache it. */
export const gatewayMac = (table: Table, self: string, gateway: string): string => {
  const own = table.network?.isIngress === true ? table.get('node', self)?.mesh : undefined;
  return macOf(own?.address ?? gateway);
};

/** Returns the address to which the network's packets for a node are sent: its tunnel address if the network is encrypted. */
export function remoteOf({ addr, mesh }: NodeRow, isEncrypted = false): string | undefined {
  return isEncrypted ? mesh && tunnelAddress(mesh.index) : underlayAddress(addr);
}

/** Returns the elements that let one subnet use the virtual IPs of another, and that route packets between different subnets. */
function subnetPairElements(
  family: 'ip' | 'ip6',
  from: string | undefined,
  to: string | undefined,
): Entries {
  if (from === undefined || to === undefined) return [];
  const within = [`${family} within ${from} . ${to}`, ''] as const;
  return from === to ? [within] : [within, [`${family} across ${from} . ${to}`, '']];
}

/** Returns the settings for one subnet of a network. `whole` is the network with all of its subnets. */
function networkSettings(
  { overlay, isEncrypted, isProxied }: NetworkRow,
  gateway: string | undefined,
  whole: NetworkRow,
): RowSettings {
  const elements: Entries[number][] = [[`ip networks ${overlay.subnet}`, '']];
  if (isProxied) elements.push([`ip proxied ${overlay.subnet}`, '']);
  const reachableSubnets = whole.isIngress ? [overlay] : subnetsOf(whole.overlay);
  for (const destination of reachableSubnets)
    elements.push(
      ...subnetPairElements('ip', overlay.subnet, destination.subnet),
      ...subnetPairElements('ip6', overlay.ipv6?.subnet, destination.ipv6?.subnet),
    );
  if (gateway !== undefined) elements.push([`ip gateways ${gateway}`, '']);
  // The map `carried` lists the VXLAN IDs of the unencrypted networks.
  if (!isEncrypted)
    for (const family of ['ip', 'ip6'])
      elements.push([`${family} carried ${overlay.vni}`, `${overlay.vni}`]);
  return { peers: [], elements };
}

/** Returns the settings for another node. Responses to clients that connected to it return through it, by their connections' mark. */
function nodeSettings(node: NodeRow, network: NetworkRow): RowSettings {
  const { isIngress, isEncrypted, overlay } = network;
  const { mesh } = node;
  const remote = remoteOf(node);
  if (remote === undefined) return none;
  const family = isIPv6(remote) ? 'ip6' : 'ip';
  const key = `${remote} . ${overlay.vni}`;
  // The set `carriers` lists the nodes from which this network's unencrypted VXLAN packets are accepted.
  const carrier = isEncrypted ? [] : [[`${family} carriers ${key}`, ''] as const];
  if (mesh?.address === undefined || !isIngress) return { peers: [], elements: carrier };
  const mac = macOf(mesh.address);
  const mark = markOf(mesh.index);
  const addresses = dualStackAddresses(network, mesh.address);
  return {
    peers: peer(addresses, node, isEncrypted),
    elements: [
      ...carrier,
      [`ip nodes ${mac}`, mark],
      [`bridge nodes ${mark}`, mac],
      ...addresses.map((address) => member('node_addresses', address)),
    ],
  };
}

/** Returns an element of the set in the address's family. `rest` completes its key. */
const member = (set: string, address: string, ...rest: readonly string[]): Entries[number] => [
  `${isIPv4(address) ? 'ip' : 'ip6'} ${set} ${[address, ...rest].join(' . ')}`,
  '',
];

/** Twelve bits identify natswarm's marks, twenty the node. */
export const markBits = { mask: '0xfff00000', value: '0x5aa00000' } as const;
const markOf = (index: number): string =>
  `0x${(Number(markBits.value) + index).toString(16).padStart(8, '0')}`;

/** Returns an IPv4 address and, if the network has IPv6, its IPv6 counterpart. */
function dualStackAddresses({ overlay }: NetworkRow, address: string): readonly string[] {
  const ipv6 = ipv6Of(overlay, address);
  return ipv6 === undefined ? [address] : [address, ipv6];
}

const remoteTaskSettings = (
  table: Table,
  network: NetworkRow,
  { address, nodeId }: TaskRow,
): RowSettings => ({
  peers: peer(dualStackAddresses(network, address), table.get('node', nodeId), network.isEncrypted),
  elements: [],
});

/**
 * Returns the settings for a task on this node.
 *
 * A task that reaches itself by a virtual IP would receive packets from its own address and respond to itself. The `hairpin` element has
 * those packets masqueraded.
 *
 * A standalone container's row has its own ID as the service ID. `docker network connect` gives it a MAC that cannot be chosen, so other
 * nodes do not know it. The `routed` element sends its frames to the gateway, which routes them to the container.
 */
function localTaskSettings(
  { id, serviceId, address: ipv4 }: TaskRow,
  network: NetworkRow,
): RowSettings {
  const elements = dualStackAddresses(network, ipv4).flatMap((address): Entries => {
    const isIpv4 = address === ipv4;
    const toItself = [`${isIpv4 ? 'ip' : 'ip6'} hairpin ${address} . ${address}`, ''] as const;
    const routed = `bridge ${isIpv4 ? 'routed' : 'routed_ipv6'} ${address}`;
    const { gateway } = network.overlay;
    const isStandalone = id === serviceId;
    return isStandalone ? [toItself, [routed, macOf(gateway)]] : [toItself];
  });
  return { peers: [], elements };
}

/** Returns the neighbor and forwarding entries for a device on another node. `addresses` are that device's, with IPv4 first. */
function peer(
  addresses: readonly string[],
  node: NodeRow | undefined,
  isEncrypted: boolean,
): Entries {
  const remote = node && remoteOf(node, isEncrypted);
  if (remote === undefined) return [];
  const mac = macOf(addresses[0] ?? '');
  return [
    ...addresses.map((address) => [`neigh ${address}`, mac] as const),
    [`fdb ${mac}`, remote],
  ];
}

/** Returns the settings for a service's virtual IP. It resolves to the gateway's MAC, where packets are translated to a task's address. */
function virtualIpSettings(table: Table, network: NetworkRow, service: ServiceRow): RowSettings {
  const { virtualIp } = service;
  if (virtualIp === undefined) return none;
  const { overlay } = network;
  const { overlay: whole } = table.network ?? network;
  const backends = backendsOf(table, service);
  const elements = dualStackAddresses(network, virtualIp).flatMap((address): Entries => {
    const family = address === virtualIp ? 'ip' : 'ip6';
    if (backends.length === 0) {
      const idle = [`${family} idle ${address}`, ''] as const;
      const held = [`${family} vip_services ${address}`, heldVerdict(service.id)] as const;
      return service.holdsClients === true ? [idle, held] : [idle];
    }
    const familyBackends =
      family === 'ip' ? backends : backends.flatMap((one) => ipv6Of(whole, one) ?? []);
    return balanceElements(
      'vip',
      address,
      familyBackends,
      { ...anywhere, family },
      service.isCounted,
    );
  });
  const mac = macOf(overlay.gateway);
  return {
    peers: dualStackAddresses(network, virtualIp).map((address) => [`neigh ${address}`, mac]),
    elements,
  };
}

/** Returns the settings for a service on the ingress network, which lead its published ports to its tasks. */
function publishedPortSettings(
  table: Table,
  network: NetworkRow,
  service: ServiceRow,
  self: string,
): RowSettings {
  const backends = publishedBackends(table, service, self);
  const ipv6Backends = backends.flatMap((address) => ipv6Of(network.overlay, address) ?? []);
  const elements = publishedPortsOf(service).flatMap((published): Entries => {
    const { Protocol, PublishedPort, TargetPort, bind } = published;
    const place = placeOf(bind);
    if (PublishedPort === undefined) return [];
    if (backends.length === 0) return heldPort(network, service, Protocol, PublishedPort, place);
    const leadTo = (addresses: readonly string[], family: string): Entries => {
      const targets = addresses.map((address) => `${address} . ${TargetPort}`);
      const port = String(PublishedPort);
      return balanceElements(Protocol, port, targets, { ...place, family }, service.isCounted);
    };
    const portElements = [...leadTo(backends, 'ip')];
    // A port that is bound to an IPv4 address is not published in IPv6.
    const isPublishedInIpv6 = ipv6Backends.length > 0 && place.mapSuffix !== 'at_address';
    if (isPublishedInIpv6) portElements.push(...leadTo(ipv6Backends, 'ip6'));
    if (service.hidesClients === true)
      portElements.push([`ip ${Protocol}_hidden ${PublishedPort}`, '']);
    return portElements;
  });
  return { peers: [], elements: [...targetsOf(table, network, service), ...elements] };
}

/**
 * Returns the elements for the ports at which the service's tasks accept connections on the ingress network. Ports in `targets` accept
 * anyone. Ports in `bound_targets` are published on only one address or interface, and accept only connections that come through a node.
 */
function targetsOf(table: Table, network: NetworkRow, service: ServiceRow): Entries {
  const addresses = table
    .tasksOf(service)
    .flatMap(({ address }) => dualStackAddresses(network, address));
  const elements = publishedPortsOf(service).flatMap(({ Protocol, TargetPort, bind }) => {
    const set = bind === undefined ? 'targets' : 'bound_targets';
    return addresses.map((address) => member(set, address, Protocol, String(TargetPort)));
  });
  // several ports may have the same target
  return [...new Map(elements)];
}

/** Returns the elements that hold clients at the published port of a service that is scaled to zero. */
function heldPort(
  { overlay }: NetworkRow,
  service: ServiceRow,
  protocol: string,
  port: number,
  { mapSuffix, keyPrefix }: Place,
): Entries {
  if (service.holdsClients !== true) return [];
  const isIpv4Only = overlay.ipv6 === undefined || mapSuffix === 'at_address';
  const families = isIpv4Only ? ['ip'] : ['ip', 'ip6'];
  return families.map((family) => [
    `${family} ${protocol}_${mapSuffix} ${keyPrefix}${port}`,
    heldVerdict(service.id),
  ]);
}

/** Where a node accepts connections to a port: on all addresses, on one address, or on one interface. */
interface Place {
  readonly family: string;
  /** The end of the nftables map's name, as in `tcp_at_address`. */
  readonly mapSuffix: 'services' | 'at_address' | 'at_device';
  /** What precedes the port in the map's key: the address, the interface, or nothing. */
  readonly keyPrefix: string;
}

const anywhere: Place = { family: 'ip', mapSuffix: 'services', keyPrefix: '' };

/** Returns the place of a published port. `bind` is an IPv4 address or an interface's name, and undefined for all addresses. */
function placeOf(bind: string | undefined): Place {
  if (bind === undefined) return anywhere;
  return isIPv4(bind)
    ? { ...anywhere, mapSuffix: 'at_address', keyPrefix: `${bind} . ` }
    : { ...anywhere, mapSuffix: 'at_device', keyPrefix: `"${bind}" . ` };
}

/** Returns the addresses of the serving tasks. If the service prefers local tasks and this node has some, it returns only those. */
function publishedBackends(table: Table, service: ServiceRow, self: string): readonly string[] {
  const localBackends = table
    .tasksOf(service)
    .flatMap(({ isServing, address, nodeId }) => (isServing && nodeId === self ? address : []));
  return service.prefersLocal === true && localBackends.length > 0
    ? localBackends
    : backendsOf(table, service);
}

const backendsOf = (table: Table, service: ServiceRow): readonly string[] =>
  table.tasksOf(service).flatMap(({ isServing, address }) => (isServing ? [address] : []));

/**
 * Returns the elements that balance `target`, a virtual IP or a published port, over its backends. They number the backends, and lead
 * the target to a chain such as `vip_3`, which picks one of three backends for each connection.
 * @param kind `vip`, or the published port's protocol
 * @param isCounted whether autoscaling counts the connections
 */
const balanceElements = (
  kind: string,
  target: string,
  backends: readonly string[],
  { family, mapSuffix, keyPrefix }: Place,
  isCounted = false,
): Entries => [
  ...backends.map(
    (backend, i) => [`${family} ${kind}_backends ${target} . ${i}`, backend] as const,
  ),
  [
    `${family} ${kind}_${mapSuffix} ${keyPrefix}${target}`,
    `goto ${kind}_${backends.length}${isCounted ? '_counted' : ''}`,
  ],
];
