import type { EngineClient } from '../../engine/engine-client.ts';
import { clusterIdOf, engineNetworks } from '../../engine/engine-networks.ts';

/**
 * Each engine gives its stand-in (the local network that implements a swarm network) an ID of its own. These functions replace such IDs in
 * the engine's responses and events with the swarm network's ID, which clients know.
 */

/** Patterns for a network's ID in the engine's container responses, and in its events. */
const idInContainer = /"NetworkID":"([0-9a-f]{64})"/g;
const idInEvent = /"Type":"network","Action":"\w+","Actor":\{"ID":"([0-9a-f]{64})"/g;

/** The paths whose responses name the networks of containers. */
const paths = /^(?:\/v\d+\.\d+)?\/(?:containers\/(?:[^/]+\/)?json|system\/df)(?:\?|$)/;

export const namesNetworks = (method: string, path: string): boolean =>
  method === 'GET' && paths.test(path);

/** For each engine, a cache from its network IDs to the IDs that clients know. IDs are never reused. */
const idCaches = new WeakMap<EngineClient, ReadonlyMap<string, string>>();

/** Streams an engine response, replacing the IDs of stand-ins with those of their swarm networks. */
export async function* withClusterIds(
  engine: EngineClient,
  response: AsyncIterable<Buffer>,
): AsyncIterable<Buffer> {
  let unprocessed = '';
  for await (const chunk of response) {
    // Latin-1 keeps all other bytes unchanged. The text is cut after a comma, which never splits an ID.
    const text = unprocessed + chunk.toString('latin1');
    const end = text.lastIndexOf(',') + 1;
    unprocessed = text.slice(end);
    yield bodyWithClusterIds(engine, text.slice(0, end));
  }
  yield bodyWithClusterIds(engine, unprocessed);
}

export const bodyWithClusterIds = async (engine: EngineClient, latin1: string): Promise<Buffer> =>
  Buffer.from(await replaceIds(engine, latin1, idInContainer), 'latin1');

export const eventsWithClusterIds = (engine: EngineClient, lines: string): Promise<string> =>
  replaceIds(engine, lines, idInEvent);

export const containersWithClusterIds = async (
  engine: EngineClient,
  containers: readonly object[],
): Promise<unknown> =>
  JSON.parse(await replaceIds(engine, JSON.stringify(containers), idInContainer));

async function replaceIds(engine: EngineClient, text: string, field: RegExp): Promise<string> {
  const mentionedIds = Array.from(text.matchAll(field), ([, id = '']) => id);
  if (mentionedIds.length === 0) return text;
  const cached = idCaches.get(engine);
  const hasUnknownId = mentionedIds.some((id) => cached?.has(id) !== true);
  const ids =
    cached !== undefined && !hasUnknownId ? cached : await refreshIds(engine, mentionedIds);
  return text.replaceAll(field, (whole, id: string) => whole.replace(id, ids.get(id) ?? id));
}

/**
 * Rebuilds the ID cache from the engine's networks. IDs in `mentionedIds` that the engine does not list map to themselves, so that a container
 * that refers to a removed network causes no further lookups.
 */
async function refreshIds(
  engine: EngineClient,
  mentionedIds: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const networks = await engineNetworks(engine).catch(() => []);
  const listedIds = networks.map(
    (network) => [network.Id, clusterIdOf(network) ?? network.Id] as const,
  );
  const ids = new Map([...mentionedIds.map((id) => [id, id] as const), ...listedIds]);
  if (networks.length > 0) idCaches.set(engine, ids);
  return ids;
}
