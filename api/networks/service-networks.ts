import { predefinedNetworks } from '../../domain/spec/networks.ts';
import type { Deps } from '../call.ts';
import { HttpError } from '../http/errors.ts';
import { type KnownNetworks, knownNetworks } from './known-networks.ts';

interface Attachment {
  readonly Target?: unknown;
}
interface Spec {
  readonly Networks?: unknown;
  readonly TaskTemplate?: { readonly Networks?: unknown } | null;
}

/**
 * Returns a service spec with its networks resolved: engine networks by name, because their IDs differ between engines, and swarm networks
 * by ID. Networks that services cannot use are refused with Docker's messages. Malformed lists are left to spec validation, and on a worker
 * everything is left to the manager.
 * @param planned names of networks that are created with the service
 */
export async function withResolvedNetworks(
  deps: Deps,
  spec: unknown,
  planned: readonly string[] = [],
): Promise<unknown> {
  if (typeof spec !== 'object' || spec === null) return spec;
  const { Networks, TaskTemplate } = spec as Spec;
  const requested = [Networks, TaskTemplate?.Networks].flat();
  if (!requested.some(needsResolving) || !deps.swarm.local().manager) return spec;
  const known = await knownNetworks(deps);
  const resolveAll = (networks: unknown): unknown =>
    Array.isArray(networks)
      ? networks.map((network: unknown) =>
          needsResolving(network) && !planned.includes(network.Target)
            ? { ...network, Target: targetOf(known, network.Target) }
            : network,
        )
      : networks;
  return {
    ...spec,
    ...(Networks !== undefined && { Networks: resolveAll(Networks) }),
    ...(TaskTemplate?.Networks !== undefined && {
      TaskTemplate: { ...TaskTemplate, Networks: resolveAll(TaskTemplate.Networks) },
    }),
  };
}

function needsResolving(network: unknown): network is { readonly Target: string } {
  const target = (network as Attachment | null | undefined)?.Target;
  return typeof target === 'string' && !predefinedNetworks.has(target);
}

function targetOf(known: KnownNetworks, reference: string): string {
  const { id, name, isOfCluster } = known.get(reference);
  if (isOfCluster) return id;
  if (predefinedNetworks.has(name)) return name;
  if (name === 'none')
    throw new HttpError(
      404,
      'could not find the corresponding predefined swarm network: network none not found',
    );
  throw new HttpError(
    403,
    `The network ${name} cannot be used with services. Only networks scoped to the swarm can be used, such as those created with the overlay driver.`,
  );
}
