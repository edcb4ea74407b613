import type { ChosenEndpoint, ContainerPlace } from '../../actors/agent/ports/networks.ts';
import type { AttachAsk } from '../../domain/network/attachable.ts';
import { dnsGatewayLabel, ownServersAmong } from '../../domain/network/container-dns.ts';
import { attachmentLabel } from '../../domain/network/stand-in.ts';
import { fieldsByName } from '../http/body.ts';
import type { KnownNetwork } from './known-networks.ts';
import { isBefore } from '../http/version.ts';

/** Field names as Go takes them: in lower case. */
type Fields = Readonly<Record<string, unknown>>;
const lowered = (json: unknown): Fields => Object.fromEntries(fieldsByName(json));
const entriesOf = (json: unknown): readonly (readonly [string, unknown])[] =>
  Object.entries((json ?? {}) as object);

/** What the client requests for one network, with the address that the container has there if the cluster gave it one. */
function endpointWith(own: unknown, given: ChosenEndpoint | undefined): Fields {
  if (given === undefined) return lowered(own);
  const { address, ipv6, mac } = given;
  const ipamconfig = { IPv4Address: address, ...(ipv6 !== undefined && { IPv6Address: ipv6 }) };
  return { ...lowered(own), ipamconfig, ...(mac !== undefined && { macaddress: mac }) };
}

/** The addresses that the client wants on a network, separated by a space; '' for any. */
function addressIn(own: unknown): string {
  const { ipv4address, ipv6address } = lowered(lowered(own)['ipamconfig']);
  const wanted = [ipv4address, ipv6address].filter((one) => typeof one === 'string' && one !== '');
  return wanted.join(' ');
}

const isCalled = (word: string, { id, name, here }: KnownNetwork): boolean =>
  word === name || (word !== '' && id.startsWith(word)) || here?.Id === word;

const endpointsIn = (body: unknown): readonly (readonly [string, unknown])[] =>
  entriesOf(lowered(lowered(body)['networkingconfig'])['endpointsconfig']);

/** The addresses that the client wants on these networks, in their order. */
export const addressesIn = (
  body: unknown,
  networks: readonly KnownNetwork[],
): readonly string[] => {
  const { endpointconfig } = lowered(body);
  const given = endpointsIn(body);
  return networks.map((network) =>
    addressIn(endpointconfig ?? given.find(([word]) => isCalled(word, network))?.[1]),
  );
};

/** Names by which the client wants the container to be found on any of these networks. */
export function aliasesIn(body: unknown): readonly string[] {
  const { endpointconfig } = lowered(body);
  const endpoints = endpointsIn(body).map(([, own]) => own);
  const aliases = [...endpoints, endpointconfig].flatMap((own) => lowered(own)['aliases'] ?? []);
  return [...new Set(aliases.filter((alias) => typeof alias === 'string'))];
}

/** The DNS servers and options that the client wants; undefined if it names none. */
export function dnsIn(body: unknown): AttachAsk['dns'] {
  const { dns, dnsoptions } = lowered(lowered(body)['hostconfig']);
  const textsIn = (list: unknown): string[] =>
    [list].flat().filter((one) => typeof one === 'string');
  const Nameservers = textsIn(dns);
  const Options = textsIn(dnsoptions);
  return Nameservers.length + Options.length > 0 ? { Nameservers, Options } : undefined;
}

/** The servers that an existing container has behind its gateway. They must still apply when it is connected again. */
export function ownDnsOf(container: unknown): Pick<AttachAsk, 'dns'> {
  const gateway = lowered(lowered(lowered(container)['config'])['labels'])[dnsGatewayLabel];
  const dns = dnsIn(container);
  if (typeof gateway !== 'string' || dns === undefined) return {};
  return { dns: { Nameservers: ownServersAmong(dns.Nameservers ?? [], gateway), Options: [] } };
}

/** The first API version in which a container has a hardware address for each network instead of one for all. */
export const firstWithAddresses = '1.44';

/**
 * The body with which the engine creates a container that is on networks of the cluster.
 * @param version of the API that the body is for
 */
export function createContainerBody(
  body: unknown,
  version: string,
  networks: readonly KnownNetwork[],
  place: ContainerPlace,
): object {
  const fields = lowered(body);
  const host = lowered(fields['hostconfig']);
  // the addresses are in the order in which they were requested
  const names = Object.keys(place.endpoints);
  const nameOf = (word: string): string =>
    names[networks.findIndex((network) => isCalled(word, network))] ?? word;
  const endpoints = new Map(endpointsIn(body).map(([word, own]) => [nameOf(word), own]));
  for (const [name, endpoint] of Object.entries(place.endpoints))
    endpoints.set(name, endpointWith(endpoints.get(name), endpoint));
  const { dns = [], networkmode: mode } = host;
  const { engineDns } = place;
  const given = Object.values(place.endpoints);
  const [first] = given;
  const [gateway = '', ...servers] = engineDns?.servers ?? [];
  const labels = {
    // nothing else tells whose container is on a network where the engine gives the addresses
    ...(given.includes(undefined) && { [attachmentLabel]: place.id }),
    ...(ownServersAmong(servers, gateway).length > 0 && { [dnsGatewayLabel]: gateway }),
  };
  return {
    ...fields,
    ...(first !== undefined && isBefore(version, firstWithAddresses) && { macaddress: first.mac }),
    ...(Object.keys(labels).length > 0 && {
      labels: { ...(fields['labels'] as object | null), ...labels },
    }),
    hostconfig: {
      ...host,
      networkmode: typeof mode === 'string' ? nameOf(mode) : mode,
      dns: engineDns?.servers ?? dns,
      ...(engineDns?.options.length ? { dnsoptions: engineDns.options } : {}),
    },
    networkingconfig: { EndpointsConfig: Object.fromEntries(endpoints) },
  };
}

/** The body with which the engine connects an existing container. It keeps its DNS servers. */
export function connectBody(body: unknown, { endpoints }: ContainerPlace): object {
  const fields = lowered(body);
  const [endpoint] = Object.values(endpoints);
  return endpoint === undefined
    ? fields
    : { ...fields, endpointconfig: endpointWith(fields['endpointconfig'], endpoint) };
}
