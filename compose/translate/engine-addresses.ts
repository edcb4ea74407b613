/** Under Compose, a port without an address gets the engine's default. The routing mesh knows no such default, so a deploy fills it in. */
import type { ApiService } from '../../domain/model/docker-api.ts';
import type { Labels, PortConfig } from '../../domain/model/spec.ts';
import type { ResponseOf } from '../../domain/interface/operations/mod.ts';
import { hostAddressesOf } from '../../domain/spec/labels/engine.ts';
import { portBindingsIn, publishingOf } from '../../domain/spec/labels/publish.ts';
import { ifNotFound } from '../../lib/http-error.ts';
import { bridgeOption } from './bridge-options.ts';
import { mapped } from './supported-fields.ts';
import { type ComposePort, isBound } from './ports.ts';
import type { ComposeService } from './service.ts';
import type { StackApi } from '../stack-api.ts';
import type { ComposeProject } from './stack-file.ts';

/** Converts a Compose port to a swarm port. A range is published at its first port. */
const configOf = ({
  mode = 'ingress',
  published = '',
  target,
  protocol = 'tcp',
}: ComposePort): PortConfig =>
  ({
    PublishMode: mode,
    PublishedPort: Number(published.split('-')[0]),
    TargetPort: target,
    Protocol: protocol,
  }) as PortConfig;

/** Identifies a port as its clients see it. A port without a fixed published number is identified by its target port. */
const keyOf = ({ PublishMode, PublishedPort, TargetPort, Protocol }: PortConfig): string =>
  `${PublishMode} ${PublishedPort || `:${TargetPort}`}/${Protocol}`;

/** Reports whether the labels of a service or of its containers give the port an address. */
function isBoundByLabel(port: PortConfig, service: Labels = {}, container: Labels = {}): boolean {
  if (port.PublishMode === 'host') return hostAddressesOf(port, container).length > 0;
  const hasOwn = portBindingsIn(service).has(`${port.PublishedPort}/${port.Protocol}`);
  return hasOwn || publishingOf(service).bind !== undefined;
}

/** Returns the ports that a deployed service publishes on all addresses. */
const openPortsOf = ({ Spec }: ApiService): readonly PortConfig[] =>
  ((Spec.EndpointSpec?.Ports ?? []) as readonly PortConfig[]).filter(
    (port) =>
      !isBoundByLabel(port, Spec.Labels ?? {}, Spec.TaskTemplate.ContainerSpec?.Labels ?? {}),
  );

/** Returns the engine's default address for a port. `DefaultBridge` is its `ip` setting, `NewNetworks` its default `host_binding_ipv4`. */
function defaultAddressOf(
  { DefaultBridge, NewNetworks }: ResponseOf<'node.port-defaults'>,
  { network_mode: mode }: ComposeService,
  port: ComposePort,
): string | undefined {
  if (mode === 'bridge' || mode === 'default') return DefaultBridge;
  // A host-mode port gets the manager's default only if that is a loopback address, because other nodes lack the manager's other addresses.
  // Without an address, each node's engine applies its own default.
  return port.mode === 'host' && !NewNetworks?.startsWith('127.') ? undefined : NewNetworks;
}

/**
 * Gives each port without an address the default of the manager's engine. A port that the stack already publishes on all addresses
 * stays open, because clients may depend on it.
 */
export async function withEngineAddresses(
  api: StackApi,
  project: ComposeProject,
  deployed: readonly ApiService[],
): Promise<ComposeProject> {
  const open = new Set(deployed.flatMap(openPortsOf).map(keyOf));
  const needsDefault = (service: ComposeService, port: ComposePort): boolean =>
    !port.host_ip &&
    bridgeOption(service, project, 'host_binding_ipv4').length === 0 &&
    !isBoundByLabel(configOf(port), service.deploy?.labels, service.labels) &&
    !open.has(keyOf(configOf(port)));
  const { services = {} } = project;
  if (!Object.values(services).some((one) => one.ports?.some((port) => needsDefault(one, port))))
    return project;
  // A manager of 0.7 does not have this operation.
  const defaults = (await api.call('node.port-defaults', {}).catch(ifNotFound)) ?? {};
  const withDefault = (service: ComposeService, port: ComposePort): ComposePort => {
    const bound = { ...port, host_ip: defaultAddressOf(defaults, service, port) ?? '' };
    return needsDefault(service, port) && isBound(bound) ? bound : port;
  };
  return {
    ...project,
    services: mapped(services, (service) =>
      service.ports
        ? { ...service, ports: service.ports.map((port) => withDefault(service, port)) }
        : service,
    ),
  };
}
