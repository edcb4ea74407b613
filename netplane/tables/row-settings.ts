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

/**
 * The kernel settings that follow from one row of a network's table. A row describes the network itself, or one of its nodes, services or
 * tasks. `Entries` are pairs of a name and a value. firewall/ruleset.ts has the rules that use the nftables sets and maps.
 */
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
const networkSettings = (
  { overlay, isEncrypted, isProxied }: NetworkRow,
  gateway: string | undefined,
  whole: NetworkRow,
): RowSettings => ({
  peers: [],
  elements: [
    [`ip networks ${overlay.subnet}`, ''],
    ...(isProxied ? [[`ip proxied ${overlay.subnet}`, ''] as const] : []),
    ...(whole.isIngress ? [overlay] : subnetsOf(whole.overlay)).flatMap(
      (other): Entries => [
        ...subnetPairElements('ip', overlay.subnet, other.subnet),
        ...subnetPairElements('ip6', overlay.ipv6?.subnet, other.ipv6?.subnet),
      ],
    ),
    ...(gateway === undefined ? [] : [[`ip gateways ${gateway}`, ''] as const]),
    ...(isEncrypted
      ? []
      : ['ip', 'ip6'].map((of) => [`${of} carried ${overlay.vni}`, `${overlay.vni}`] as const)),
  ],
});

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
  { id, serviceId, address: own }: TaskRow,
  network: NetworkRow,
): RowSettings {
  const elements = dualStackAddresses(network, own).flatMap((address): Entries => {
    const isIpv4 = address === own;
    const toItself = [`${isIpv4 ? 'ip' : 'ip6'} hairpin ${address} . ${address}`, ''] as const;
    const routed = `bridge ${isIpv4 ? 'routed' : 'routed_ipv6'} ${address}`;
    const { gateway } = network.overlay;
    return id === serviceId ? [toItself, [routed, macOf(gateway)]] : [toItself];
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
    const own = family === 'ip' ? backends : backends.flatMap((one) => ipv6Of(whole, one) ?? []);
    return balanceElements('vip', address, own, { ...anywhere, family }, service.isCounted);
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
  const ofIpv6 = backends.flatMap((address) => ipv6Of(network.overlay, address) ?? []);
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
    const hidden = [`ip ${Protocol}_hidden ${PublishedPort}`, ''] as const;
    return [
      ...leadTo(backends, 'ip'),
      // A port that is bound to an IPv4 address is not published in IPv6.
      ...(ofIpv6.length > 0 && place.set !== 'at_address' ? leadTo(ofIpv6, 'ip6') : []),
      ...(service.hidesClients === true ? [hidden] : []),
    ];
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
  { set, before }: typeof anywhere,
): Entries {
  if (service.holdsClients !== true) return [];
  const families = overlay.ipv6 === undefined || set === 'at_address' ? ['ip'] : ['ip', 'ip6'];
  return families.map((family) => [
    `${family} ${protocol}_${set} ${before}${port}`,
    heldVerdict(service.id),
  ]);
}

/** Returns where a node publishes a port: on all addresses, on one address, or on one interface. */
function placeOf(bind: string | undefined): typeof anywhere {
  if (bind === undefined) return anywhere;
  return isIPv4(bind)
    ? { ...anywhere, set: 'at_address', before: `${bind} . ` }
    : { ...anywhere, set: 'at_device', before: `"${bind}" . ` };
}
/** The place of a port on all addresses. `set` is the end of the nftables map's name, and `before` precedes the port in its key. */
const anywhere = { family: 'ip', set: 'services', before: '' };

/** Returns the addresses of the serving tasks. If the service prefers local tasks and this node has some, it returns only those. */
function publishedBackends(table: Table, service: ServiceRow, self: string): readonly string[] {
  const own = table
    .tasksOf(service)
    .flatMap(({ isServing, address, nodeId }) => (isServing && nodeId === self ? address : []));
  return service.prefersLocal === true && own.length > 0 ? own : backendsOf(table, service);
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
  { family, set, before } = anywhere,
  isCounted = false,
): Entries => [
  ...backends.map(
    (backend, i) => [`${family} ${kind}_backends ${target} . ${i}`, backend] as const,
  ),
  [
    `${family} ${kind}_${set} ${before}${target}`,
    `goto ${kind}_${backends.length}${isCounted ? '_counted' : ''}`,
  ],
];
