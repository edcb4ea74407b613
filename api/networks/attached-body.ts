import type { ChosenEndpoint, ContainerPlace } from '../../actors/agent/ports/networks.ts';
import type { AttachRequest } from '../../domain/orchestration/network/attachable.ts';
import {
  dnsGatewayLabel,
  ownServersAmong,
} from '../../domain/orchestration/network/container-dns.ts';
import { attachmentLabel } from '../../domain/orchestration/network/stand-in.ts';
import { fieldsByName } from '../http/body.ts';
import type { KnownNetwork } from './known-networks.ts';
import { isBefore } from '../http/version.ts';

/**
 * Reads and rewrites the bodies of container create and network connect requests, for standalone containers on attachable swarm networks.
 */

/** The fields of a JSON object with lower-case names, because Go matches names case-insensitively. */
type Fields = Readonly<Record<string, unknown>>;
const lowerFields = (json: unknown): Fields => Object.fromEntries(fieldsByName(json));
const entriesOf = (json: unknown): readonly (readonly [string, unknown])[] =>
  Object.entries((json ?? {}) as object);

/** Returns the client's endpoint settings for one network, with the addresses that the swarm assigned, if any. */
function endpointWith(settings: unknown, assigned: ChosenEndpoint | undefined): Fields {
  if (assigned === undefined) return lowerFields(settings);
  const { address, ipv6, mac } = assigned;
  const ipamconfig = { IPv4Address: address, ...(ipv6 !== undefined && { IPv6Address: ipv6 }) };
  return { ...lowerFields(settings), ipamconfig, ...(mac !== undefined && { macaddress: mac }) };
}

/** Returns the IP addresses that an endpoint's settings request, separated by a space, or '' for any address. */
function addressIn(settings: unknown): string {
  const { ipv4address, ipv6address } = lowerFields(lowerFields(settings)['ipamconfig']);
  const wanted = [ipv4address, ipv6address].filter((one) => typeof one === 'string' && one !== '');
  return wanted.join(' ');
}

/** Reports whether a reference means this network: its name, a prefix of its swarm ID, or its ID in this node's engine (`here`). */
function refersTo(reference: string, { id, name, here }: KnownNetwork): boolean {
  const isIdPrefix = reference !== '' && id.startsWith(reference);
  return reference === name || isIdPrefix || here?.Id === reference;
}

/** Returns the networks of a create request with their settings. A connect request has a single `endpointconfig` instead. */
const endpointsIn = (body: unknown): readonly (readonly [string, unknown])[] =>
  entriesOf(lowerFields(lowerFields(body)['networkingconfig'])['endpointsconfig']);

/** Returns the IP addresses that the request body specifies for each of these networks, in the same order. */
export const addressesIn = (
  body: unknown,
  networks: readonly KnownNetwork[],
): readonly string[] => {
  const { endpointconfig } = lowerFields(body);
  const given = endpointsIn(body);
  return networks.map((network) =>
    addressIn(endpointconfig ?? given.find(([reference]) => refersTo(reference, network))?.[1]),
  );
};

/** Returns the network aliases that the request body specifies, over all of its networks. */
export function aliasesIn(body: unknown): readonly string[] {
  const { endpointconfig } = lowerFields(body);
  const endpoints = endpointsIn(body).map(([, settings]) => settings);
  const aliases = [...endpoints, endpointconfig].flatMap(
    (settings) => lowerFields(settings)['aliases'] ?? [],
  );
  return [...new Set(aliases.filter((alias) => typeof alias === 'string'))];
}

/** Returns the DNS servers and options that the request body specifies, or undefined if there are none. */
export function dnsIn(body: unknown): AttachRequest['dns'] {
  const { dns, dnsoptions } = lowerFields(lowerFields(body)['hostconfig']);
  const textsIn = (list: unknown): string[] =>
    [list].flat().filter((one) => typeof one === 'string');
  const Nameservers = textsIn(dns);
  const Options = textsIn(dnsoptions);
  return Nameservers.length + Options.length > 0 ? { Nameservers, Options } : undefined;
}

/**
 * Returns the DNS servers that the user gave an existing container, so that they still apply after a reconnect. In the container's list,
 * they follow the gateway that natswarm has put first and recorded in a label.
 */
export function ownDnsOf(container: unknown): Pick<AttachRequest, 'dns'> {
  const gateway = lowerFields(lowerFields(lowerFields(container)['config'])['labels'])[
    dnsGatewayLabel
  ];
  const dns = dnsIn(container);
  if (typeof gateway !== 'string' || dns === undefined) return {};
  return { dns: { Nameservers: ownServersAmong(dns.Nameservers ?? [], gateway), Options: [] } };
}

/** The first API version in which a container has a hardware address for each network instead of one for all. */
export const perNetworkMacVersion = '1.44';

/**
 * Returns the engine's create request for a container on swarm networks, with the assigned addresses and DNS settings.
 * @param version of the API that the body is for
 * @param place what the swarm has assigned: the ID of the attachment, an endpoint on each of `networks`, and the DNS settings
 */
export function createContainerBody(
  body: unknown,
  version: string,
  networks: readonly KnownNetwork[],
  place: ContainerPlace,
): object {
  const fields = lowerFields(body);
  const host = lowerFields(fields['hostconfig']);
  // The endpoints are keyed by the engine's network names, in the order of `networks`, so a reference maps to such a name by its position.
  const names = Object.keys(place.endpoints);
  const engineNameOf = (reference: string): string =>
    names[networks.findIndex((network) => refersTo(reference, network))] ?? reference;
  const endpoints = new Map(
    endpointsIn(body).map(([reference, settings]) => [engineNameOf(reference), settings]),
  );
  for (const [name, endpoint] of Object.entries(place.endpoints))
    endpoints.set(name, endpointWith(endpoints.get(name), endpoint));
  const { dns = [], networkmode: mode } = host;
  const { engineDns } = place;
  const [firstEndpoint] = Object.values(place.endpoints);
  const needsContainerMac = firstEndpoint !== undefined && isBefore(version, perNetworkMacVersion);
  const addedLabels = labelsFor(place);
  const hasAddedLabels = Object.keys(addedLabels).length > 0;
  return {
    ...fields,
    ...(needsContainerMac && { macaddress: firstEndpoint.mac }),
    ...(hasAddedLabels && { labels: { ...(fields['labels'] as object | null), ...addedLabels } }),
    hostconfig: {
      ...host,
      networkmode: typeof mode === 'string' ? engineNameOf(mode) : mode,
      dns: engineDns?.servers ?? dns,
      ...(engineDns?.options.length ? { dnsoptions: engineDns.options } : {}),
    },
    networkingconfig: { EndpointsConfig: Object.fromEntries(endpoints) },
  };
}

/** Returns the labels that natswarm adds to a new container. */
function labelsFor({ id, endpoints, engineDns }: ContainerPlace): Record<string, string> {
  const labels: Record<string, string> = {};
  // Where the engine assigns the addresses, only this label links the container to its attachment.
  const hasEngineAssignedAddress = Object.values(endpoints).includes(undefined);
  if (hasEngineAssignedAddress) labels[attachmentLabel] = id;
  // This label lets `ownDnsOf` tell the user's DNS servers from the gateway later.
  const [gateway = '', ...servers] = engineDns?.servers ?? [];
  const hasUserServers = ownServersAmong(servers, gateway).length > 0;
  if (hasUserServers) labels[dnsGatewayLabel] = gateway;
  return labels;
}

/** Returns the engine's request to connect an existing container, with the assigned addresses. The container keeps its DNS servers. */
export function connectBody(body: unknown, { endpoints }: ContainerPlace): object {
  const fields = lowerFields(body);
  const [endpoint] = Object.values(endpoints);
  return endpoint === undefined
    ? fields
    : { ...fields, endpointconfig: endpointWith(fields['endpointconfig'], endpoint) };
}
