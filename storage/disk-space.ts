import { stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { EngineDisk, EngineDisks } from '../domain/model/disks.ts';
import type { EngineDirs } from '../engine/engine-dirs.ts';
import { ifMissing } from '../lib/missing.ts';

/** Returns the size and free space of a path's file system. Rejects if the path does not exist. */
export async function spaceOf(path: string): Promise<EngineDisk> {
  const { bavail, blocks, bsize, files, ffree } = await statfs(path);
  return { free: bavail * bsize, size: blocks * bsize, inodes: files, freeInodes: ffree };
}

export async function disksAt({ data, images }: EngineDirs): Promise<EngineDisks> {
  const volumes = join(data, 'volumes');
  // a daemon in a container may not see the store
  const [own, store] = await Promise.all([stat(volumes), stat(images).catch(ifMissing(undefined))]);
  const isApart = images !== data && store !== undefined && store.dev !== own.dev;
  return { ...(await spaceOf(volumes)), ...(isApart && { imageStore: await spaceOf(images) }) };
}
