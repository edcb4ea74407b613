import { localLabel } from '../../domain/orchestration/network/stand-in.ts';
import type { Deps } from '../call.ts';
import { clusterIdOf, engineNetworks } from '../../engine/engine-networks.ts';
import { HttpError } from '../http/errors.ts';
import { type KnownNetwork, knownNetworks } from './known-networks.ts';
import { readNetworkSpec } from '../view/readable.ts';

/** Network modes of a container that never mean a network of the cluster. */
const ofEngine = /^(?:|default|bridge|host|none|container:.*)$/s;

/** Returns the swarm networks among these names or IDs. Unknown names are left to the engine, which reports them at container start. */
export async function clusterNetworksAmong(
  deps: Deps,
  references: readonly string[],
): Promise<readonly KnownNetwork[]> {
  const requested = [...new Set(references)].filter((reference) => !ofEngine.test(reference));
  if (requested.length === 0) return [];
  const localNetworks = (await engineNetworks(deps.engine)).filter(
    (one) => clusterIdOf(one) === undefined,
  );
  const others = requested.filter(
    (reference) => !localNetworks.some(({ Id, Name }) => reference === Name || reference === Id),
  );
  if (others.length === 0) return [];
  const known = await knownNetworks(deps);
  const { manager } = deps.swarm.local();
  // A worker knows only the swarm networks that its containers use, so it assumes that an unknown name is one, and the leader decides.
  const assumedSwarmNetwork = (name: string): readonly KnownNetwork[] =>
    manager ? [] : [{ id: name, name, isOfCluster: true }];
  const found = new Set(
    others.flatMap((reference) => known.find(reference) ?? assumedSwarmNetwork(reference)),
  );
  return [...found].filter(({ isOfCluster }) => isOfCluster);
}

/** Throws Docker's error if one of the networks is not attachable. `before` is a prefix for the message. */
export function requireAttachable(networks: readonly KnownNetwork[], before = ''): void {
  const unattachable = networks.find((network) => !isAttachable(network));
  if (unattachable !== undefined)
    throw new HttpError(
      403,
      `${before}Could not attach to network ${unattachable.name}: rpc error: code = PermissionDenied desc = network ${unattachable.name} not manually attachable`,
    );
}

/**
 * Reports whether standalone containers may attach. If this node cannot tell, it returns true and the leader checks. Earlier versions did
 * not set `Attachable` on local networks.
 */
function isAttachable({ stored, here }: KnownNetwork): boolean {
  if (stored !== undefined) return readNetworkSpec(stored.spec).Attachable;
  return here?.Attachable !== false || here.Labels?.[localLabel] !== undefined;
}
