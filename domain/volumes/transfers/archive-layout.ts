/*
 * Finds where the files of a dump's tar archive belong in the volume. `pg_basebackup` archives a directory that may lie deep in the volume,
 * and `tar c /data` prefixes every name, so the archive's root is found by comparing both.
 */

/** A file in the archive or in the volume. */
export interface FileEntry {
  readonly path: string;
  readonly size: number;
  /** Seconds since 1970. */
  readonly modifiedAt: number;
}

/** The archive's directory `from` is the volume's directory `into`; '' is the root. */
export interface ArchiveRoot {
  readonly from: string;
  readonly into: string;
  /** The volume's directory that has all of the archive's files. The archive may not record who owns the directories above it. */
  readonly top: string;
}

/** An archive's root, or why none was found. */
export type ArchiveMatch = { readonly root: ArchiveRoot } | { readonly error: string };

/** The maximum number of archive files that are compared, which is enough to distinguish directories. */
const samplesMax = 2_000;
const candidatesMax = 100_000;

const partsOf = (path: string): readonly string[] =>
  path.split('/').filter((part) => part !== '' && part !== '.');

/** Matches an archive against a volume. Callers add all archive entries first, and then all files of the volume. Memory use is bounded. */
export class ArchiveMatcher {
  /** The directory that contains all entries. */
  #common: readonly string[] | undefined;
  /** The archive files that are compared, by base name. `#count` is their number. */
  readonly #samples = new Map<string, FileEntry[]>();
  #count = 0;
  /** The candidate directories of the volume. `files` counts their matching samples; `score` adds a point per equal size and time. */
  readonly #votes = new Map<string, { top: string; files: number; score: number }>();
  #hasVolumeFiles = false;

  /**
   * Adds an entry of the archive. Throws if its name contains "..".
   * @param isFile false for links and other entries that are no directory
   */
  addArchived(entry: FileEntry, isFile: boolean): void {
    const parts = partsOf(entry.path);
    if (parts.includes('..'))
      throw new Error('the archive has a name with "..", which tar does not extract');
    const dirs = parts.slice(0, -1);
    const common = this.#common ?? dirs;
    const end = common.findIndex((part, i) => part !== dirs[i]);
    this.#common = end < 0 ? common : common.slice(0, end);
    if (!isFile || this.#count >= samplesMax) return;
    this.#count += 1;
    this.#samples
      .getOrInsertComputed(parts.at(-1) ?? '', () => [])
      .push({ ...entry, path: parts.join('/') });
  }

  /** Adds a file of the volume. It votes for each directory in which it would correspond to a sampled archive file. */
  addPresent({ path, size, modifiedAt }: FileEntry): void {
    const common = this.#common ?? [];
    const whole = `/${path}`;
    this.#hasVolumeFiles = true;
    for (const sample of this.#samples.get(whole.slice(whole.lastIndexOf('/') + 1)) ?? []) {
      const rest = `/${sample.path.split('/').slice(common.length).join('/')}`;
      if (!whole.endsWith(rest)) continue;
      const top = whole.slice(1, -rest.length);
      if (!this.#votes.has(top) && this.#votes.size >= candidatesMax) continue;
      const vote = this.#votes.getOrInsertComputed(top, () => ({ top, files: 0, score: 0 }));
      vote.files += 1;
      vote.score += 1 + Number(sample.size === size) + Number(sample.modifiedAt === modifiedAt);
    }
  }

  /** Returns the archive's root: the best-scoring candidate with at least half of the samples. No candidate, or a tie, is an error. */
  result(): ArchiveMatch {
    if (this.#count === 0)
      return this.#hasVolumeFiles
        ? { error: 'the archive has no files, but the volume has' }
        : { root: { from: '', into: '', top: '' } };
    const [best, second] = [...this.#votes.values()]
      .filter(({ files }) => files * 2 >= this.#count)
      .sort((a, b) => b.score - a.score);
    if (best === undefined) return { error: 'most files of the archive are not in the volume' };
    return second?.score === best.score
      ? { error: `the archive matches both /${best.top} and /${second.top} of the volume` }
      : { root: { ...shortest(this.#common ?? [], partsOf(best.top)), top: best.top } };
  }
}

/** Strips the trailing names that both paths share, so that empty directories beside the files are restored too. */
function shortest(from: readonly string[], into: readonly string[]): Omit<ArchiveRoot, 'top'> {
  return from.length > 0 && from.at(-1) === into.at(-1)
    ? shortest(from.slice(0, -1), into.slice(0, -1))
    : { from: from.join('/'), into: into.join('/') };
}
