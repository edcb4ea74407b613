import { decoded, type Entry, entryOf } from './listing.ts';
import type { StoredFile } from './restic-output.ts';

/*
 * Compares a listing of a volume with a restic snapshot, to find the files that the snapshot has exactly as listed: with the same change
 * time, size and inode. Even an unchanged file may be missing, because its directory may have been swapped while restic read that path.
 * The listing and the snapshot (the two "sides") go into one list, which is sorted on the disk to save memory.
 */

/**
 * Returns a path's sort key. Runs of U+FFFD are collapsed, because restic prints one for each invalid byte, and Node.js one for each
 * invalid sequence.
 */
const keyOf = (path: string): string => encodeURI(path.replaceAll(/\uFFFD+/g, '\uFFFD'));

/** Yields a record `KEY \t SIDE \t FACTS` for each file of the snapshot and of the listing. */
export async function* bothSides(
  listed: AsyncIterable<Entry>,
  stored: AsyncIterable<StoredFile>,
): AsyncGenerator<string> {
  for await (const { path, ctime, inode = '', size = 0 } of stored) {
    const decimals = (/\.(\d+)/.exec(ctime)?.[1] ?? '').padEnd(10, '0');
    const changedAt = `${Math.floor(Date.parse(ctime) / 1_000)}.${decimals}`;
    yield `${keyOf(`.${path}`)}\tstored\t${changedAt} ${size} ${inode}`;
  }
  for await (const { isFile, path, record } of listed)
    if (isFile) yield `${keyOf(decoded(path))}\tlisted\t${record}`;
}

/** Takes the sorted records of `bothSides`, and yields the listing's records of the files that the snapshot has in the same version. */
export async function* storedVersions(sorted: AsyncIterable<string>): AsyncGenerator<string> {
  let group = { key: '', listed: [] as string[], stored: [] as string[] };
  for await (const record of sorted) {
    const [key = '', side, ...facts] = record.split('\t');
    if (key !== group.key) {
      yield* matchingRecords(group.listed, group.stored);
      group = { key, listed: [], stored: [] };
    }
    (side === 'listed' ? group.listed : group.stored).push(facts.join('\t'));
  }
  yield* matchingRecords(group.listed, group.stored);
}

function matchingRecords(listed: readonly string[], stored: readonly string[]): readonly string[] {
  // paths that differ only in invalid bytes cannot be told apart
  if (listed.length !== 1 || stored.length !== 1) return [];
  return listed.filter((record) => {
    const { changedAt, size, inode } = entryOf(record);
    // restic 0.14 prints no inode
    return [inode, ''].some((one) => stored[0] === `${changedAt} ${size} ${one}`);
  });
}
