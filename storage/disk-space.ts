import { statfs } from 'node:fs/promises';
import type { DiskSpace } from '../domain/disk-room.ts';

/** Space of the file system of a path. Rejects if the path does not exist. */
export async function spaceOf(path: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize } = await statfs(path);
  return { free: bavail * bsize, size: blocks * bsize };
}
