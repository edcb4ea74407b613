/** EndpointSpec: published ports and the mode of service discovery. */
import type { Service } from '../model/objects.ts';
import { isMeshPort, needsPublishedPort, portKey } from '../model/ports.ts';
import type { EndpointSpec, PortConfig } from '../model/spec.ts';
import { compact } from '../common/compact.ts';
import type { TypeOf } from '../model/decode.ts';
import { always, listType, omitEmpty, struct, textType, uint32 } from '../model/decode.ts';
import { badRequest, invalid } from './faults.ts';
import { quote } from './go-text.ts';

export const portType = struct('swarm.PortConfig', {
  Name: omitEmpty(textType()),
  Protocol: always(textType('swarm.PortConfigProtocol')),
  TargetPort: always(uint32()),
  PublishedPort: omitEmpty(uint32()),
  PublishMode: always(textType('swarm.PortConfigPublishMode')),
});
export const endpointType = struct('swarm.EndpointSpec', {
  Mode: omitEmpty(textType('swarm.ResolutionMode')),
  Ports: omitEmpty(listType(portType)),
});

/** Normalizes a port. Unknown protocols and publish modes silently become the default, as in Docker's daemon. */
function portFrom(wire: TypeOf<typeof portType>): PortConfig {
  const protocol = wire.Protocol.toLowerCase();
  const Protocol = protocol === 'udp' || protocol === 'sctp' ? protocol : 'tcp';
  const PublishMode = wire.PublishMode.toLowerCase() === 'host' ? 'host' : 'ingress';
  return { ...wire, Protocol, PublishMode };
}

export function endpointSpecFrom(wire: TypeOf<typeof endpointType>): EndpointSpec {
  const { Mode = 'vip' } = wire;
  if (Mode !== 'vip' && Mode !== 'dnsrr')
    throw badRequest(`invalid resolution mode: ${quote(Mode)}`);
  return compact({ Mode, Ports: wire.Ports?.map(portFrom) } as const);
}

const portMax = 65_535;

export function checkEndpoint(endpoint: EndpointSpec | undefined): void {
  const seen = new Set<string>();
  for (const port of endpoint?.Ports ?? []) {
    if (isMeshPort(port)) checkMeshPort(port, endpoint?.Mode);
    if (needsPublishedPort(port)) continue;
    if (seen.has(portKey(port))) throw invalid('EndpointSpec: duplicate published ports provided');
    seen.add(portKey(port));
  }
}

/** Refuses invalid port numbers, with which Swarm accepts a service that never gets tasks. */
function checkMeshPort(port: PortConfig, mode: EndpointSpec['Mode']): void {
  if (mode === 'dnsrr')
    throw invalid("EndpointSpec: port published with ingress mode can't be used with dnsrr mode");
  const { TargetPort, PublishedPort = 0 } = port;
  if (TargetPort < 1 || TargetPort > portMax)
    throw invalid(`EndpointSpec: target port ${TargetPort} is not from 1 to ${portMax}`);
  if (PublishedPort > portMax)
    throw invalid(`EndpointSpec: published port ${PublishedPort} is not from 1 to ${portMax}`);
}

/** Returns the ports of a service's spec with their allocated published ports. An allocation stays while its target is the same. */
export const publishedPorts = ({
  spec,
  endpoint,
}: Pick<Service, 'spec' | 'endpoint'>): readonly PortConfig[] =>
  withAllocatedPorts(spec.EndpointSpec?.Ports ?? [], endpoint?.ports ?? []);

/**
 * Fills in the published port of each routing mesh port that names none, from the earlier allocation with the same target port and
 * protocol. An allocation is used only once, and not at all if the spec now publishes that port explicitly.
 */
export function withAllocatedPorts(
  ports: readonly PortConfig[],
  allocated: readonly PortConfig[],
): readonly PortConfig[] {
  const fixed = new Set(ports.filter((port) => !needsPublishedPort(port)).map(portKey));
  const reusable = allocated.filter((port) => isMeshPort(port) && !fixed.has(portKey(port)));
  return ports.map((port) => {
    if (!isMeshPort(port) || !needsPublishedPort(port)) return port;
    const i = reusable.findIndex(
      ({ Protocol, TargetPort }) => Protocol === port.Protocol && TargetPort === port.TargetPort,
    );
    if (i < 0) return port;
    // The allocation leaves the list, so that a second port with the same target does not get it too.
    const PublishedPort = reusable.splice(i, 1)[0]?.PublishedPort;
    return PublishedPort === undefined ? port : { ...port, PublishedPort };
  });
}
