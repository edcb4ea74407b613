import { lstat, opendir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { keepers } from '../domain/volumes/directories.ts';

const entriesMax = 64;

/** Whether a directory is empty, or is like one of a fresh clone or a new disk: with only empty directories, and files that keep them. */
export async function holdsNothing(path: string): Promise<boolean> {
  if (!(await stat(path)).isDirectory()) return false;
  const open = [path];
  for (const dir of open)
    for await (const { name } of await opendir(dir)) {
      if (keepers.has(name)) continue;
      const entry = join(dir, name);
      const isDirectory = await lstat(entry).then(
        (found) => found.isDirectory(),
        () => false,
      );
      if (!isDirectory || open.push(entry) > entriesMax) return false;
    }
  return true;
}
