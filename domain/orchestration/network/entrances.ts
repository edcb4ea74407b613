import { isMeshPort } from '../../model/ports.ts';
import type { Service } from '../../model/objects.ts';
import type { View } from '../../store/view.ts';
import { ingressOf } from './table.ts';

/** Returns the networks through which clients reach the service: those with a virtual IP, and ingress if it publishes ports there. */
export function clientNetworksOf(view: View, { endpoint }: Service): readonly string[] {
  if (endpoint === undefined) return [];
  const ingress = endpoint.ports.some(isMeshPort) ? ingressOf(view) : undefined;
  return [...(ingress ? [ingress.id] : []), ...endpoint.virtualIps.map((ip) => ip.networkId)];
}
