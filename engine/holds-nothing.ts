import { lstat, opendir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { gitPlaceholderFiles } from '../domain/orchestration/volume-placement/directories.ts';

/** The most entries that one search examines. It runs for each report on a volume. */
export const searchedEntriesMax = 2_000;

/** Reports whether the file or directory at this path is left out of a search. */
export type IsIgnored = (path: string) => boolean | Promise<boolean>;

/** `empty`: the directory has no entry at all. `unknown`: the search has reached its limit, or could not read a subdirectory. */
export type SearchResult = 'found' | 'none' | 'empty' | 'unknown';

/**
 * Searches a directory for a file other than those that only keep a directory in Git. It goes depth first, so that it ends early in
 * a wide tree of directories with files.
 */
export async function searchForData(
  directory: string,
  isIgnored: IsIgnored = () => false,
): Promise<SearchResult> {
  let examined = 0;
  const search = async (dir: string): Promise<SearchResult> => {
    for await (const entry of await opendir(dir)) {
      const path = join(dir, entry.name);
      examined += 1;
      if (examined > searchedEntriesMax) return 'unknown';
      if (gitPlaceholderFiles.has(entry.name) || (await isIgnored(path))) continue;
      // A directory that cannot be examined, such as one whose name is not UTF-8, may hold data.
      const stats = entry.isDirectory() ? await lstat(path).catch(() => undefined) : undefined;
      if (!stats?.isDirectory()) return 'found';
      // The application may delete a directory during the search.
      const result = await search(path).catch(() => 'unknown' as const);
      if (result !== 'none') return result;
    }
    return 'none';
  };
  const result = await search(directory);
  return examined === 0 ? 'empty' : result;
}

/**
 * Reports whether a directory has no data, like one of a fresh clone or a new disk: only empty directories and files such as `.gitkeep`.
 */
export async function holdsNothing(path: string, isIgnored?: IsIgnored): Promise<boolean> {
  if (!(await stat(path)).isDirectory()) return false;
  const result = await searchForData(path, isIgnored);
  return result === 'none' || result === 'empty';
}
