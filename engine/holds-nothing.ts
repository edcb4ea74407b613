import { lstat, opendir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { keepers } from '../domain/volumes/directories.ts';

/** The most entries that one search examines. It runs for each report on a volume. */
export const searchedEntriesMax = 2_000;

/** Whether the file or directory at this path is left out of a search. */
export type IsIgnored = (path: string) => boolean | Promise<boolean>;

/**
 * Searches a directory for a file other than those that only keep a directory in Git. The result is `unknown` if the search
 * reaches its limit first. It goes depth first, so that it ends early in a wide tree of directories with files.
 */
export async function searchForData(
  path: string,
  isIgnored: IsIgnored = () => false,
): Promise<'found' | 'none' | 'unknown'> {
  let examined = 0;
  const search = async (dir: string): ReturnType<typeof searchForData> => {
    for await (const { name } of await opendir(dir)) {
      const entry = join(dir, name);
      examined += 1;
      if (examined > searchedEntriesMax) return 'unknown';
      if (keepers.has(name) || (await isIgnored(entry))) continue;
      // An entry that cannot be examined may be data.
      const stats = await lstat(entry).catch(() => undefined);
      const result = stats?.isDirectory() ? await search(entry) : 'found';
      if (result !== 'none') return result;
    }
    return 'none';
  };
  return (await stat(path)).isDirectory() ? search(path) : 'found';
}

/** Whether a directory is empty, or is like one of a fresh clone or a new disk: with only empty directories, and files that keep them. */
export const holdsNothing = async (path: string, isIgnored?: IsIgnored): Promise<boolean> =>
  (await searchForData(path, isIgnored)) === 'none';
