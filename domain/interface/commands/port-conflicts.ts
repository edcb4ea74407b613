import { Fault } from '../../common/errors.ts';
import { isMeshPort, needsPublishedPort, portKey } from '../../model/ports.ts';
import type { EndpointSpec, PortConfig } from '../../model/spec.ts';
import { publishedPorts } from '../../spec/ports.ts';
import type { View } from '../../store/view.ts';

/**
 * Refuses a port of the routing mesh that another service has. Services may share host ports, because the scheduler puts them on
 * different nodes. `ownId` is ignored ('' for a new service).
 */
export function checkPortConflicts(
  view: View,
  endpoint: EndpointSpec | undefined,
  ownId: string,
): void {
  for (const port of endpoint?.Ports ?? []) {
    if (needsPublishedPort(port)) continue;
    const key = portKey(port);
    for (const service of view.where('service', 'port', key)) {
      if (service.id === ownId) continue;
      const other = publishedPorts(service).find((theirs) => portKey(theirs) === key);
      // the index also has ports that the other service has just released
      if (other === undefined || (!isMeshPort(port) && !isMeshPort(other))) continue;
      const as = isMeshPort(other) ? 'an ingress port' : 'a host-published port';
      throw new PortConflict(
        port,
        `port '${port.PublishedPort}' is already in use by service '${service.spec.Name}' (${service.id}) as ${as}`,
      );
    }
  }
}

export class PortConflict extends Fault {
  readonly port: PortConfig;

  constructor(port: PortConfig, text: string) {
    super('InvalidArgument', text);
    this.port = port;
  }
}
