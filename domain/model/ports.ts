import type { EndpointSpec, PortConfig } from './spec.ts';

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
