import type { EngineClient } from '../../engine/engine-client.ts';
import { clusterIdOf, engineNetworks } from '../../engine/engine-networks.ts';

/**
 * Each engine gives its stand-in (the local network that implements a swarm network) an ID of its own. These functions replace such IDs in
 * the engine's responses and events with the swarm network's ID, which clients know.
 */

/** Patterns for a network's ID in the engine's container responses, and in its events. */
const ofContainer = /"NetworkID":"([0-9a-f]{64})"/g;
const ofEvent = /"Type":"network","Action":"\w+","Actor":\{"ID":"([0-9a-f]{64})"/g;

/** The paths whose responses name the networks of containers. */
const paths = /^(?:\/v\d+\.\d+)?\/(?:containers\/(?:[^/]+\/)?json|system\/df)(?:\?|$)/;

export const namesNetworks = (method: string, path: string): boolean =>
  method === 'GET' && paths.test(path);

/** For each engine, a cache from its network IDs to the IDs that clients know. IDs are never reused. */
const known = new WeakMap<EngineClient, ReadonlyMap<string, string>>();

/** Streams an engine response, replacing the IDs of stand-ins with those of their swarm networks. */
export async function* withClusterIds(
  engine: EngineClient,
  response: AsyncIterable<Buffer>,
): AsyncIterable<Buffer> {
  let rest = '';
  for await (const chunk of response) {
    // the other bytes stay unchanged, and no ID is split: IDs contain no comma
    const text = rest + chunk.toString('latin1');
    const end = text.lastIndexOf(',') + 1;
    rest = text.slice(end);
    yield bodyWithClusterIds(engine, text.slice(0, end));
  }
  yield bodyWithClusterIds(engine, rest);
}

export const bodyWithClusterIds = async (engine: EngineClient, latin1: string): Promise<Buffer> =>
  Buffer.from(await translated(engine, latin1, ofContainer), 'latin1');

export const eventsWithClusterIds = (engine: EngineClient, lines: string): Promise<string> =>
  translated(engine, lines, ofEvent);

export const containersWithClusterIds = async (
  engine: EngineClient,
  containers: readonly object[],
): Promise<unknown> =>
  JSON.parse(await translated(engine, JSON.stringify(containers), ofContainer));

async function translated(engine: EngineClient, text: string, field: RegExp): Promise<string> {
  const named = Array.from(text.matchAll(field), ([, id = '']) => id);
  if (named.length === 0) return text;
  const before = known.get(engine);
  const hasUnknownId = named.some((id) => before?.has(id) !== true);
  const ids = before !== undefined && !hasUnknownId ? before : await refreshIds(engine, named);
  return text.replaceAll(field, (whole, id: string) => whole.replace(id, ids.get(id) ?? id));
}

/**
 * Rebuilds the ID cache from the engine's networks. IDs in `named` that the engine does not list map to themselves, so that a container
 * that refers to a removed network causes no further lookups.
 */
async function refreshIds(
  engine: EngineClient,
  named: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const networks = await engineNetworks(engine).catch(() => []);
  const own = networks.map((network) => [network.Id, clusterIdOf(network) ?? network.Id] as const);
  const ids = new Map([...named.map((id) => [id, id] as const), ...own]);
  if (networks.length > 0) known.set(engine, ids);
  return ids;
}
