import { Fault } from '../../domain/common/errors.ts';
import { addressesIn, aliasesIn, createContainerBody, dnsIn } from '../networks/attached-body.ts';
import { fieldsByName, fieldsOfBody, parseJson, readRequestBody } from '../http/body.ts';
import { type Deps, ok, type Routes, type RouteCall, type RouteReply } from '../call.ts';
import { clusterNetworksAmong, requireAttachable } from '../networks/container-networks.ts';
import { Filters } from '../http/filters.ts';
import { knownNetworks } from '../networks/known-networks.ts';
import { containersWithClusterIds } from '../networks/network-ids.ts';
import { passThrough } from '../proxy/passthrough.ts';
import { disconnectSignal } from '../http/sink.ts';

/** The label that every container of a task has (swarm-compat §3.5). */
const taskLabel = 'com.docker.swarm.task';
interface Container {
  readonly Labels?: Readonly<Record<string, string>> | null;
}

/** The container routes. They pass through to the engine, except for the `is-task` filter and for containers on swarm networks. */
export function containerRoutes(deps: Deps): Routes {
  return {
    'GET /containers/json': (call) => list(deps, call),
    'POST /containers/create': (call) => create(deps, call),
  };
}

/** Lists containers. The engine does that itself unless the `is-task` filter is used, which is applied here by the tasks' label. */
async function list(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  const { res, raw } = call;
  const [path = '', query] = raw.split('?');
  const params = new URLSearchParams(query);
  const filters = await withEngineNetworks(deps, params.get('filters') ?? '');
  const wantsTasks = isTaskFilterValue(filters);
  if (wantsTasks === undefined) {
    if (params.has('filters')) params.set('filters', filters);
    if (filters === '') return passThrough(deps, call);
    return passThrough(deps, { ...call, raw: `${path}?${params.toString()}` });
  }
  // The `is-task` filter is applied here, so the limit must be applied here too, after the filter. In Docker a limit implies `all`.
  const limit = Number(params.get('limit') ?? 0);
  if (limit > 0) params.set('all', '1');
  params.delete('limit');
  const engineFilters = JSON.parse(filters) as Record<string, unknown>;
  delete engineFilters['is-task'];
  params.set('filters', JSON.stringify(engineFilters));
  const signal = disconnectSignal(res, deps.closing);
  const containers = (await deps.engine.forward(
    `${path}?${params.toString()}`,
    signal,
  )) as Container[];
  const isTask = ({ Labels }: Container): boolean => taskLabel in (Labels ?? {});
  const found = containers.filter((container) => isTask(container) === wantsTasks);
  return ok(await containersWithClusterIds(deps.engine, limit > 0 ? found.slice(0, limit) : found));
}

/** Replaces the IDs and names of the cluster's networks with the engine's. The engine reports errors in filters itself. */
async function withEngineNetworks(deps: Deps, text: string): Promise<string> {
  if (!text.includes('"network"')) return text;
  const known = await knownNetworks(deps);
  try {
    const words = Filters.parse(text).get('network');
    // The engine implements a swarm network as one local network for each subnet: `here` and `more`.
    const ids = words.flatMap((word) => {
      const { here, more = [] } = known.find(word) ?? {};
      return here === undefined ? word : [here, ...more].map(({ Id }) => Id);
    });
    const fields = JSON.parse(text) as { readonly network?: unknown };
    const isList = Array.isArray(fields.network);
    const network = isList ? ids : Object.fromEntries(ids.map((id) => [id, true]));
    return JSON.stringify({ ...fields, network });
  } catch {
    return text;
  }
}

/** Returns the value of the `is-task` filter, or undefined if it is absent or invalid. The engine reports an invalid one. */
function isTaskFilterValue(text: string): boolean | undefined {
  if (!text.includes('is-task')) return undefined;
  try {
    const values = Filters.parse(text).get('is-task');
    if (values.length !== 1) return undefined;
    return booleanWords.get(values[0] ?? '');
  } catch {
    return undefined;
  }
}
const booleanWords: ReadonlyMap<string, boolean> = new Map([
  ['true', true],
  ['1', true],
  ['false', false],
  ['0', false],
]);

/** Creates a container. If it uses swarm networks, the swarm first assigns its addresses, which are written into the engine's request. */
async function create(deps: Deps, call: RouteCall): Promise<undefined> {
  const { req, raw, version } = call;
  if (deps.swarm.local().state === 'inactive') return passThrough(deps, call);
  const body = await readRequestBody(req);
  const networks = await clusterNetworksAmong(deps, networkReferencesIn(body));
  if (networks.length === 0) return passThrough(deps, call, body);
  requireAttachable(networks, startFailure);
  const json = parseJson(body);
  const name = new URLSearchParams(raw.split('?')[1]).get('name') ?? '';
  const names = [...(name === '' ? [] : [name]), ...aliasesIn(json)];
  const ids = networks.map(({ id }) => id);
  const addresses = addressesIn(json, networks);
  const place = await deps.swarm
    .attach({ networks: ids, names, addresses, dns: dnsIn(json) })
    .catch((error: unknown) => {
      // A worker requested a network that does not exist. The engine reports that when the container starts.
      if (error instanceof Fault && error.code === 'NotFound') return undefined;
      throw error;
    });
  const rewrittenBody =
    place && Buffer.from(JSON.stringify(createContainerBody(json, version, networks, place)));
  return passThrough(deps, call, rewrittenBody ?? body);
}

/** The prefix of Docker's error for a network that is not attachable, which Docker detects when the container starts. */
const startFailure = 'failed to set up container networking: ';

function networkReferencesIn(body: Buffer): readonly string[] {
  const fields = fieldsOfBody(body);
  const mode = fieldsByName(fields.get('hostconfig')).get('networkmode');
  const endpoints = fieldsByName(fields.get('networkingconfig')).get('endpointsconfig');
  return [mode, ...Object.keys(endpoints ?? {})].filter((word) => typeof word === 'string');
}
