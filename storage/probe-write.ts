import { randomUUID } from 'node:crypto';
import { open, unlink } from 'node:fs/promises';
import { join } from 'node:path';

/** Writes one block with fsync in a directory, and resolves with the time that took, ms. Leaves no file behind. */
export async function probeWrite(dir: string): Promise<number> {
  const file = join(dir, `.probe-${randomUUID()}`);
  await using handle = await open(file, 'wx', 0o600);
  await unlink(file);
  const began = performance.now();
  await handle.writeFile(Buffer.alloc(4_096, 1));
  await handle.sync();
  return performance.now() - began;
}
