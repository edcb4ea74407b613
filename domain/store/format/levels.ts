import type { Cluster } from '../../model/objects.ts';
import { Incompatible } from './format.ts';

/**
 * The highest feature level that this version supports. A swarm reaches a level when all of its managers support it. A version with
 * something that the last release does not understand adds a level, and its decisions check it with `requireFeature`.
 */
export const newestLevel = 30;

/**
 * From this level on, a new copy of a local volume, or a new host path, records the tasks that were placed on it. It pins no replica
 * to its node if none of them starts.
 */
export const firstStartLevel = 30;

/** From this level on, a node keeps the anonymous volumes at data paths even if the service has no label for that. */
export const keptDataLevel = 30;

/** From this level on, the leader enforces protected stacks and keys, runs commands for clients, and removes stacks with their volumes. */
export const teamsLevel = 30;

/** The lowest supported level, which is that of the last release. A leader decides nothing below it, and refuses nodes below it. */
export const floorLevel = 29;

export const isBelowFloor = (holder: Parameters<typeof levelOf>[0]): boolean =>
  levelOf(holder) < floorLevel;

/** The level of versions that did not have levels. */
export const levelOfUnversioned = 0;

export const levelOf = (
  holder: { readonly featureLevel?: number | undefined } | undefined,
): number => holder?.featureLevel ?? levelOfUnversioned;

/** Throws `Incompatible` if the cluster's level is above `own`, the highest one that this manager supports. */
export function requireLevel(
  cluster: Pick<Cluster, 'featureLevel'> | undefined,
  own: number,
): void {
  if (levelOf(cluster) > own) throw levelTooLowError(levelOf(cluster), own);
}

export const levelTooLowError = (cluster: number, own: number): Incompatible =>
  new Incompatible(levelText(cluster, own));

export const levelText = (cluster: number, own: number): string =>
  `the cluster is at feature level ${cluster}, and this natswarm supports at most level ${own}`;
