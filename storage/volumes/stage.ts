import { createWriteStream } from 'node:fs';
import { copyFile, link, mkdir, open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { entriesIn, type Entry, totalsOf } from './listing.ts';
import { flushDisk, outputOf } from './programs.ts';
import { restoringFiles } from './sandbox.ts';
import { hasScratchRoom } from './scratch.ts';
import {
  attributesScript,
  compareScript,
  copyScript,
  differenceScript,
  reflinkScript,
} from './stage-scripts.ts';

/** A smaller volume is copied whole, which is faster than the further passes of restic that placeholders need. */
const wholeBytesMax = 8e6;

/**
 * A local stand-in for a volume, which restic reads after the volume's users have resumed (docs/internals/recovery.md). It has copies
 * of the files that have changed. The others are placeholders: sparse files with the right size and attributes.
 */
export class Stage {
  readonly tree: string;
  readonly #volume: string;
  readonly #dir: string;

  constructor(volume: string, dir: string) {
    this.#volume = volume;
    this.#dir = dir;
    this.tree = join(dir, 'tree');
  }

  /** Lists the volume before restic reads it for the first time. */
  async begin(scope: AbortSignal): Promise<void> {
    await mkdir(this.tree, { recursive: true });
    await writeFile(this.#file('known'), '');
    await this.#compare(scope, false);
    await copyFile(this.#file('now'), this.#file('first'));
  }

  /** Makes placeholders for the files that have not changed since `begin`. Resolves with whether it has tried to. */
  async placehold(scope: AbortSignal): Promise<boolean> {
    const { count, bytes } = await totalsOf(this.#file('first'));
    if (bytes <= wholeBytesMax) return false;
    if (!(await hasScratchRoom(this.#dir, count * 1_024, count)))
      throw new Error('its disk has no room for a list of the files');
    await pipeline(this.#placeholders(scope), createWriteStream(this.#file('known'), 'latin1'));
    await this.#run(attributesScript, scope, { tolerated: 1, copies: true });
    await this.#compare(scope, false);
    await this.#run('cd "$1" && LC_ALL=C comm -z -12 known now >kept && mv kept known', scope);
    return true;
  }

  /**
   * Brings the copy up to date.
   * @param isStill nothing writes to the volume, so every error counts
   */
  async update(scope: AbortSignal, isStill: boolean): Promise<void> {
    await this.#compare(scope, isStill);
    const { count, bytes, largest } = await totalsOf(this.#file('new'));
    const fits = (size: number): Promise<boolean> => hasScratchRoom(this.#dir, size, count);
    if (!(await fits(bytes)) && !((await this.#hasReflinks(largest, scope)) && (await fits(0))))
      throw new Error(`its disk has no room for ${Math.ceil(bytes / 1e6)} MB of changed files`);
    if (count > 0) await this.#run(copyScript, scope, { tolerated: isStill ? 0 : 1, copies: true });
    await copyFile(this.#file('now'), this.#file('known'));
  }

  /** Rejects unless the copy has exactly the files of the last update. Resolves with whether the volume has changed since `begin`. */
  async check(scope: AbortSignal): Promise<boolean> {
    const path = (await this.#run(differenceScript, scope)).replace('\0', '');
    if (path !== '') throw new Error(`the local copy of ${path} differs from the original`);
    const compared = 'cd "$1" && LC_ALL=C comm -z -3 first now | head -c 1';
    return (await this.#run(compared, scope)) !== '';
  }

  async #compare(scope: AbortSignal, isStill: boolean): Promise<void> {
    const hotSince = (Date.now() - 1_000) / 1_000;
    // only the first write to a clean page of a mapped file changes the file's times
    if (!isStill) await flushDisk(this.#volume, scope);
    // files may vanish while their users run
    await this.#run(compareScript, scope, { argument: `${hotSince}`, tolerated: isStill ? 0 : 1 });
  }

  /** Creates them, and yields their records. */
  async *#placeholders(scope: AbortSignal): AsyncGenerator<Buffer> {
    const firstNames = new Map<string, Buffer>();
    const tree = Buffer.from(`${this.tree}/`);
    for await (const entry of entriesIn(this.#file('first'))) {
      const { record, isDirectory, isSettledFile, size, sharedInode = '' } = entry;
      if (!isDirectory && !isSettledFile) continue;
      scope.throwIfAborted();
      const path = Buffer.concat([tree, Buffer.from(entry.path, 'latin1')]);
      const other = firstNames.get(sharedInode);
      if (isDirectory) await mkdir(path, { recursive: true });
      else if (other) await link(other, path);
      else {
        await createSparse(path, size);
        if (sharedInode) firstNames.set(sharedInode, path);
      }
      yield Buffer.from(`${record}\0`, 'latin1');
    }
  }

  #hasReflinks(sample: Entry | undefined, scope: AbortSignal): Promise<boolean> {
    const argument = Buffer.from(sample?.path ?? '', 'latin1').toString();
    return this.#run(reflinkScript, scope, { argument }).then(
      () => true,
      () => false,
    );
  }

  #run(
    script: string,
    scope: AbortSignal,
    { argument = '', tolerated = 0, copies = false } = {},
  ): Promise<string> {
    return outputOf(['sh', '-c', script, 'stage', this.#dir, argument], {
      name: 'the local copy',
      cwd: this.#volume,
      scope,
      tolerated,
      sandbox: {
        capabilities: restoringFiles(false),
        copiesAttributes: copies,
        root: { volume: 'ro', paths: [['rw', this.#dir]] },
      },
    });
  }

  #file(name: 'first' | 'known' | 'now' | 'new'): string {
    return join(this.#dir, name);
  }
}

async function createSparse(path: Buffer, size: number): Promise<void> {
  const file = await open(path, 'wx', 0o600);
  try {
    await file.truncate(size);
  } finally {
    await file.close();
  }
}
