import { Fault } from '../../domain/common/errors.ts';
import { isLeaderless } from '../../domain/common/fault-reasons.ts';
import type { Network } from '../../domain/model/objects.ts';
import { standInLabel } from '../../domain/orchestration/network/stand-in.ts';
import { pruneEngineNetworks } from '../../engine/engine-networks.ts';
import { type Caller, type Deps, withoutIdempotencyKey } from '../call.ts';
import { Filters } from '../http/filters.ts';
import { readNetworkSpec, readServiceSpec } from '../view/readable.ts';

/** Removes unused networks. The age filter applies to the engine's networks only, as in Docker. */
export async function pruneNetworks(
  deps: Deps,
  caller: Caller,
  filtersText: string,
): Promise<readonly string[]> {
  const filters = Filters.parse(filtersText).allow('label', 'label!', 'until');
  // the engine first: it validates the filters
  const ofEngine = await pruneEngine(deps, filters);
  return [...(await pruneCluster(deps, caller, filters)), ...ofEngine];
}

function pruneEngine({ engine }: Deps, filters: Filters): Promise<readonly string[]> {
  return pruneEngineNetworks(engine, {
    ...valuesOf(filters, 'until'),
    ...valuesOf(filters, 'label'),
    // Stand-ins, the local networks that implement swarm networks, are excluded by their label. That label cannot be added to a user's
    // `label!` filter, because the engine spares only networks that have all of its labels. A stand-in that is pruned then has no
    // containers, and is created again when needed.
    'label!': filters.has('label!') ? filters.get('label!') : [standInLabel],
  });
}

const valuesOf = (filters: Filters, key: string): Readonly<Record<string, readonly string[]>> =>
  filters.has(key) ? { [key]: filters.get(key) } : {};

async function pruneCluster(
  { swarm }: Deps,
  caller: Caller,
  filters: Filters,
): Promise<readonly string[]> {
  if (!swarm.local().manager) return [];
  // As in Docker, an unavailable swarm is no error: `docker system prune` would stop before the images.
  const view = await swarm.read({ failFast: true }).catch(() => undefined);
  if (view === undefined) return [];
  const used = new Set(
    [...view.list('service')].flatMap(({ spec }) =>
      (readServiceSpec(spec).TaskTemplate.Networks ?? []).map(({ Target }) => Target),
    ),
  );
  const isUnused = ({ id, spec }: Network): boolean => {
    const { Labels, Ingress } = readNetworkSpec(spec);
    const isKept = filters.get('label!').length > 0 && filters.labels('label!', Labels);
    return !Ingress && !isKept && !used.has(id) && filters.labels('label', Labels);
  };
  const removed: string[] = [];
  for (const { id, spec } of [...view.list('network')].filter(isUnused)) {
    try {
      await swarm.command('network.remove', { id, ...withoutIdempotencyKey(caller) });
      removed.push(readNetworkSpec(spec).Name);
    } catch (error) {
      if (isLeaderless(error)) break;
      if (!isInUseOrGone(error)) throw error;
    }
  }
  return removed;
}

/** Reports whether a removal failed because the network is in use again, or has already been removed. */
const isInUseOrGone = (error: unknown): boolean =>
  error instanceof Fault && (error.code === 'FailedPrecondition' || error.code === 'NotFound');
