import { link, mkdir, open } from 'node:fs/promises';
import { join } from 'node:path';
import { decoded, entriesIn, type Entry, recordsIn, totalsOf, writeRecords } from './listing.ts';
import { flushDisk, outputOf } from './programs.ts';
import type { Repository } from './restic.ts';
import { restoringFiles } from './sandbox.ts';
import { hasScratchSpace, removeTree } from './scratch.ts';
import * as scripts from './stage-scripts.ts';
import { bothSides, storedVersions } from './stored-versions.ts';

/** A volume up to this size is copied whole, which is faster than the further runs of restic that placeholders need. */
const wholeBytesMax = 8e6;
/** What an entry takes in the lists and directories of the stage. */
const entryBytes = 1_024;
/** The bit of `CAP_SYS_ADMIN`. */
const sysAdminBit = 1 << 21;

type Store = 'placeholders' | 'copies';

/**
 * A local stand-in for a volume, which restic reads after the volume's containers have been unpaused (docs/internals/recovery.md).
 *
 * A backup begins with a first pass: a restic snapshot taken while the containers run. A file that has not changed since then gets a
 * placeholder, a sparse file with the same size and attributes, which restic does not read again. Every other file is copied.
 * The directory `tree` is built from both only once, from the listing that was made during the pause.
 * `stage-scripts.ts` describes the lists, such as `first`, `known` and `wanted`.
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

  /** Makes placeholders for the files that the first pass has as `begin` listed them. */
  async createPlaceholders(
    repository: Repository,
    firstPass: string,
    scope: AbortSignal,
  ): Promise<void> {
    const { count, bytes, fileBytes } = await totalsOf(this.#file('first'));
    if (bytes + count * entryBytes <= wholeBytesMax) return;
    // directories take their space both in the archive and in the tree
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
   * @param since absent if nothing writes to the volume. Every error counts then
   */
  async list(scope: AbortSignal, since = ''): Promise<boolean> {
    return (await this.#run(scripts.compareScript, scope, { argument: since })) !== '';
  }

  /** Copies what the stage lacks of the last listing. */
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

  /** Adds all else, and rejects unless the tree then matches the listing. Resolves with the number of copies. */
  async completeTree(scope: AbortSignal): Promise<number> {
    const count = await this.#moveIntoTree('copies', scope);
    // symbolic links come last, because the step before runs outside the sandbox
    await this.#run(scripts.extractScript, scope, { isAdmin: this.#needsSysAdmin });
    const path = (await this.#run(scripts.differenceScript, scope)).replace('\0', '');
    if (path !== '') throw new Error(`the local copy of ${path} differs from the original`);
    return count;
  }

  /** Flushes the volume and resolves with a time. Any further write to a file that has not changed since then will change its version. */
  async #settle(scope: AbortSignal): Promise<string> {
    const since = (Date.now() - 1_000) / 1_000;
    // only the first write to a clean page of a mapped file changes the file's times
    await flushDisk(this.#volume, scope);
    return `${since}`;
  }

  /** Gives each wanted file a place in the store, and yields the records of the plan. */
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
