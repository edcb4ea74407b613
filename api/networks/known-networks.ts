import type { Network } from '../../domain/model/objects.ts';
import { standInLabel } from '../../domain/orchestration/network/stand-in.ts';
import type { View } from '../../domain/store/view.ts';
import type { Deps } from '../call.ts';
import { clusterIdOf, engineNetworks, type NetworkResource } from '../../engine/engine-networks.ts';
import { pick, required } from '../resolve.ts';
import { readNetworkSpec } from '../view/readable.ts';

/** A network that clients of this node can refer to: a swarm network, or a local network of this node's engine. */
export interface KnownNetwork {
  readonly id: string;
  readonly name: string;
  readonly isOfCluster: boolean;
  /** The network in the cluster state. Absent on a node without the state. */
  readonly stored?: Network;
  /**
   * The network in this node's engine. For a swarm network this is its stand-in, the local network that implements it, which exists only
   * where containers use it.
   */
  readonly here?: NetworkResource;
  /** The engine's stand-ins for the network's other subnets. */
  readonly more?: readonly NetworkResource[];
}

/** The errors with which loading the swarm's networks or the engine's has failed. */
interface LoadErrors {
  readonly swarm?: unknown;
  readonly local?: unknown;
}

/** The networks of the cluster and those of this node's engine, merged. */
export class KnownNetworks {
  readonly all: readonly KnownNetwork[];
  readonly #loadErrors: LoadErrors;

  constructor(all: readonly KnownNetwork[], loadErrors: LoadErrors) {
    this.all = all;
    this.#loadErrors = loadErrors;
  }

  /**
   * Finds a network by exact ID, else by name, else by ID prefix. Throws if several match, or if none matches and a source that might have
   * it is unavailable.
   */
  find(reference: string, scope = ''): KnownNetwork | undefined {
    const inScope = scope === '' ? this.all : this.all.filter((one) => scopeOf(one) === scope);
    const byId = inScope.find(({ id, here }) => id === reference || here?.Id === reference);
    const found = byId ?? pick('network', reference, inScope, ({ name }) => name === reference);
    if (found !== undefined) return found;
    const { swarm: swarmError, local: engineError } = this.#loadErrors;
    const loadError = scope === 'swarm' ? swarmError : (swarmError ?? engineError);
    if (loadError !== undefined) throw loadError;
    return undefined;
  }

  /** Whether this node is a manager that failed to read the cluster state. Always false on a worker. */
  get lacksState(): boolean {
    return this.#loadErrors.swarm !== undefined;
  }

  /** Throws if this manager could not read the state. Clients such as Traefik would take the missing networks as removed. */
  requireState(): void {
    if (this.lacksState) throw this.#loadErrors.swarm;
  }

  get(reference: string, scope?: string): KnownNetwork {
    return required('network', reference, this.find(reference, scope));
  }
}

const scopeOf = ({ isOfCluster, here }: KnownNetwork): string =>
  isOfCluster ? 'swarm' : (here?.Scope ?? '');

/**
 * Loads the swarm's networks and the engine's networks. An unreachable leader or engine is tolerated. Throws only if the engine fails and
 * there is no cluster state either. Without the state, as on a worker, swarm networks are known only by their stand-ins.
 */
export async function knownNetworks({
  swarm,
  engine,
}: Pick<Deps, 'swarm' | 'engine'>): Promise<KnownNetworks> {
  const [state, engineResult] = await Promise.allSettled([
    swarm.local().manager ? swarm.read({ failFast: true }) : undefined,
    engineNetworks(engine),
  ]);
  const view = state.status === 'fulfilled' ? state.value : undefined;
  if (engineResult.status === 'rejected' && view === undefined) throw engineResult.reason;
  const here = engineResult.status === 'fulfilled' ? engineResult.value : [];
  const standIns = standInsOf(here);
  const swarmNetworks =
    view === undefined ? [...standIns].map(knownByStandIn) : storedNetworks(view, standIns);
  const localNetworks = here
    .filter((network) => clusterIdOf(network) === undefined)
    .map(engineOnlyNetwork);
  return new KnownNetworks([...swarmNetworks, ...localNetworks], {
    ...(state.status === 'rejected' && { swarm: state.reason as unknown }),
    ...(engineResult.status === 'rejected' && { local: engineResult.reason as unknown }),
  });
}

type StandIns = ReadonlyMap<string, Pick<KnownNetwork, 'here' | 'more'>>;

/** Groups the engine's stand-ins by the ID of the swarm network that they implement. There is one stand-in for each subnet. */
function standInsOf(networks: readonly NetworkResource[]): StandIns {
  const standIns = new Map<string, Pick<KnownNetwork, 'here' | 'more'>>();
  for (const network of networks) {
    const id = clusterIdOf(network);
    if (id === undefined) continue;
    const { here, more = [] } = standIns.get(id) ?? {};
    // The stand-in of the first subnet is labelled with the plain network ID. It becomes `here`, in whatever order the engine lists them.
    const isFirst = network.Labels?.[standInLabel] === id;
    if (here === undefined) standIns.set(id, { here: network });
    else if (isFirst) standIns.set(id, { here: network, more: [...more, here] });
    else standIns.set(id, { here, more: [...more, network] });
  }
  return standIns;
}

function storedNetworks(view: View, standIns: StandIns): readonly KnownNetwork[] {
  return Array.from(view.list('network'), (stored) => {
    const { id } = stored;
    const known = { id, name: readNetworkSpec(stored.spec).Name, isOfCluster: true, stored };
    return { ...known, ...standIns.get(id) };
  });
}

const knownByStandIn = ([id, found]: readonly [string, Pick<KnownNetwork, 'here' | 'more'>]) => ({
  id,
  name: found.here?.Name ?? id,
  isOfCluster: true,
  ...found,
});

const engineOnlyNetwork = (here: NetworkResource): KnownNetwork => ({
  id: here.Id,
  name: here.Name,
  isOfCluster: false,
  here,
});
