import { Fault } from '../../domain/common/errors.ts';
import { shortIdLength } from '../../domain/model/container-id.ts';
import type { TableRow } from '../../domain/model/network-rows.ts';
import { tableOf } from '../../domain/orchestration/network/table.ts';
import { predefinedNetworks } from '../../domain/spec/networks.ts';
import type { View } from '../../domain/store/view.ts';
import { type InspectedContainer, inspectContainer } from '../../engine/engine-containers.ts';
import { managedPlugin } from '../../engine/plugins/engine-plugins.ts';
import {
  addressesIn,
  aliasesIn,
  connectBody,
  perNetworkMacVersion,
  ownDnsOf,
} from '../networks/attached-body.ts';
import {
  checkContentType,
  fieldsByName,
  fieldsOfBody,
  parseJson,
  readJson,
  readRequestBody,
} from '../http/body.ts';
import type {
  Caller,
  Deps,
  Handler,
  ObjectActions,
  Routes,
  RouteCall,
  RouteReply,
} from '../call.ts';
import { listRequest, ok, okList } from '../call.ts';
import { clusterNetworksAmong, requireAttachable } from '../networks/container-networks.ts';
import {
  disconnectContainer,
  engineNetwork,
  engineNetworks,
  removeEngineNetwork,
} from '../../engine/engine-networks.ts';
import { HttpError } from '../http/errors.ts';
import { asLastKnown, isNoLeader, warnOfLastState } from '../last-state.ts';
import {
  type KnownNetwork,
  type KnownNetworks,
  knownNetworks,
} from '../networks/known-networks.ts';
import { networkFilter } from '../networks/network-filter.ts';
import { passThrough } from '../proxy/passthrough.ts';
import { pruneNetworks } from '../networks/prune-networks.ts';
import { unknownObject } from '../resolve.ts';
import { isBefore } from '../http/version.ts';
import { networkView, predefinedNetworkView } from '../view/network.ts';
import { inspectedNetwork, standInView } from '../view/network-use.ts';

// A swarm network exists in the cluster state (`stored`). On a node where containers use it, the engine has a "stand-in": a local network
// that implements one subnet. `here` is a network's entry in this node's engine, and `more` lists the stand-ins of further subnets.

type NetworkHandler = (deps: Deps, call: RouteCall) => Promise<RouteReply | undefined>;

/** Returns Docker's /networks routes (swarm-compat §2.8), which present the swarm's networks and the engine's as one set. */
export function networkRoutes(deps: Deps): Routes {
  /** Wraps a handler so that requests pass through outside of a swarm, where only the engine has networks. */
  const merged =
    (handle: NetworkHandler): Handler =>
    async (call) =>
      deps.swarm.local().state === 'inactive' ? passThrough(deps, call) : handle(deps, call);
  return {
    'GET /networks': merged(async (_, { query }) => networkActions.list(deps, listRequest(query))),
    'GET /networks/{id}': merged(inspect),
    'POST /networks/create': merged(create),
    'POST /networks/prune': merged(prune),
    'POST /networks/{id}/connect': merged(connect),
    'POST /networks/{id}/disconnect': merged(disconnect),
    'DELETE /networks/{id}': merged(remove),
  };
}

/** The actions on swarm networks. Bus clients see no other networks. */
export const networkActions: Omit<ObjectActions, 'update'> = {
  async list(deps, { filters }) {
    const isWanted = networkFilter(filters);
    const known = await knownNetworks(deps);
    const isIncomplete = known.lacksState && filters.exact('scope', 'swarm');
    if (isIncomplete) {
      // Throwing makes the router retry with the last known state. If there is none, the engine's networks are listed alone, because
      // Compose needs them. A request with a `scope` filter asks for swarm networks explicitly, so it fails in either case.
      const mustThrow = filters.has('scope') || (await deps.swarm.lastState().catch(() => false));
      if (mustThrow) known.requireState();
    }
    return okList(known.all.flatMap(shownInList).filter(isWanted), (network) => network);
  },

  /** @param id the whole ID */
  async show(deps, id) {
    const known = await knownNetworks(deps);
    known.requireState();
    return ok(await inspectOfCluster(deps, known.get(id), false));
  },

  async create(deps, caller, given) {
    const reply = await createInCluster(deps, caller, given);
    if (reply === 'node-local')
      throw new HttpError(400, 'the plugin creates node-local networks: set the scope to swarm');
    return reply;
  },

  /** @param id the whole ID */
  async remove({ swarm }, caller, id) {
    await swarm.command('network.remove', { id, ...caller });
    return { status: 204 };
  },
};

/**
 * Returns a network's list entry, from the cluster state (`stored`) or else from this node's engine (`here`). A worker knows a swarm
 * network only by its stand-in, the local network that implements it.
 */
function shownInList({ isOfCluster, stored, here }: KnownNetwork) {
  if (stored !== undefined) return networkView(stored);
  if (here === undefined) return [];
  return isOfCluster ? standInView(here) : here;
}

async function inspect(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  const { id: word, query } = call;
  const isVerbose = query.strictFlag('verbose', true);
  const scope = query.get('scope');
  const predefined = scope === 'swarm' ? await predefinedNetwork(deps, word) : undefined;
  if (predefined !== undefined) return ok(predefined);
  const known = await knownNetworks(deps);
  const found = await requestedNetwork(deps, call, known, scope);
  if (!found.isOfCluster) return passThrough(deps, call);
  known.requireState();
  return ok(await inspectOfCluster(deps, found, isVerbose));
}

/**
 * Returns the network that a request names. Without a leader, a network that is in neither the engine nor the last known state gets a 404,
 * as in Docker. `docker inspect` needs the 404 to go on to volumes, and Compose needs it to create its network.
 */
async function requestedNetwork(
  { swarm, engine }: Deps,
  call: RouteCall,
  known: KnownNetworks,
  scope = '',
): Promise<KnownNetwork> {
  try {
    return known.get(call.id, scope);
  } catch (error) {
    if (!isNoLeader(error) || scope === 'swarm') throw error;
    const lastKnown = await knownNetworks({ swarm: asLastKnown(swarm), engine });
    const mayExist = !lastKnown.lacksState && lastKnown.find(call.id, scope) !== undefined;
    if (mayExist) throw error;
    warnOfLastState(call);
    throw unknownObject('network', call.id);
  }
}

/** Returns a predefined network, such as `host`, as a swarm network. Every engine has these, so services can use them. */
async function predefinedNetwork({ swarm }: Deps, name: string): Promise<object | undefined> {
  if (!predefinedNetworks.has(name) || !swarm.local().manager) return undefined;
  const cluster = (await swarm.read()).cluster();
  return cluster && predefinedNetworkView(name, cluster.meta.createdAt);
}

/** Returns a swarm network's inspect view, with this node's containers from the stand-ins of all its subnets (`here` and `more`). */
async function inspectOfCluster(
  { swarm, engine }: Deps,
  { id, stored, here, more = [] }: KnownNetwork,
  isVerbose: boolean,
): Promise<object> {
  const first = here && (await engineNetwork(engine, here.Id));
  const others = await Promise.all(more.map(({ Id }) => engineNetwork(engine, Id)));
  const containers = [first, ...others].flatMap((one) => Object.entries(one?.Containers ?? {}));
  const withAllContainers = first && { ...first, Containers: Object.fromEntries(containers) };
  if (stored !== undefined)
    return inspectedNetwork(stored, withAllContainers, rowsOf(await swarm.read(), id), isVerbose);
  if (withAllContainers === undefined) throw unknownObject('network', id);
  return standInView(withAllContainers);
}

/** Returns the rows of a network's endpoint table. If building the table fails, returns no rows, so that the network is still shown. */
function rowsOf(view: View, id: string): readonly TableRow[] {
  try {
    return tableOf(view, id);
  } catch {
    return [];
  }
}

async function create(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  checkContentType(call.req);
  const body = await readRequestBody(call.req);
  const fields = fieldsOfBody(body);
  const isForCluster = requestsSwarmNetwork(fields);
  const { state, manager } = deps.swarm.local();
  if (isForCluster && state === 'active' && !manager) throw workerCannotCreateError();
  if (isForCluster) {
    const spec = parseJson(body);
    return networkActions.create(deps, call.caller, { spec, apiVersion: call.version });
  }
  await requireFreeName(deps, fields.get('name'), isForCluster);
  const driver = fields.get('driver') ?? '';
  const isPluginDriver = typeof driver === 'string' && !engineDrivers.has(driver);
  if (isPluginDriver && state === 'active' && fields.get('configonly') !== true)
    return createByPlugin(deps, call, driver, body);
  return passThrough(deps, call, body);
}

/** Throws if a new engine network has the name of a swarm network, or the other way round. */
export async function requireFreeName(
  deps: Deps,
  name: unknown,
  isForCluster: boolean,
): Promise<void> {
  const { all } = await knownNetworks(deps);
  // `bridge`, `host` and `none` are left to the engine and to the leader, which refuse them with their own messages.
  const conflicting = all.find(
    (known) => known.name === name && known.isOfCluster !== isForCluster,
  );
  if (conflicting !== undefined && !builtin.has(conflicting.name))
    throw new HttpError(409, `network with name ${conflicting.name} already exists`);
}

/** Throws if this node's engine lacks the network named in `ConfigFrom`. Every engine needs it; Docker also checks this node's. */
async function checkConfiguration(
  { engine }: Deps,
  fields: ReadonlyMap<string, unknown>,
): Promise<void> {
  const name = fieldsByName(fields.get('configfrom')).get('network');
  if (typeof name !== 'string' || name === '') return;
  const networks = await engineNetworks(engine);
  if (!networks.some((network) => network.Name === name && network.ConfigOnly))
    throw new HttpError(404, `configuration network "${name}" does not exist`);
}

/** Drivers for networks of one node. All others are plugins. */
const engineDrivers: ReadonlySet<string> = new Set([
  '',
  'default',
  'bridge',
  'host',
  'null',
  'none',
  'macvlan',
  'ipvlan',
  'overlay',
]);

/** Creates a swarm network. Returns 'node-local' if its driver is a plugin that creates only node-local networks. */
async function createInCluster(
  deps: Deps,
  caller: Caller,
  given: Parameters<ObjectActions['create']>[2],
): Promise<RouteReply | 'node-local'> {
  const fields = fieldsByName(given.spec);
  await requireFreeName(deps, fields.get('name'), true);
  await checkConfiguration(deps, fields);
  const created = await deps.swarm.command('network.create', { ...given, ...caller });
  const { id, warning = '' } = created as { readonly id: string; readonly warning?: string };
  return id === '' ? 'node-local' : { status: 201, body: { Id: id, Warning: warning } };
}

/**
 * Creates a network with a plugin driver. A plugin with global scope needs a swarm network, and any other plugin a local network.
 * - A manager first asks the leader, which creates a swarm network if it has the plugin and the plugin's scope is global.
 * - Otherwise, also on a worker or without a leader, the network is created in this node's engine.
 * - If that network turns out to have global scope, it is removed again, and the error says why no swarm network could be created.
 */
async function createByPlugin(
  deps: Deps,
  { raw, caller, version }: RouteCall,
  driver: string,
  body: Buffer,
): Promise<RouteReply> {
  const { engine, swarm } = deps;
  const { manager } = swarm.local();
  const spec = parseJson(body);
  const given = { spec, apiVersion: version };
  let noLeaderError: unknown;
  try {
    const reply = manager ? await createInCluster(deps, caller, given) : 'node-local';
    if (reply !== 'node-local') return reply;
  } catch (error) {
    const isPluginUnknown = error instanceof Fault && error.code === 'NotFound';
    // A network for this node alone needs no leader.
    if (isNoLeader(error)) noLeaderError = error;
    else if (!isPluginUnknown) throw error;
  }
  const created = (await engine.forward(raw, undefined, spec)) as { readonly Id: string };
  // The new network reveals the plugin's scope.
  if ((await engineNetwork(engine, created.Id))?.Scope !== 'global')
    return { status: 201, body: created };
  await removeEngineNetwork(engine, created.Id);
  if (!manager) throw workerCannotCreateError();
  if (noLeaderError !== undefined) throw noLeaderError;
  if ((await managedPlugin(engine, driver)) === undefined)
    throw new Fault(
      'InvalidArgument',
      `legacy plugin ${driver} of type NetworkDriver is not supported in swarm mode`,
    );
  throw new HttpError(
    404,
    `plugin ${driver} has global scope but is not installed on the leader: install it on every manager`,
  );
}

const workerCannotCreateError = (): HttpError =>
  new HttpError(
    403,
    'Cannot create a multi-host network from a worker node. Please create the network from a manager node.',
  );

const builtin: ReadonlySet<unknown> = new Set(['bridge', 'host', 'none']);

/**
 * Reports whether a create request is for a swarm network. Returns false for invalid JSON, which the engine then refuses. Throws for an
 * overlay network with the scope `local`.
 */
function requestsSwarmNetwork(fields: ReadonlyMap<string, unknown>): boolean {
  const scope = fields.get('scope');
  if (scope === 'swarm') return true;
  // A config-only network belongs to the engine, whatever its driver.
  if (fields.get('driver') !== 'overlay' || fields.get('configonly') === true) return false;
  if (scope === 'local')
    throw new HttpError(403, 'cannot downgrade network scope for overlay networks');
  return true;
}

async function remove(deps: Deps, call: RouteCall): Promise<RouteReply | undefined> {
  const { isOfCluster, id } = await requestedNetwork(deps, call, await knownNetworks(deps));
  if (isOfCluster) return networkActions.remove(deps, call.caller, id, deps.closing);
  return passThrough(deps, call);
}

async function prune(deps: Deps, { caller, query }: RouteCall): Promise<RouteReply> {
  query.check();
  const names = await pruneNetworks(deps, caller, query.get('filters'));
  return ok({ NetworksDeleted: names.length === 0 ? null : names });
}

async function connect(deps: Deps, call: RouteCall): Promise<undefined> {
  const { req, id, version } = call;
  const [network] = await clusterNetworksAmong(deps, [id]);
  if (network === undefined) return passThrough(deps, call);
  requireAttachable([network]);
  const json = await readJson(req);
  const container = await containerIn(deps, json);
  const connectedName = connectedNetworkName(container, network);
  if (connectedName !== undefined && container.State?.Running === true)
    throw new HttpError(403, `${nameOf(container)} is already attached to network ${network.name}`);
  const place = await deps.swarm.attach({
    networks: [network.id],
    names: [nameOf(container), ...aliasesIn(json), container.Id.slice(0, shortIdLength)],
    addresses: addressesIn(json, [network]),
    ...ownDnsOf(container),
  });
  // A stopped container that is already on the network is disconnected first, so that it gets the new addresses.
  if (connectedName !== undefined)
    await disconnectContainer(deps.engine, container.Id, connectedName);
  const [name = network.name] = Object.keys(place.endpoints);
  // The body may set a MAC address for this network, which older API versions do not support.
  const engineVersion = isBefore(version, perNetworkMacVersion) ? perNetworkMacVersion : version;
  const raw = `/v${engineVersion}/networks/${encodeURIComponent(name)}/connect`;
  return passThrough(deps, { ...call, raw }, Buffer.from(JSON.stringify(connectBody(json, place))));
}

function containerIn({ engine }: Deps, body: unknown): Promise<InspectedContainer> {
  const given = fieldsByName(body).get('container');
  return inspectContainer(engine, typeof given === 'string' ? given : '');
}

const nameOf = ({ Name }: InspectedContainer): string => Name.replace(/^\//, '');

/** Returns the engine's name of the network if the container is already connected to it. */
const connectedNetworkName = (
  { NetworkSettings }: InspectedContainer,
  { id, name, here, more = [] }: KnownNetwork,
): string | undefined => {
  const names = [id, name, here?.Name, ...more.map(({ Name }) => Name)];
  return Object.keys(NetworkSettings?.Networks ?? {}).find((one) => names.includes(one));
};

/** Disconnects a container. For a swarm network the request is rewritten, because the engine knows that network by another ID. */
async function disconnect(deps: Deps, call: RouteCall): Promise<undefined> {
  const { req, id, version } = call;
  const [network] = await clusterNetworksAmong(deps, [id]);
  if (network === undefined) return passThrough(deps, call);
  const { here, more } = network;
  const callFor = (word: string): RouteCall => ({
    ...call,
    raw: `/v${version}/networks/${word}/disconnect`,
  });
  if (more === undefined) return passThrough(deps, here === undefined ? call : callFor(here.Id));
  // The network has a stand-in for each of several subnets, so the request must name the one that the container is on.
  const json = await readJson(req);
  const standInName = connectedNetworkName(await containerIn(deps, json), network) ?? network.name;
  return passThrough(
    deps,
    callFor(encodeURIComponent(standInName)),
    Buffer.from(JSON.stringify(json)),
  );
}
