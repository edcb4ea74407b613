import { compareText } from '../ids.ts';
import type { EndpointSpec, PortConfig, ServiceSpec } from './spec.ts';

/** The routing mesh publishes the port on every node. */
export const isMeshPort = (port: PortConfig): boolean => port.PublishMode === 'ingress';

/** Tasks of services with such ports are on the ingress network. */
export const usesMesh = (endpoint: EndpointSpec | undefined): boolean =>
  endpoint?.Ports?.some(isMeshPort) === true;

/** The ports that the engine of a task's node publishes. */
export const hostPorts = (endpoint: EndpointSpec | undefined): readonly PortConfig[] =>
  (endpoint?.Ports ?? []).filter((port) => port.PublishMode === 'host');

/** The spec has no published port, so one is allocated. */
export const isOpen = (port: PortConfig): boolean => (port.PublishedPort ?? 0) === 0;

export const portKey = ({ Protocol, PublishedPort }: PortConfig): string =>
  `${Protocol}/${PublishedPort}`;

const sortKey = (port: PortConfig): string =>
  [portKey(port), port.TargetPort, port.PublishMode, port.Name].join(' ');

/** Ports are compared as a set, because versions of the docker CLI send the same ones in different orders. */
export const sortedPorts = (endpoint: EndpointSpec | undefined): readonly PortConfig[] =>
  (endpoint?.Ports ?? []).toSorted((a, b) => compareText(sortKey(a), sortKey(b)));

/** Returns the spec for a comparison in which the order of its ports does not count. */
export const withSortedPorts = (spec: ServiceSpec): ServiceSpec =>
  spec.EndpointSpec?.Ports
    ? { ...spec, EndpointSpec: { ...spec.EndpointSpec, Ports: sortedPorts(spec.EndpointSpec) } }
    : spec;
