import { compareText } from '../common/ids.ts';
import type { EndpointSpec, PortConfig, ServiceSpec } from './spec.ts';

/** Reports whether the routing mesh publishes the port on every node. */
export const isMeshPort = (port: PortConfig): boolean => port.PublishMode === 'ingress';

/** Reports whether a service publishes any port on the routing mesh. Its tasks are then on the ingress network. */
export const usesMesh = (endpoint: EndpointSpec | undefined): boolean =>
  endpoint?.Ports?.some(isMeshPort) === true;

/** Returns the host-mode ports, which the engine on a task's node publishes. */
export const hostPorts = (endpoint: EndpointSpec | undefined): readonly PortConfig[] =>
  (endpoint?.Ports ?? []).filter((port) => port.PublishMode === 'host');

/** Reports whether the spec leaves the published port unset, so that the swarm allocates one. */
export const needsPublishedPort = (port: PortConfig): boolean => (port.PublishedPort ?? 0) === 0;

export const portKey = ({ Protocol, PublishedPort }: PortConfig): string =>
  `${Protocol}/${PublishedPort}`;

const sortKey = (port: PortConfig): string =>
  [portKey(port), port.TargetPort, port.PublishMode, port.Name].join(' ');

/** Returns the ports in a fixed order for comparisons, because versions of the docker CLI send the same ports in different orders. */
export const sortedPorts = (endpoint: EndpointSpec | undefined): readonly PortConfig[] =>
  (endpoint?.Ports ?? []).toSorted((a, b) => compareText(sortKey(a), sortKey(b)));

/** Returns the spec for a comparison in which the order of its ports does not count. */
export const withSortedPorts = (spec: ServiceSpec): ServiceSpec =>
  spec.EndpointSpec?.Ports
    ? { ...spec, EndpointSpec: { ...spec.EndpointSpec, Ports: sortedPorts(spec.EndpointSpec) } }
    : spec;
