import type { Service, Task } from '../../model/objects.ts';
import { isMeshPort, needsPublishedPort, usesMesh } from '../../model/ports.ts';
import { sameData } from '../../common/same-data.ts';
import { clusterNetworks } from '../../spec/networks.ts';
import { publishedPorts } from '../../spec/ports.ts';

/** Determines which addresses and ports a service or task needs from the allocator. */

/** The ID of a missing ingress network. */
const noNetwork = '';

/** IDs of networks with special rules. */
export interface SpecialNetworks {
  readonly ingress: string | undefined;
  /** Networks whose driver is not overlay. They have no virtual IPs, cluster DNS names or published ports. */
  readonly locals: ReadonlySet<string>;
}

/** Returns the Docker plugin networks on which the cluster allocates an address for the task. */
export const pluginNetworksOf = (
  { spec }: Pick<Task, 'spec'>,
  { locals, addresses }: SpecialNetworks & { readonly addresses: ReadonlyMap<string, unknown> },
): readonly string[] => clusterNetworks(spec).filter((id) => locals.has(id) && addresses.has(id));

/** Returns the networks on which a task needs an address, in the order of its spec, with the ingress network last. */
export const networksOfTask = (
  { spec, endpoint }: Pick<Task, 'spec' | 'endpoint'>,
  { ingress, locals }: SpecialNetworks,
): readonly string[] => {
  const networks = clusterNetworks(spec).filter((id) => !locals.has(id));
  return usesMesh(endpoint) ? [...networks, ingress ?? noNetwork] : networks;
};

/** Returns the networks on which a service needs a virtual IP, with the ingress network first, as in Swarm. */
export function networksOfService(
  { spec }: Pick<Service, 'spec'>,
  { ingress, locals }: SpecialNetworks,
): readonly string[] {
  if (spec.EndpointSpec?.Mode === 'dnsrr') return [];
  const networks = clusterNetworks(spec.TaskTemplate).filter((id) => !locals.has(id));
  return usesMesh(spec.EndpointSpec) ? [ingress ?? noNetwork, ...networks] : networks;
}

/** Reports whether the service has exactly the allocations that it needs. */
export function isAllocated(service: Service, special: SpecialNetworks): boolean {
  const { endpoint } = service;
  const networks = networksOfService(service, special);
  if (networks.length === 0 || endpoint === undefined)
    return networks.length === 0 && endpoint === undefined;
  // The virtual IPs and the ports must match the spec, and no port of the routing mesh may still lack its number.
  const ports = publishedPorts(service);
  return (
    sameData(
      endpoint.virtualIps.map(({ networkId }) => networkId),
      networks,
    ) &&
    sameData(endpoint.ports, ports) &&
    !ports.some((port) => isMeshPort(port) && needsPublishedPort(port))
  );
}

/** Returns the protocols of the ports that still need a number. It returns none for an unreadable service, which a pass reports. */
export function protocolsToAssign(service: Service): readonly string[] {
  try {
    const open = publishedPorts(service).filter(
      (port) => isMeshPort(port) && needsPublishedPort(port),
    );
    return open.map(({ Protocol }) => Protocol);
  } catch {
    return [];
  }
}
