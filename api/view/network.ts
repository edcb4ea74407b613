import { isIPv4 } from 'node:net';
import { type OverlayConfig, vniOption } from '../../domain/model/network.ts';
import type { Network } from '../../domain/model/objects.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { ipv6Of } from '../../domain/orchestration/network/dual-stack.ts';
import { ipv4Block, ipv4Number, isIn } from '../../domain/common/ipv4.ts';
import { predefinedNetworks } from '../../domain/spec/networks.ts';
import type { View } from '../../domain/store/view.ts';
import { omitEmptyField, goTime, metaOf, sorted } from './meta.ts';
import {
  fieldsOrNone,
  readAddresses,
  readNetworkSpec,
  readOverlay,
  readPluginNetwork,
  readSubnets,
  textOf,
} from './readable.ts';

// Converts swarm networks to the two forms of Docker's API: the Network object, and the form inside a task's attachments.
// A stored network has its allocated subnets in `overlay`, or in `plugin` if a plugin provides it.

/** Finds the networks that other objects are on. */
export type Networks = Pick<View, 'get'>;
export const noNetworks: Networks = { get: () => undefined };

/** A network without any attributes; the fields are in Docker's order, which people are used to. */
const emptyNetwork = {
  Name: '',
  Id: '',
  Created: '',
  Scope: 'swarm',
  Driver: '',
  EnableIPv4: true,
  EnableIPv6: false,
  IPAM: { Driver: '', Options: null, Config: [] },
  Internal: false,
  Attachable: false,
  Ingress: false,
  ConfigFrom: { Network: '' },
  ConfigOnly: false,
  Containers: null,
  Options: null,
  Labels: null,
};

const nullIfEmpty = <T extends object>(map: T): T | null =>
  Object.keys(map).length === 0 ? null : map;

/** Returns a predefined network, such as `host`, as Swarm shows it: its ID is its name. Returns undefined for other names. */
export function predefinedNetworkView(name: string, createdAt: number) {
  const driver = predefinedNetworks.get(name);
  if (driver === undefined) return undefined;
  const Labels = { 'com.docker.swarm.predefined': 'true' };
  return {
    ...emptyNetwork,
    Name: name,
    Id: name,
    Created: goTime(createdAt),
    Driver: driver,
    Labels,
  };
}

/** Returns a swarm network as Docker's Network object (swarm-compat §2.5). */
export function networkView({ id, meta, spec, overlay, plugin }: Network) {
  const { Name, Labels, Driver, Internal, Attachable, Ingress, ...more } = readNetworkSpec(spec);
  return {
    ...emptyNetwork,
    Name,
    Id: textOf(id),
    Created: goTime(fieldsOrNone(meta)['createdAt']),
    Driver,
    Internal,
    Attachable,
    Ingress,
    ConfigFrom: { Network: more.ConfigFrom ?? '' },
    Labels: nullIfEmpty(Labels),
    ...(overlay !== undefined && {
      ...addressFields(overlay, more.IPAM),
      Options: driverOptions(more.Options, overlay),
    }),
    ...(plugin !== undefined && {
      ...addressFields(asOverlay(plugin), more.IPAM),
      Options: readPluginNetwork(plugin).options ?? null,
    }),
  };
}

/** Returns the fields that describe a network's allocated subnets. `ipam` holds the address management settings of its spec. */
function addressFields(subnets: unknown, ipam: ReturnType<typeof readNetworkSpec>['IPAM']) {
  return {
    EnableIPv6: readOverlay(subnets).ipv6 !== undefined,
    IPAM: {
      Driver: ipam.Driver,
      Options: ipamOptions(ipam.Options),
      Config: rangeViews(subnets, 'IPRange'),
    },
  };
}

/** Returns the subnets of a plugin's network in the form that overlay networks use. */
function asOverlay(plugin: unknown): object {
  const [first, ...more] = readPluginNetwork(plugin).ranges;
  return { ...first, more };
}
/** Returns a network's allocated subnets, whether the overlay driver or a plugin provides it. */
const allocatedSubnets = ({ overlay, plugin }: Network): unknown =>
  plugin === undefined ? overlay : asOverlay(plugin);

/** Returns the IPAM options with the one that Swarm adds, or null if there are none. */
const ipamOptions = (options: Labels): Labels | null =>
  nullIfEmpty(options) && sorted({ ...options, 'com.docker.network.ipam.serial': 'true' });

/** Returns the subnets of a network. `rangeKey` names the allocation range, for which Docker has two field names. */
function rangeViews(overlay: unknown, rangeKey: 'IPRange' | 'Range') {
  const subnets = readSubnets(overlay);
  const ranges = [...subnets, ...subnets.flatMap(({ ipv6 }) => ipv6 ?? [])];
  return ranges.map(({ subnet, range, gateway }) => ({
    Subnet: subnet,
    ...omitEmptyField(rangeKey, range),
    Gateway: gateway,
  }));
}

const driverOptions = (options: Labels, overlay: unknown): Labels =>
  sorted({ ...options, [vniOption]: String(readSubnets(overlay).map(({ vni }) => vni)) });

/** Returns a network in the form that Docker uses inside a task's attachments. */
function attachedNetworkView(network: Network) {
  const { Name, Labels, Driver, Options, Internal, Attachable, Ingress, IPAM } = readNetworkSpec(
    network.spec,
  );
  const ipam = { Driver: omitEmptyField('Name', IPAM.Driver) };
  const requestedRanges = IPAM.Config.map(({ Subnet, IPRange, Gateway }) => ({
    ...omitEmptyField('Subnet', Subnet),
    ...omitEmptyField('Range', IPRange),
    ...omitEmptyField('Gateway', Gateway),
  }));
  return {
    ...metaOf(network),
    Spec: {
      ...omitEmptyField('Name', Name),
      Labels,
      DriverConfiguration: {
        ...omitEmptyField('Name', Driver),
        ...omitEmptyField('Options', Options),
      },
      ...(readOverlay(allocatedSubnets(network)).ipv6 !== undefined && { IPv6Enabled: true }),
      ...(Internal && { Internal }),
      ...(Attachable && { Attachable }),
      ...(Ingress && { Ingress }),
      IPAMOptions: { ...ipam, ...omitEmptyField('Configs', requestedRanges) },
      Scope: 'swarm',
    },
    DriverState: {
      ...omitEmptyField('Name', Driver),
      Options:
        network.plugin === undefined
          ? driverOptions(Options, network.overlay)
          : (readPluginNetwork(network.plugin).options ?? {}),
    },
    IPAMOptions: { ...ipam, Configs: rangeViews(allocatedSubnets(network), 'Range') },
  };
}

/**
 * Returns stored addresses with their networks, the ingress network first, as in Swarm. Invalid addresses are left out, because clients
 * would refuse the whole response.
 */
export function attachmentsOf(stored: unknown, networks: Networks) {
  const attachments = readAddresses(stored).flatMap(({ networkId, address }) => {
    const network = networks.get('network', networkId);
    if (network === undefined || !isIPv4(address)) return [];
    const { subnet } = subnetOf(address, allocatedSubnets(network));
    const bits = prefixLength.exec(subnet)?.[1];
    return bits === undefined ? [] : { network, address: `${address}/${bits}` };
  });
  const isIngress = ({ network }: { readonly network: Network }): boolean =>
    readNetworkSpec(network.spec).Ingress;
  return [
    ...attachments.filter(isIngress),
    ...attachments.filter((attachment) => !isIngress(attachment)),
  ];
}

/** Returns the network's subnet that contains the address, or else its first one. */
function subnetOf(address: string, overlay: unknown): ReturnType<typeof readSubnets>[0] {
  const [first, ...more] = readSubnets(overlay);
  const number = ipv4Number(address) ?? -1;
  const isOn = ({ subnet }: typeof first): boolean => {
    const range = ipv4Block(subnet);
    return range !== undefined && isIn(range, number);
  };
  return more.find(isOn) ?? first;
}
const prefixLength = /\/([12]?\d|3[0-2])$/;

/** Returns the IPv6 address, if any, that belongs to an IPv4 address in CIDR form. Swarm itself shows only IPv4 addresses. */
function ipv6View(network: Network, addressWithLength: string): readonly string[] {
  const address = addressWithLength.replace(/\/.*/, '');
  const subnet = subnetOf(address, allocatedSubnets(network)) as OverlayConfig;
  const ipv6 = ipv6Of(subnet, address);
  return ipv6 === undefined ? [] : [`${ipv6}/${subnet.ipv6?.subnet.replace(/^.*\//m, '')}`];
}

/** Returns a task's `NetworksAttachments`. */
export const attachmentsView = (addresses: unknown, networks: Networks) =>
  attachmentsOf(addresses, networks).map(({ network, address }) => ({
    Network: attachedNetworkView(network),
    Addresses: [address, ...ipv6View(network, address)],
  }));
