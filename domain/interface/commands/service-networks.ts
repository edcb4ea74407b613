import { daemonFault, Fault } from '../../common/errors.ts';
import type { Network, Service } from '../../model/objects.ts';
import { usesMesh } from '../../model/ports.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { checkSwarmPorts } from '../../orchestration/network/swarm-ports.ts';
import { invalid } from '../../spec/faults.ts';
import { quote } from '../../spec/go-text.ts';
import { clusterNetworks } from '../../spec/networks.ts';
import type { View } from '../../store/view.ts';
import { objectNotFound } from './faults.ts';
import { checkPortConflicts } from './port-conflicts.ts';

/** Resolves a network by exact ID, exact name or prefix of an ID, in this order (swarm-compat §2.1). */
export function networkIdOf(view: View, word: string): string {
  if (view.get('network', word) !== undefined) return word;
  const [named] = view.where('network', 'name', word);
  if (named !== undefined) return named.id;
  const prefixMatches: readonly Network[] =
    word === '' ? [] : [...view.list('network')].filter(({ id }) => id.startsWith(word));
  const [found, ...others] = prefixMatches;
  if (found === undefined) throw daemonFault('NotFound', `network ${word} not found`);
  if (others.length > 0)
    throw daemonFault(
      'InvalidArgument',
      `network ${word} is ambiguous (${prefixMatches.length} matches found)`,
    );
  return found.id;
}

const sameEndpoint = (a: ServiceSpec, b: ServiceSpec): boolean =>
  JSON.stringify(a.EndpointSpec) === JSON.stringify(b.EndpointSpec);

/**
 * Refuses a spec with unsuitable networks, without a routing mesh that it needs, or with ports of another service or of the swarm.
 * @param service the present service; undefined for a new one
 */
export function checkConnections(
  view: View,
  spec: ServiceSpec,
  service: Service | undefined,
): void {
  for (const id of clusterNetworks(spec.TaskTemplate)) {
    const network = view.get('network', id);
    // a rollback may refer to a network that was removed since
    if (network === undefined) throw objectNotFound('network', id);
    if (network.spec.Ingress)
      throw invalid(
        `Service cannot be explicitly attached to the ingress network ${quote(network.spec.Name)}`,
      );
  }
  if (service === undefined || !sameEndpoint(spec, service.spec)) {
    checkPortConflicts(view, spec.EndpointSpec, service?.id ?? '');
    checkSwarmPorts(view, spec, service?.spec);
  }
  if (!usesMesh(spec.EndpointSpec)) return;
  const [ingress] = view.where('network', 'ingress', 'ingress');
  if (ingress === undefined)
    throw new Fault(
      'FailedPrecondition',
      'service needs ingress network, but no ingress network is present',
    );
}
