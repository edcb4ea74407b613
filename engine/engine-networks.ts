import { ifAbsent } from './docker-errors.ts';
import type { EngineClient } from './engine-client.ts';
import { filtered } from '../domain/model/docker-api.ts';
import type { Labels } from '../domain/model/spec.ts';
import { networkOfStandIn, standInLabel } from '../domain/orchestration/network/stand-in.ts';

/** A network of this node's engine, as its API gives it. */
export interface NetworkResource {
  readonly Id: string;
  readonly Name: string;
  readonly Driver: string;
  readonly Scope: string;
  readonly Attachable: boolean;
  readonly ConfigOnly: boolean;
  readonly Options: Labels | null;
  readonly Labels: Labels | null;
  /** Only in an inspection. */
  readonly Containers: Readonly<Record<string, object>> | null;
}

/** Returns the ID of the swarm network that this one implements, or undefined for the engine's own networks. */
export function clusterIdOf({ Labels }: Pick<NetworkResource, 'Labels'>): string | undefined {
  const id = Labels?.[standInLabel];
  return id === undefined ? undefined : networkOfStandIn(id);
}

/**
 * Lists the engine's networks, except those of a swarm that the engine has left. It still lists those for a while, but can neither use nor
 * remove them.
 */
export async function engineNetworks(engine: EngineClient): Promise<readonly NetworkResource[]> {
  const all = (await engine.json('/networks')) as readonly NetworkResource[];
  return all.filter((network) => network.Scope !== 'swarm' || clusterIdOf(network) !== undefined);
}

/** Resolves with one network and its containers, or undefined if it does not exist. */
export const engineNetwork = (
  engine: EngineClient,
  id: string,
): Promise<NetworkResource | undefined> =>
  (engine.json(`/networks/${id}`) as Promise<NetworkResource>).catch(ifAbsent);

export const removeEngineNetwork = (engine: EngineClient, id: string): Promise<unknown> =>
  engine.json(`/networks/${id}`, undefined, 'DELETE');

export const disconnectContainer = (
  engine: EngineClient,
  Container: string,
  network: string,
): Promise<unknown> =>
  engine.send({
    method: 'POST',
    path: `/networks/${encodeURIComponent(network)}/disconnect`,
    body: { Container, Force: true },
  });

/** Prunes unused networks, and resolves with the names of the removed ones. */
export async function pruneEngineNetworks(
  engine: EngineClient,
  filters: Parameters<typeof filtered>[1],
): Promise<readonly string[]> {
  const report = await engine.json(filtered('/networks/prune', filters), undefined, 'POST');
  return (report as { readonly NetworksDeleted: readonly string[] | null }).NetworksDeleted ?? [];
}
