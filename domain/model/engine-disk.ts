import type { EngineDisk, EngineDisks } from './disks.ts';

/** Each with its name, and the way to reduce it. */
export const consumers = {
  images: ['images', 'natswarm image prune'],
  buildCache: ['the build cache', 'docker builder prune on that node'],
  logs: ['container logs', 'docker service update --force SERVICE'],
  volumes: ['volumes', 'natswarm volume move'],
  leftovers: ['leftover copies of volumes', 'natswarm volume prune'],
} as const;

/** A disk stops being low only well above its limit. */
const hysteresis = 1.25;

/** Less than a tenth or 20 GB of the space, whichever is less, or less than a twentieth of the inodes. */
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

/** Whether a record of low disks still names the right ones, and what they lack. */
export const lacksTheSame = (a: EngineDisks, b: EngineDisks): boolean =>
  lackOf(a, true) === lackOf(b, true) &&
  (a.imageStore && lackOf(a.imageStore, true)) === (b.imageStore && lackOf(b.imageStore, true));
