import { endpointFrom } from '../../common/endpoint.ts';
import { isMeshPort, portKey } from '../../model/ports.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { invalid } from '../../spec/faults.ts';
import type { View } from '../../store/view.ts';

/** Defaults of the TCP ports that daemons open. */
export const defaultPorts = { bus: 7_946, route: 7_947, images: 7_948 } as const;

/** WireGuard's UDP port on every node. It has the same number as the bus's TCP port, so firewalls need no further port number. */
export const wireguardPort = 7_946;

/** UDP port of encrypted networks within the tunnel: packets to it from elsewhere are dropped. */
export const sealedPort = 4_790;

/** UDP port at which a daemon gets the probes that arrive at its node's VXLAN port. No firewall needs to open it. */
export const echoPort = 7_949;

/** RFC 863, "discard". Its refusal shows that a node or a container is reachable. Nodes refuse it ahead of other firewalls. */
export const probePort = 9;

/** Returns the purpose of each port that every node needs, by a key such as `tcp/7948`. */
const portsOfNodes = (view: View): ReadonlyMap<string, string> =>
  new Map([
    [`tcp/${defaultPorts.images}`, 'image distribution'],
    [`udp/${view.cluster()?.dataPathPort}`, 'overlay networks'],
    [`udp/${wireguardPort}`, 'encrypted networks'],
    [`udp/${sealedPort}`, 'encrypted networks'],
  ]);

const portsOfManagers = (view: View): ReadonlyMap<string, string> =>
  new Map(
    [...view.managers()]
      .flatMap(({ manager }) => (manager ? [manager.addr, manager.bus, manager.route] : []))
      .map((addr) => [`tcp/${endpointFrom(addr, '')?.port}`, 'its managers']),
  );

/** Refuses new published ports that the swarm itself needs. A task on a worker can have a manager's port in host mode. */
export function checkSwarmPorts(view: View, spec: ServiceSpec, before?: ServiceSpec): void {
  const ports = spec.EndpointSpec?.Ports ?? [];
  if (ports.length === 0) return;
  const alreadyPublished = new Set(
    before?.EndpointSpec?.Ports?.map((port) => portKey(port) + port.PublishMode),
  );
  const [ofNodes, ofManagers] = [portsOfNodes(view), portsOfManagers(view)];
  for (const port of ports.filter(({ PublishedPort }) => PublishedPort)) {
    const key = portKey(port);
    const purpose = ofNodes.get(key) ?? (isMeshPort(port) ? ofManagers.get(key) : undefined);
    if (purpose !== undefined && !alreadyPublished.has(key + port.PublishMode))
      throw invalid(
        `port ${port.PublishedPort}/${port.Protocol} is reserved: the swarm uses it for ${purpose}. Publish another port`,
      );
  }
}
