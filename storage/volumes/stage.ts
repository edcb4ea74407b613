import { link, mkdir, open } from 'node:fs/promises';
import { join } from 'node:path';
import { decoded, entriesIn, type Entry, recordsIn, totalsOf, writeRecords } from './listing.ts';
import { flushDisk, outputOf } from './programs.ts';
import type { Repository } from './restic.ts';
import type { StoredFile } from './restic-output.ts';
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

/** The file names of the lists that this class shares with its scripts. */
const lists = {
  /** The volume's entries before the first pass. */
  beforeFirstPass: 'first',
  /** Those files together with the files of the first pass's snapshot. */
  comparison: 'sides',
  /** The files that the first pass has stored in the listed version. */
  uploaded: 'known',
  /** The files that get a placeholder or a copy next. */
  wanted: 'wanted',
  /** The wanted files, each with its destination in the stage. */
  plan: 'plan',
} as const;

/** The two directories in which files wait until the tree is built. */
type Pool = 'placeholders' | 'copies';

/**
 * Whether a script gets `CAP_SYS_ADMIN`, which it needs to copy protected extended attributes such as `trusted.*`. `if-needed` searches
 * the volume for such attributes first, which takes time.
 */
type SysAdmin = 'never' | 'if-needed' | 'always';

interface ScriptOptions {
  /** The script's `$2`. */
  readonly argument?: string;
  readonly sysAdmin?: SysAdmin;
}

/**
 * Builds a local replica of a volume for a backup. The volume's containers are then paused only while the last changes are copied, and
 * restic uploads the replica after they have resumed (docs/internals/recovery.md).
 *
 * Copying a whole volume would take too long. So the backup begins with a *first pass*, a restic snapshot taken while the containers run.
 * A file that has not changed since then needs only a *placeholder*: a sparse file with the same size and attributes, which restic takes
 * for unchanged and does not read. Every other file gets a real *copy*. A file has changed if it has another *version*, which consists
 * of its inode, size, times and other attributes.
 *
 * For example, a volume has 100 GB of old photos and a busy 50 MB database. The photos get placeholders, and only the database is copied.
 *
 * The caller runs these steps in order:
 * 1. While the containers run: `begin`, the first pass, `createPlaceholders` and `rehearse`.
 * 2. While they are paused or stopped: `list` and `copy`.
 * 3. After they have resumed: `beginTree` and `completeTree`, which arrange the placeholders and copies like the volume.
 *
 * The bash scripts of `stage-scripts.ts` do most of the work, and exchange lists of files on the disk.
 */
export class Stage {
  /** The finished replica, which restic reads. */
  readonly tree: string;
  readonly #volume: string;
  /** The working directory, which holds the lists, the pools and the tree. */
  readonly #dir: string;
  /** The number of batch directories created in both pools. The newest one is named after it. */
  #batchCount = 0;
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
    const cutoff = await this.#flushAndGetCutoff(scope);
    await this.#run(scripts.beginScript, scope, { argument: cutoff });
  }

  /** Creates a placeholder for each file that the first pass has stored in the same version that `begin` listed. Skips small volumes. */
  async createPlaceholders(
    repository: Repository,
    firstPassId: string,
    scope: AbortSignal,
  ): Promise<void> {
    const { count, bytes, fileBytes } = await totalsOf(this.#file(lists.beforeFirstPass));
    const overheadBytes = count * entryBytes;
    if (bytes + overheadBytes <= wholeBytesMax) return;

    // Entries other than regular files count twice, because they take space both in the stage's tar archive and in the tree.
    const neededBytes = overheadBytes + 2 * (bytes - fileBytes);
    if (!(await hasScratchSpace(this.#dir, neededBytes, count)))
      throw new Error('its disk has no room for a list of the files');

    // Compare the listing with the snapshot. Both go into one list, and sorting it puts the two records of each path side by side.
    const writeComparison = (storedFiles: AsyncIterable<StoredFile>): Promise<void> => {
      const listedFiles = entriesIn(this.#file(lists.beforeFirstPass));
      return writeRecords(this.#file(lists.comparison), bothSides(listedFiles, storedFiles));
    };
    await repository.listFiles(firstPassId, writeComparison, scope);
    await this.#run(scripts.sortSidesScript, scope);
    const uploaded = storedVersions(recordsIn(this.#file(lists.comparison)));
    await writeRecords(this.#file(lists.uploaded), uploaded);

    // Create a sparse file for each uploaded file, and give it the original's attributes.
    await this.#run(scripts.wantKnownScript, scope);
    await writeRecords(this.#file(lists.plan), this.#allocateFiles('placeholders', scope));
    await this.#run(scripts.placeholdScript, scope, { sysAdmin: 'if-needed' });
  }

  /** Copies the changes so far while the containers still run, which leaves less to copy during the pause. */
  async rehearse(scope: AbortSignal): Promise<void> {
    const cutoff = await this.#flushAndGetCutoff(scope);
    await this.list(scope, cutoff);
    await this.copy(scope, cutoff);
  }

  /**
   * Lists the volume and determines the files to copy. Resolves with whether the volume has changed since `begin`.
   * @param cutoff is passed only while the containers run, when files may vanish. Without it, any error fails the step.
   */
  async list(scope: AbortSignal, cutoff = ''): Promise<boolean> {
    const output = await this.#run(scripts.compareScript, scope, { argument: cutoff });
    return output !== '';
  }

  /**
   * Copies the files of the last listing that have neither a placeholder nor an up-to-date copy.
   * @param cutoff is passed only while the containers run. Copies of files that have changed after that time are discarded.
   */
  async copy(scope: AbortSignal, cutoff = ''): Promise<void> {
    const { count, bytes, largestFile } = await totalsOf(this.#file(lists.wanted));
    const fits = (dataBytes: number): Promise<boolean> =>
      hasScratchSpace(this.#dir, dataBytes + count * entryBytes, count);
    let hasSpace = await fits(bytes);
    // A reflink shares its blocks with the original, so the files' data then needs no space.
    if (!hasSpace && (await this.#supportsReflinks(largestFile, scope))) hasSpace = await fits(0);
    if (!hasSpace)
      throw new Error(`its disk has no room for ${Math.ceil(bytes / 1e6)} MB of changed files`);

    await writeRecords(this.#file(lists.plan), this.#allocateFiles('copies', scope));
    // The script prints the bit mask of the capabilities that the sandbox has granted to it.
    const grantedCapabilities = await this.#run(scripts.copyScript, scope, {
      argument: cutoff,
      sysAdmin: this.#needsSysAdmin ? 'always' : 'if-needed',
    });
    this.#needsSysAdmin = (Number(grantedCapabilities) & sysAdminBit) !== 0;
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
    await this.#run(scripts.extractScript, scope, {
      sysAdmin: this.#needsSysAdmin ? 'always' : 'never',
    });
    const difference = await this.#run(scripts.differenceScript, scope);
    const differingPath = difference.replace('\0', '');
    if (differingPath !== '')
      throw new Error(`the local copy of ${differingPath} differs from the original`);
    return count;
  }

  /**
   * Flushes the volume, and resolves with the *cutoff*: a time shortly before the flush, in seconds since the epoch. If a file last
   * changed before the cutoff, any further write is certain to change its version. A newer file's version cannot be trusted.
   */
  async #flushAndGetCutoff(scope: AbortSignal): Promise<string> {
    const cutoff = (Date.now() - 1_000) / 1_000;
    // A write through mmap updates the file's times only if the page was clean, and the flush makes all pages clean.
    await flushDisk(this.#volume, scope);
    return `${cutoff}`;
  }

  /**
   * Assigns each wanted file a destination in the pool, and yields the records of the plan. It also creates the destination's directory
   * and, for a placeholder, the sparse file.
   *
   * A destination is `POOL/BATCH/DESCRIPTOR`, such as `copies/2/300`. The script opens a batch of files on numbered file descriptors and
   * copies them with one `cp`, which names each copy after its descriptor.
   */
  async *#allocateFiles(pool: Pool, scope: AbortSignal): AsyncGenerator<string> {
    let count = 0;
    for await (const { version, size, path } of entriesIn(this.#file(lists.wanted))) {
      scope.throwIfAborted();
      const indexInBatch = count % scripts.batch.size;
      count += 1;
      if (indexInBatch === 0) {
        this.#batchCount += 1;
        await mkdir(this.#file(`${pool}/${this.#batchCount}`), { recursive: true });
      }
      const descriptor = scripts.batch.firstDescriptor + indexInBatch;
      const destination = `${pool}/${this.#batchCount}/${descriptor}`;
      if (pool === 'placeholders') await createSparse(this.#file(destination), size);
      yield [version, destination, path].join('\t');
    }
  }

  /** Hard-links the placeholders or the copies into the tree, and removes their former directory. Resolves with the number of links. */
  async #moveIntoTree(pool: Pool, scope: AbortSignal): Promise<number> {
    const tree = Buffer.from(`${this.tree}/`);
    let count = 0;
    for await (const { detail: pooledFile, path } of entriesIn(this.#file(`${pool}.links`))) {
      scope.throwIfAborted();
      // The path is passed as bytes, because a file name need not be valid UTF-8.
      const pathInTree = Buffer.concat([tree, Buffer.from(path, 'latin1')]);
      await link(this.#file(pooledFile), pathInTree);
      count += 1;
    }
    // restic stores each file's number of hard links, so the extra links outside the tree must go.
    await removeTree(this.#file(pool));
    return count;
  }

  /** Tests whether a file of the volume can be cloned into the stage without copying its data. */
  #supportsReflinks(sample: Entry | undefined, scope: AbortSignal): Promise<boolean> {
    return this.#run(scripts.reflinkScript, scope, { argument: decoded(sample?.path ?? '') }).then(
      () => true,
      () => false,
    );
  }

  /** Runs a script in a sandbox that can only read the volume and write to the stage. Resolves with the script's output. */
  #run(
    script: string,
    scope: AbortSignal,
    { argument = '', sysAdmin = 'never' }: ScriptOptions = {},
  ): Promise<string> {
    return outputOf(['bash', '--norc', '-c', script, 'stage', this.#dir, argument], {
      name: 'the local copy',
      cwd: this.#volume,
      scope,
      sandbox: {
        capabilities: restoringFiles(sysAdmin === 'always'),
        copiesAttributes: sysAdmin === 'if-needed',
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
