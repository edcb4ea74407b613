import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorText } from '../../domain/errors.ts';
import { snapshotTags } from '../../domain/backups/snapshots.ts';
import { singleFile } from '../../engine/directories.ts';
import { isEmptyDir } from '../../engine/volume-notes.ts';
import { ownerOf } from './layout.ts';
import { flushDisk, outputOf } from './programs.ts';
import { placeholder, type Repository, type Saved } from './restic.ts';
import { restoringFiles, touchingVolume } from './sandbox.ts';
import { removeTree } from './scratch.ts';
import { Stage } from './stage.ts';

/** How a backup gets a volume's files as of one moment. */
export interface Capture {
  /** Does all that is possible while the volume's users run. */
  prepare(scope: AbortSignal): Promise<void>;
  /** Takes what has changed since. Unless the users are frozen or stopped, it is a rehearsal, which leaves less for the next call. */
  take(scope: AbortSignal, isStill: boolean): Promise<void>;
  /** Stores what was taken last. */
  finish(scope: AbortSignal): Promise<Captured>;
}

export interface Captured {
  readonly id: string;
  readonly tags: readonly string[];
  readonly warning?: string | undefined;
}

export interface CaptureSource {
  readonly repository: Repository;
  readonly dir: string;
  readonly tags: readonly string[];
  /** The snapshot whose unchanged files need not be read. */
  readonly parent: string | undefined;
  /** Absent if the disk has no room. */
  readonly scratch: string | undefined;
}

/** How long restic may make no progress while the volume's users run, and while they are frozen or stopped, ms. */
const stallMs = { running: 600_000, stopped: 60_000 } as const;

/** restic refuses to store nothing. */
async function saveTree(
  { repository, tags }: CaptureSource,
  dir: string,
  options: { readonly parent?: string | undefined; readonly stallMs: number },
  scope: AbortSignal,
): Promise<Captured> {
  const isEmpty = await isEmptyDir(dir);
  const id = await repository.save(
    { ...options, tags, source: isEmpty ? placeholder : dir },
    scope,
  );
  return { id, tags: isEmpty ? [snapshotTags.empty] : [] };
}

/** Uploads the files while their users run. Undefined if there are none. */
async function firstPass(source: CaptureSource, scope: AbortSignal): Promise<Saved | undefined> {
  const { repository, dir, parent } = source;
  if (await isEmptyDir(dir)) return undefined;
  const since = `@${Math.floor(Date.now() / 1_000) - 1}`;
  // only the first write to a clean page of a mapped file changes the file's times
  await flushDisk(dir, scope);
  const tags = [...source.tags, snapshotTags.firstPass, `root=${await ownerOf(dir)}`];
  const saved = await repository.saveLive(
    { tags, source: dir, parent, stallMs: stallMs.running },
    scope,
  );
  // further writes to these need not show, so no later pass may take them for unchanged
  const find = `find . -type f -newerct ${since} -exec touch -ac {} +`.split(' ');
  await outputOf(find, { cwd: dir, scope, sandbox: touchingVolume, tolerated: 1 });
  return saved;
}

/** The method `live`: each file as restic finds it. */
export function liveCapture(source: CaptureSource): Capture {
  let first: Saved | undefined;
  return {
    async prepare(scope) {
      first = await firstPass(source, scope);
    },
    take: async () => undefined,
    async finish(scope) {
      if (first !== undefined && first.error === undefined) return { id: first.id, tags: [] };
      // a file that was deleted during the first pass is gone now. One that cannot be read fails the backup
      return saveTree(source, source.dir, { parent: first?.id, stallMs: stallMs.running }, scope);
    },
  };
}

/** The methods `pause` and `stop`. Without a stage, restic reads the volume itself, and its users wait for the repository. */
export class DirectoryCapture implements Capture {
  readonly #of: CaptureSource;
  #stage: Stage | undefined;
  #first: Saved | undefined;
  /** The snapshot that has the placeholders with their real contents. */
  #base: string | undefined;
  #direct: Captured | undefined;
  #whyDirect = 'its disk is nearly full';

  constructor(source: CaptureSource) {
    this.#of = source;
    if (source.scratch) this.#stage = new Stage(source.dir, join(source.scratch, 'stage'));
  }

  async prepare(scope: AbortSignal): Promise<void> {
    await this.#staging(scope, (stage) => stage.begin(scope));
    const first = (this.#first = await firstPass(this.#of, scope));
    await this.#staging(scope, async (stage) => {
      if (first === undefined || !(await stage.placehold(scope))) return;
      if (await isEmptyDir(stage.tree)) return;
      const { repository, tags } = this.#of;
      const options = { tags, source: stage.tree, parent: first.id, stallMs: stallMs.running };
      const base = await repository.save({ ...options, trustsTimes: true }, scope);
      // restic reads a file that its parent lacks, and would store a placeholder's zeros
      const read = await repository.addedBetween(first.id, base, scope);
      if (read !== undefined) throw new Error(`the first pass lacks ${read}`);
      this.#base = base;
    });
  }

  async take(scope: AbortSignal, isStill: boolean): Promise<void> {
    if (isStill) await this.#stage?.update(scope, true);
    else await this.#staging(scope, (stage) => stage.update(scope, false));
    if (this.#stage !== undefined) return;
    const { repository, dir, tags } = this.#of;
    const options = { parent: this.#first?.id, stallMs: stallMs[isStill ? 'stopped' : 'running'] };
    if (isStill) this.#direct = await saveTree(this.#of, dir, options, scope);
    else if (!(await isEmptyDir(dir)))
      await repository.saveLive({ ...options, tags, source: dir }, scope);
  }

  async finish(scope: AbortSignal): Promise<Captured> {
    const [stage, first] = [this.#stage, this.#first];
    if (stage === undefined) {
      const warning = `its services had to wait for the repository, because the node could not copy the changes locally: ${this.#whyDirect}`;
      return { ...(this.#direct as Captured), warning };
    }
    const isChanged = await stage.check(scope);
    if (!isChanged && first !== undefined && first.error === undefined)
      return { id: first.id, tags: [] };
    return saveTree(this.#of, stage.tree, { parent: this.#base, stallMs: stallMs.running }, scope);
  }

  /** A node without room for a stage has made backups before there were stages, so a failure only gives the stage up. */
  async #staging(scope: AbortSignal, work: (stage: Stage) => Promise<void>): Promise<void> {
    const stage = this.#stage;
    if (stage === undefined) return;
    await work(stage).catch(async (error: unknown) => {
      scope.throwIfAborted();
      [this.#stage, this.#whyDirect] = [undefined, errorText(error)];
      await removeTree(dirname(stage.tree));
    });
  }
}

/** A bind-mounted file is stored as the only file of a directory. */
export function fileCapture(source: CaptureSource): Capture {
  const { dir: file, scratch } = source;
  const tree = join(scratch ?? '', 'tree');
  return {
    async prepare() {
      if (scratch === undefined)
        throw new Error(`the node’s disk has no room for a copy of ${file}`);
      await mkdir(tree);
    },
    async take(scope) {
      const copy = [
        'cp',
        '-aT',
        '--reflink=auto',
        '--remove-destination',
        file,
        join(tree, singleFile),
      ];
      const paths = [
        ['ro', file],
        ['rw', tree],
      ] as const;
      await outputOf(copy, {
        scope,
        sandbox: { capabilities: restoringFiles(false), root: { paths } },
      });
    },
    async finish(scope) {
      const { id } = await saveTree(source, tree, { stallMs: stallMs.running }, scope);
      return { id, tags: [snapshotTags.singleFile] };
    },
  };
}
