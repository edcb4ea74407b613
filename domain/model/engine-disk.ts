import type { EngineDisk, EngineDisks } from './disks.ts';

/** What uses a node's disk space. Each entry has a name for messages, and the command that frees the space. */
export const diskConsumers = {
  images: ['images', 'natswarm image prune'],
  buildCache: ['the build cache', 'docker builder prune on that node'],
  logs: ['container logs', 'docker service update --force SERVICE'],
  volumes: ['volumes', 'natswarm volume move'],
  leftovers: ['leftover copies of volumes', 'natswarm volume prune'],
} as const;

/** A disk that was low must have this multiple of the limit free before it counts as recovered, so that it does not flap. */
const hysteresis = 1.25;

/**
 * Returns what a disk is low on, or undefined if it has enough. Space is low below 10% or 20 GB, whichever is less, and inodes are low
 * below 5%.
 */
export function lackOf(
  { free, size, inodes, freeInodes }: EngineDisk,
  wasLow: boolean,
): 'disk space' | 'inodes' | undefined {
  const factor = wasLow ? hysteresis : 1;
  if (free < Math.min(size / 10, 20e9) * factor) return 'disk space';
  return freeInodes < (inodes / 20) * factor ? 'inodes' : undefined;
}

export const isAnyLow = (disks: EngineDisks, wasLow: boolean): boolean =>
  [disks, disks.imageStore].some((disk) => disk && lackOf(disk, wasLow));

/** Reports whether two samples agree on which disks are low and on what they lack, so that a stored record is still right. */
export const lacksTheSame = (a: EngineDisks, b: EngineDisks): boolean =>
  lackOf(a, true) === lackOf(b, true) &&
  (a.imageStore && lackOf(a.imageStore, true)) === (b.imageStore && lackOf(b.imageStore, true));
