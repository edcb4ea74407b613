import { link, mkdir, open } from 'node:fs/promises';
import { join } from 'node:path';
import { decoded, entriesIn, type Entry, recordsIn, totalsOf, writeRecords } from './listing.ts';
import { flushDisk, outputOf } from './programs.ts';
import type { Repository } from './restic.ts';
import { restoringFiles } from './sandbox.ts';
import { hasScratchSpace, removeTree } from './scratch.ts';
import * as scripts from './stage-scripts.ts';
import { bothSides, storedVersions } from './stored-versions.ts';

/** A volume up to this size is copied whole. That is faster than the additional restic runs that placeholders need. */
const wholeBytesMax = 8e6;
/** The disk space that one file or directory is assumed to need in the stage's lists and directories. */
const entryBytes = 1_024;
/** The bit of `CAP_SYS_ADMIN`. */
const sysAdminBit = 1 << 21;

type Store = 'placeholders' | 'copies';

/**
 * A local stand-in for a volume, which restic reads after the volume's containers have been unpaused (docs/internals/recovery.md).
 *
 * A backup begins with a first pass: a restic snapshot taken while the containers run. A file that has not changed since then gets a
 * placeholder, a sparse file with the same size and attributes, which restic does not read again. Every other file is copied.
 * The directory `tree`, which restic reads, is built once from the placeholders and copies, by the listing made during the pause.
 *
 * The steps are `begin`, the first pass, `createPlaceholders`, `rehearse`, then `list` and `copy` during the pause, and finally
 * `beginTree` and `completeTree`. They communicate through list files, whose format `stage-scripts.ts` describes:
 * - `first`: the volume's entries before the first pass, each with its version (its inode, size, times and other attributes);
 * - `sides`: the files of `first` and the files of the first pass's snapshot, merged for comparison;
 * - `known`: the files that the first pass has stored in the version that `first` lists;
 * - `wanted`: the files that need a placeholder or copy next, and `plan`: the same files, each with its destination in the stage.
 */
export class Stage {
  readonly tree: string;
  readonly #volume: string;
  readonly #dir: string;
  #batches = 0;
  /** True if the last copy needed `sys_admin`. Later steps then skip the search for protected attributes, which prolongs a freeze. */
  #needsSysAdmin = false;

  constructor(volume: string, dir: string) {
    this.#volume = volume;
    this.#dir = dir;
    this.tree = join(dir, 'tree');
  }

  /** Lists the volume before restic reads it for the first time. */
  async begin(scope: AbortSignal): Promise<void> {
    await mkdir(this.#dir);
    await this.#run(scripts.beginScript, scope, { argument: await this.#settle(scope) });
  }

  /** Creates a placeholder for each file that the first pass has stored in the same version that `begin` listed. Skips small volumes. */
  async createPlaceholders(
    repository: Repository,
    firstPass: string,
    scope: AbortSignal,
  ): Promise<void> {
    const { count, bytes, fileBytes } = await totalsOf(this.#file('first'));
    if (bytes + count * entryBytes <= wholeBytesMax) return;
    // Entries other than regular files count twice, because they take space both in the stage's tar archive and in the tree.
    if (!(await hasScratchSpace(this.#dir, count * entryBytes + 2 * (bytes - fileBytes), count)))
      throw new Error('its disk has no room for a list of the files');
    await repository.listFiles(
      firstPass,
      (stored) =>
        writeRecords(this.#file('sides'), bothSides(entriesIn(this.#file('first')), stored)),
      scope,
    );
    await this.#run(scripts.sortSidesScript, scope);
    await writeRecords(this.#file('known'), storedVersions(recordsIn(this.#file('sides'))));
    await this.#run(scripts.wantKnownScript, scope);
    await writeRecords(this.#file('plan'), this.#plan('placeholders', scope));
    await this.#run(scripts.placeholdScript, scope, { copies: true });
  }

  /** Copies what has changed while the volume's users run. That leaves less for the freeze. */
  async rehearse(scope: AbortSignal): Promise<void> {
    const since = await this.#settle(scope);
    await this.list(scope, since);
    await this.copy(scope, since);
  }

  /**
   * Lists the volume, and resolves with whether it has changed since `begin`.
   * @param since the time from `#settle` while the containers run. Without it, nothing writes to the volume, so no error is tolerated.
   */
  async list(scope: AbortSignal, since = ''): Promise<boolean> {
    return (await this.#run(scripts.compareScript, scope, { argument: since })) !== '';
  }

  /** Copies the files of the last listing that have neither a placeholder nor an up-to-date copy. `since` is as in `list`. */
  async copy(scope: AbortSignal, since = ''): Promise<void> {
    const { count, bytes, largestFile } = await totalsOf(this.#file('wanted'));
    const fits = (size: number): Promise<boolean> =>
      hasScratchSpace(this.#dir, size + count * entryBytes, count);
    const hasSpace =
      (await fits(bytes)) || ((await this.#hasReflinks(largestFile, scope)) && (await fits(0)));
    if (!hasSpace)
      throw new Error(`its disk has no room for ${Math.ceil(bytes / 1e6)} MB of changed files`);
    await writeRecords(this.#file('plan'), this.#plan('copies', scope));
    const options = { argument: since, copies: !this.#needsSysAdmin, isAdmin: this.#needsSysAdmin };
    // The script prints the bit mask of the capabilities that the sandbox has granted to it.
    this.#needsSysAdmin =
      (Number(await this.#run(scripts.copyScript, scope, options)) & sysAdminBit) !== 0;
  }

  /** Begins the tree of the last listing with its directories and placeholders. Resolves with the number of placeholders. */
  async beginTree(scope: AbortSignal): Promise<number> {
    await this.#run(scripts.layOutScript, scope);
    return this.#moveIntoTree('placeholders', scope);
  }

  /** Adds the copies and all non-regular files to the tree. Rejects unless it then matches the listing. Resolves with the copy count. */
  async completeTree(scope: AbortSignal): Promise<number> {
    const count = await this.#moveIntoTree('copies', scope);
    // Symbolic links are extracted last, because `#moveIntoTree` runs outside the sandbox, where it could follow them.
    await this.#run(scripts.extractScript, scope, { isAdmin: this.#needsSysAdmin });
    const path = (await this.#run(scripts.differenceScript, scope)).replace('\0', '');
    if (path !== '') throw new Error(`the local copy of ${path} differs from the original`);
    return count;
  }

  /**
   * Flushes the volume, and resolves with a time shortly before the flush, in seconds. If a file has not changed since that time, any
   * further write to the file is certain to change its version.
   */
  async #settle(scope: AbortSignal): Promise<string> {
    const since = (Date.now() - 1_000) / 1_000;
    // A write through mmap updates the file's times only if the page was clean, and the flush makes all pages clean.
    await flushDisk(this.#volume, scope);
    return `${since}`;
  }

  /** Assigns each wanted file a path in the directory `store`, and yields the records of the plan. Also creates the sparse placeholders. */
  async *#plan(store: Store, scope: AbortSignal): AsyncGenerator<string> {
    let count = 0;
    for await (const { version, size, path } of entriesIn(this.#file('wanted'))) {
      scope.throwIfAborted();
      const index = count++ % scripts.batch.size;
      if (index === 0) await mkdir(this.#file(`${store}/${++this.#batches}`), { recursive: true });
      const file = `${store}/${this.#batches}/${scripts.batch.firstDescriptor + index}`;
      if (store === 'placeholders') await createSparse(this.#file(file), size);
      yield [version, file, path].join('\t');
    }
  }

  /** Hard-links the placeholders or the copies into the tree, and removes their former directory. Resolves with the number of links. */
  async #moveIntoTree(store: Store, scope: AbortSignal): Promise<number> {
    const tree = Buffer.from(`${this.tree}/`);
    let count = 0;
    for await (const { detail, path } of entriesIn(this.#file(`${store}.links`))) {
      scope.throwIfAborted();
      await link(this.#file(detail), Buffer.concat([tree, Buffer.from(path, 'latin1')]));
      count += 1;
    }
    // restic stores each file's number of hard links, so the extra links outside the tree must go.
    await removeTree(this.#file(store));
    return count;
  }

  #hasReflinks(sample: Entry | undefined, scope: AbortSignal): Promise<boolean> {
    return this.#run(scripts.reflinkScript, scope, { argument: decoded(sample?.path ?? '') }).then(
      () => true,
      () => false,
    );
  }

  /**
   * Runs a stage script in a sandbox, and resolves with its output. `argument` becomes `$2`. `isAdmin` grants `sys_admin`, whereas `copies`
   * grants it only if a search finds protected extended attributes in the volume.
   */
  #run(
    script: string,
    scope: AbortSignal,
    { argument = '', copies = false, isAdmin = false } = {},
  ): Promise<string> {
    return outputOf(['bash', '--norc', '-c', script, 'stage', this.#dir, argument], {
      name: 'the local copy',
      cwd: this.#volume,
      scope,
      sandbox: {
        capabilities: restoringFiles(isAdmin),
        copiesAttributes: copies,
        root: { volume: 'ro', paths: [['rw', this.#dir]] },
      },
    });
  }

  #file(name: string): string {
    return join(this.#dir, name);
  }
}

async function createSparse(path: string, size: number): Promise<void> {
  await using file = await open(path, 'wx', 0o600);
  await file.truncate(size);
}
