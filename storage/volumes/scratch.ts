import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { hasFreeSpace } from '../../domain/volumes/recovery/verification.ts';
import type { EngineVolume } from '../../engine/docker-volumes.ts';
import { notePath, isEmptyDir } from '../../engine/volume-notes.ts';
import { pause, systemClock } from '../../lib/clock.ts';
import { spaceOf } from '../disk-space.ts';
import { outputOf, withPrograms } from './programs.ts';

/* Temporary files of one backup or restore. They lie beside the volume, so that copies of its files can be reflinks. */

const watchMs = 250;

/** Reports whether the disk can take these bytes and files, and still keep its reserve of free space and 5% of its inodes. */
export async function hasScratchSpace(dir: string, bytes: number, files = 0): Promise<boolean> {
  const space = await spaceOf(dir);
  // btrfs counts no inodes
  const hasInodes = space.inodes === 0 || space.freeInodes - files > space.inodes / 20;
  return hasInodes && hasFreeSpace(space, bytes);
}

/** Creates a scratch directory for a volume. Resolves with undefined if the disk is nearly full. */
export async function newScratch(volume: EngineVolume): Promise<string | undefined> {
  const dir = join(notePath(volume, 'scratch'), randomUUID());
  await mkdir(dirname(dir), { recursive: true, mode: 0o700 });
  if (!(await hasScratchSpace(dirname(dir), 0))) return undefined;
  await mkdir(dir);
  return dir;
}

/** Deletes a directory tree with `rm`, which needs no memory for each file, and is not limited by the length of a path. */
export const removeTree = (dir: string): Promise<unknown> =>
  outputOf(['rm', '-rf', '--one-file-system', '--', dir], { scope: new AbortController().signal });

export async function removeAllScratch(volume: EngineVolume): Promise<void> {
  const dir = notePath(volume, 'scratch');
  if (existsSync(dir) && !(await isEmptyDir(dir))) await removeTree(dir);
}

/**
 * Runs the work, and fails it if half of the disk's reserve is used up. The size of a cache is not known in advance, and reflinks grow with
 * each write.
 */
export function watchingSpace<T>(
  dir: string | undefined,
  scope: AbortSignal,
  work: (scope: AbortSignal) => Promise<T>,
): Promise<T> {
  const watch = async (own: AbortSignal): Promise<never> => {
    for (; ; await pause(systemClock, watchMs, own)) {
      own.throwIfAborted();
      const { free, size } = await spaceOf(dir ?? '');
      if (!hasFreeSpace({ free: free * 2, size }, 0))
        throw new Error('the node’s disk is nearly full');
    }
  };
  return dir ? withPrograms(scope, (own) => Promise.race([work(own), watch(own)])) : work(scope);
}
