import { localLabel } from '../../domain/network/stand-in.ts';
import type { Deps } from '../call.ts';
import { clusterIdOf, engineNetworks } from '../../engine/engine-networks.ts';
import { HttpError } from '../http/errors.ts';
import { type KnownNetwork, knownNetworks } from './known-networks.ts';
import { readNetworkSpec } from '../view/readable.ts';

/** Network modes of a container that never mean a network of the cluster. */
const ofEngine = /^(?:|default|bridge|host|none|container:.*)$/s;

/** Unknown names are left to the engine, which reports them when the container starts. */
export async function clusterNetworksAmong(
  deps: Deps,
  words: readonly string[],
): Promise<readonly KnownNetwork[]> {
  const asked = [...new Set(words)].filter((word) => !ofEngine.test(word));
  if (asked.length === 0) return [];
  const own = (await engineNetworks(deps.engine)).filter((one) => clusterIdOf(one) === undefined);
  const others = asked.filter((word) => !own.some(({ Id, Name }) => word === Name || word === Id));
  if (others.length === 0) return [];
  const known = await knownNetworks(deps);
  const { manager } = deps.swarm.local();
  const unknown = (name: string): readonly KnownNetwork[] =>
    manager ? [] : [{ id: name, name, isOfCluster: true }];
  const found = new Set(others.flatMap((word) => known.find(word) ?? unknown(word)));
  return [...found].filter(({ isOfCluster }) => isOfCluster);
}

/** Throws Docker's text for a network that only tasks can be on; `before` precedes it. */
export function requireAttachable(networks: readonly KnownNetwork[], before = ''): void {
  const closed = networks.find((network) => !isAttachable(network));
  if (closed !== undefined)
    throw new HttpError(
      403,
      `${before}Could not attach to network ${closed.name}: rpc error: code = PermissionDenied desc = network ${closed.name} not manually attachable`,
    );
}

/** Where it is unknown, the leader checks it. Earlier versions did not set it on local networks. */
function isAttachable({ stored, here }: KnownNetwork): boolean {
  if (stored !== undefined) return readNetworkSpec(stored.spec).Attachable;
  return here?.Attachable !== false || here.Labels?.[localLabel] !== undefined;
}
