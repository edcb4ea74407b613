import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { limits } from '../../domain/common/limits.ts';
import {
  isWithin,
  gitPlaceholderFiles,
} from '../../domain/orchestration/volume-placement/directories.ts';
import { counted } from '../../domain/common/words.ts';
import { type FileIds, presentIds, trackedFiles, untrackedPaths } from '../read/git-files.ts';
import type { DirectoryVolume } from '../translate/portable-mounts.ts';
import { isMetadataFile } from '../read/project-files.ts';

/*
 * A volume that stands in for a project directory is filled once. Its seed is a list of fingerprints of the files that it was filled with,
 * so that a later deploy can detect changed files. A fingerprint is a letter for its kind, a hash of the path and a hash of the content:
 *
 * - `t`: a file that Git tracks.
 * - `u`: a file that Git neither tracks nor ignores. Such a file was copied too, so committing it later does not count as a change.
 * - `a`: a single hash of all tracked files together, if there are too many to list.
 */
export type Seed = readonly string[];

/** The project directory. `separate` lists the paths in it that reach the services in another way than through this volume. */
type Source = Pick<DirectoryVolume, 'dir' | 'separate'>;

const hash = (text: string): string =>
  createHash('sha256').update(text).digest('base64url').slice(0, 7);

const fingerprint = (kind: 't' | 'u', [path, id]: readonly [string, string]): string =>
  kind + hash(path) + hash(id);

const fingerprintOfAll = (files: FileIds): string =>
  `a${hash(JSON.stringify([...files].map(([path, id]) => `${path}\0${id}`).sort()))}`;

/** Reports whether services get the file from the volume, and so could miss a change to it. */
const isContent = ({ separate = [] }: Source, path: string): boolean =>
  !gitPlaceholderFiles.has(basename(path)) &&
  !isMetadataFile(path, () => false) &&
  !separate.some((other) => isWithin(path, other));

const trackedContent = async (source: Source): Promise<FileIds> =>
  new Map([...(await trackedFiles(source.dir))].filter(([path]) => isContent(source, path)));

/** Computes the seed of the directory's present files, or undefined if it is left to a later deploy. Rejects if Git cannot list them. */
export async function seedOf(source: Source): Promise<Seed | undefined> {
  const tracked = await trackedContent(source);
  if (tracked.size > limits.seedFilesMax) return [fingerprintOfAll(tracked)];
  const untracked = (await untrackedPaths(source.dir, 'unignored')).filter((path) =>
    isContent(source, path),
  );
  const freeSlots = limits.seedFilesMax - tracked.size;
  // Nothing is committed yet, and not all files fit into the seed. The first commit would make the unlisted ones look like changes.
  if (tracked.size === 0 && untracked.length > freeSlots) return undefined;
  const others = await presentIds(source.dir, untracked.slice(0, freeSlots));
  return [
    ...[...tracked].map((file) => fingerprint('t', file)),
    ...[...others].map((file) => fingerprint('u', file)),
  ];
}

/** Names the tracked files that were edited or added since the seed, and counts deleted ones. Rejects if Git cannot list them. */
export async function changesSince(seed: Seed, source: Source): Promise<readonly string[]> {
  const tracked = await trackedContent(source);
  // The project may have been unpacked inside an unrelated repository.
  if (tracked.size === 0) return [];
  if (seed[0]?.startsWith('a')) return seed[0] === fingerprintOfAll(tracked) ? [] : ['some files'];
  const known = new Set(seed);
  const changed = [...tracked]
    .filter((file) => !known.has(fingerprint('t', file)) && !known.has(fingerprint('u', file)))
    .map(([path]) => path);
  const without = (pathHashes: readonly string[], paths: Iterable<string>): readonly string[] => {
    const present = new Set(Array.from(paths, hash));
    return pathHashes.filter((one) => !present.has(one));
  };
  // Characters 1 to 7 of a fingerprint are the hash of the path.
  const recorded = seed.filter((one) => one.startsWith('t')).map((one) => one.slice(1, 8));
  const noLongerTracked = without(recorded, [...tracked.keys(), ...(source.separate ?? [])]);
  // After `git rm --cached`, a file is untracked, but not deleted.
  const deleted =
    noLongerTracked.length > 0
      ? without(noLongerTracked, await untrackedPaths(source.dir, 'all'))
      : [];
  return deleted.length > 0 ? [...changed, counted(deleted.length, 'deleted file')] : changed;
}
