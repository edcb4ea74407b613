import type { Service, Task } from '../model/objects.ts';
import { isMeshPort, isOpen, usesMesh } from '../model/ports.ts';
import { sameData } from '../same-data.ts';
import { clusterNetworks } from '../spec/networks.ts';
import { publishedPorts } from '../spec/ports.ts';

/** The ID of a missing ingress network. */
const noNetwork = '';

/** IDs of networks with special rules. */
export interface SpecialNetworks {
  readonly ingress: string | undefined;
  /** Networks of other drivers than overlay: without virtual addresses, names and published ports of the cluster. */
  readonly locals: ReadonlySet<string>;
}

/** The networks of Docker plugins on which a task has an address of the cluster. */
export const pluginNetworksOf = (
  { spec }: Pick<Task, 'spec'>,
  { locals, addresses }: SpecialNetworks & { readonly addresses: ReadonlyMap<string, unknown> },
): readonly string[] => clusterNetworks(spec).filter((id) => locals.has(id) && addresses.has(id));

/** The networks on which a task has an address, in the order of its spec, the ingress network last. */
export const networksOfTask = (
  { spec, endpoint }: Pick<Task, 'spec' | 'endpoint'>,
  { ingress, locals }: SpecialNetworks,
): readonly string[] => {
  const networks = clusterNetworks(spec).filter((id) => !locals.has(id));
  return usesMesh(endpoint) ? [...networks, ingress ?? noNetwork] : networks;
};

/** The networks on which a service has a virtual IP, the ingress network first, as in Swarm. */
export function networksOfService(
  { spec }: Pick<Service, 'spec'>,
  { ingress, locals }: SpecialNetworks,
): readonly string[] {
  if (spec.EndpointSpec?.Mode === 'dnsrr') return [];
  const networks = clusterNetworks(spec.TaskTemplate).filter((id) => !locals.has(id));
  return usesMesh(spec.EndpointSpec) ? [ingress ?? noNetwork, ...networks] : networks;
}

/** The service has exactly the allocations that it needs. */
export function isAllocated(service: Service, special: SpecialNetworks): boolean {
  const { endpoint } = service;
  const networks = networksOfService(service, special);
  if (networks.length === 0 || endpoint === undefined)
    return networks.length === 0 && endpoint === undefined;
  const ports = publishedPorts(service);
  return (
    sameData(
      endpoint.virtualIps.map(({ networkId }) => networkId),
      networks,
    ) &&
    sameData(endpoint.ports, ports) &&
    !ports.some((port) => isMeshPort(port) && isOpen(port))
  );
}

/** The protocols of the ports that still need a number. An unreadable service has none; a pass reports it. */
export function protocolsToAssign(service: Service): readonly string[] {
  try {
    const open = publishedPorts(service).filter((port) => isMeshPort(port) && isOpen(port));
    return open.map(({ Protocol }) => Protocol);
  } catch {
    return [];
  }
}
