import { statfs } from 'node:fs/promises';
import type { EngineDisk } from '../domain/model/disks.ts';

/** Space of the file system of a path. Rejects if the path does not exist. */
export async function spaceOf(path: string): Promise<EngineDisk> {
  const { bavail, blocks, bsize, files, ffree } = await statfs(path);
  return { free: bavail * bsize, size: blocks * bsize, inodes: files, freeInodes: ffree };
}
