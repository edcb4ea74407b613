import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { assert } from '../../domain/common/assert.ts';
import { errorText } from '../../domain/common/errors.ts';
import { snapshotTags } from '../../domain/volumes/backups/snapshots.ts';
import { sameData } from '../../domain/common/same-data.ts';
import { singleFile } from '../../engine/directories.ts';
import { isEmptyDir } from '../../engine/volume-notes.ts';
import { ownerOf } from './layout.ts';
import { flushDisk, outputOf } from './programs.ts';
import { placeholder, type Repository, type Saved } from './restic.ts';
import type { FileCounts } from './restic-output.ts';
import { restoringFiles, touchingVolume } from './sandbox.ts';
import { removeTree } from './scratch.ts';
import { Stage } from './stage.ts';

/*
 * A backup should show a volume's files as of one moment, with as little downtime as possible for its *users*, the containers that mount
 * it. A *capture* is a strategy for that. There are three:
 * - `liveCapture` reads the files while the users run. It needs no downtime, but the files may be inconsistent with each other.
 * - `DirectoryCapture` uploads most files in advance, and takes only the last changes while the users are frozen or stopped.
 * - `fileCapture` copies a single bind-mounted file.
 */

/** The steps of a capture, in the order of their calls. `take` may be called several times. */
export interface Capture {
  /** Does the work that needs no downtime, such as the first pass: an upload of all files while the volume's users run. */
  prepare(scope: AbortSignal): Promise<void>;
  /**
   * Copies what has changed since the previous step. `isQuiesced` means that the users are frozen or stopped. Otherwise the call is a
   * rehearsal, which leaves less to copy for the next call.
   */
  take(scope: AbortSignal, isQuiesced: boolean): Promise<void>;
  /** Stores the result of the last `take` as a snapshot, if that is still necessary, and returns the snapshot. */
  finish(scope: AbortSignal): Promise<Captured>;
}

/** The snapshot that holds the backup, with the tags to add when it is committed. */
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
  /** A directory for temporary files. It is absent if the disk is nearly full. */
  readonly scratch: string | undefined;
  /** Why the last attempt's stage (its local copy; see `stage.ts`) failed. This attempt then runs without one. */
  readonly stageFailure?: string | undefined;
}

/** How long restic may make no progress while the volume's users run, and while they are frozen or stopped, ms. */
const stallMs = { running: 600_000, stopped: 60_000 } as const;

/** Saves a directory as a snapshot. An empty one is saved as a placeholder, because restic refuses to store nothing. */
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

/** Uploads the files while their users run, and touches the files that changed meanwhile. Resolves with undefined for an empty volume. */
async function firstPass(source: CaptureSource, scope: AbortSignal): Promise<Saved | undefined> {
  const { repository, dir, parent } = source;
  if (await isEmptyDir(dir)) return undefined;
  const since = `@${Math.floor(Date.now() / 1_000) - 1}`;
  // Later passes find changes by file times. A write through mmap updates the times only if the page was clean, so all pages are flushed.
  await flushDisk(dir, scope);
  const tags = [...source.tags, snapshotTags.firstPass, `root=${await ownerOf(dir)}`];
  const saved = await repository.saveLive(
    { tags, source: dir, parent, stallMs: stallMs.running },
    scope,
  );
  // Files that changed during this pass may have dirty pages again, so further writes need not update their times. Touching them gives
  // them a new ctime, so that no later pass takes them for unchanged.
  const find = `find . -type f -newerct ${since} -exec touch -ac {} +`.split(' ');
  await outputOf(find, { cwd: dir, scope, sandbox: touchingVolume, tolerated: 1 });
  return saved;
}

/** Returns the capture for the method `live`, which stores each file as restic finds it. */
export function liveCapture(source: CaptureSource): Capture {
  let first: Saved | undefined;
  return {
    async prepare(scope) {
      first = await firstPass(source, scope);
    },
    take: async () => undefined,
    async finish(scope) {
      if (first !== undefined && first.error === undefined) return { id: first.id, tags: [] };
      // The first pass found no files or had an error, so a second pass runs. A file that was deleted during the first pass causes no
      // error in the second pass, whereas an unreadable file fails the backup.
      return saveTree(source, source.dir, { parent: first?.id, stallMs: stallMs.running }, scope);
    },
  };
}

/** The stage (the local copy of the changes) has failed too late to fall back to reading the volume, so the backup must be repeated. */
export class StageError extends Error {
  readonly reason: string;

  constructor(reason: string) {
    super(
      `${reason}. The snapshot was discarded. The next attempt will read the volume directly, so its services will wait longer. If a program outside the containers writes to these files, use the method live (--live, or PATH=live in the label natswarm.directories)`,
    );
    this.reason = reason;
  }
}

const orStageError = <T>(work: Promise<T>, scope: AbortSignal): Promise<T> =>
  work.catch((error: unknown) => {
    scope.throwIfAborted();
    throw new StageError(errorText(error));
  });

/**
 * The capture for the methods `pause` and `stop`. It copies the last changes to a local stage, and uploads them after the users have
 * resumed. Without a stage, restic reads the volume itself, and its users wait for the repository.
 *
 * The stage is a directory tree that stands in for the volume. A file that the first pass has uploaded is only a placeholder there: a
 * sparse file with the same size and attributes, which restic takes for unchanged and does not read. All other files are real copies.
 */
export class DirectoryCapture implements Capture {
  readonly #source: CaptureSource;
  /** Undefined if the stage could not be created, or was given up after a failure. */
  #stage: Stage | undefined;
  /** The snapshot that `prepare` has stored. It is undefined for an empty volume. */
  #firstPass: Saved | undefined;
  /** The backup, if it is complete before the users resume. */
  #finishedBackup: Captured | undefined;
  /** Why there is no stage, for the backup's warning. */
  #whyDirect: string;

  constructor(source: CaptureSource) {
    const { dir, scratch, stageFailure } = source;
    this.#source = source;
    this.#whyDirect = stageFailure ?? 'its disk is nearly full';
    if (scratch && stageFailure === undefined) this.#stage = new Stage(dir, join(scratch, 'stage'));
  }

  async prepare(scope: AbortSignal): Promise<void> {
    await this.#tryOnStage(scope, (stage) => stage.begin(scope));
    const first = await firstPass(this.#source, scope);
    this.#firstPass = first;
    if (first !== undefined)
      await this.#tryOnStage(scope, (stage) =>
        stage.createPlaceholders(this.#source.repository, first.id, scope),
      );
  }

  /**
   * - A rehearsal copies the changes to the stage. If that fails, the stage is given up.
   * - Without a stage, restic reads the volume directly.
   * - With a stage and quiesced users, the last changes are copied to the stage. A failure is then a `StageError`.
   */
  async take(scope: AbortSignal, isQuiesced: boolean): Promise<void> {
    if (!isQuiesced) await this.#tryOnStage(scope, (stage) => stage.rehearse(scope));
    if (this.#stage === undefined) await this.#takeDirectly(scope, isQuiesced);
    else if (isQuiesced) await orStageError(this.#takeChanges(this.#stage, scope), scope);
  }

  /**
   * Uploads the stage in two passes, so that restic's file counts prove that it never read an empty placeholder or skipped a copy.
   * - The first snapshot (`base`) has only the placeholders. restic must count them all as unmodified since the first pass.
   * - The copies are then added to the tree. restic must count them all as added, because `base` has nothing at their paths.
   *
   * Without placeholders there is nothing to prove, and the tree is saved in one pass.
   */
  async finish(scope: AbortSignal): Promise<Captured> {
    if (this.#finishedBackup !== undefined) return this.#finishedBackup;
    const stage = this.#stage;
    assert(stage !== undefined, 'nothing was taken');
    const placeholders = await orStageError(stage.beginTree(scope), scope);
    const saveExpecting = (added: number, parent: string | undefined): Promise<string> =>
      this.#saveProven(stage.tree, parent, { added, changed: 0, unmodified: placeholders }, scope);
    const base = placeholders > 0 ? await saveExpecting(0, this.#firstPass?.id) : undefined;
    const copies = await orStageError(stage.completeTree(scope), scope);
    if (base !== undefined) return { id: await saveExpecting(copies, base), tags: [] };
    return saveTree(this.#source, stage.tree, { stallMs: stallMs.running }, scope);
  }

  /** Copies the changes to the stage. If nothing has changed and the first pass had no error, the first pass's snapshot is the backup. */
  async #takeChanges(stage: Stage, scope: AbortSignal): Promise<void> {
    const first = this.#firstPass;
    const isChanged = await stage.list(scope);
    const isFirstPassComplete = first !== undefined && first.error === undefined;
    if (isFirstPassComplete && !isChanged) this.#finishedBackup = { id: first.id, tags: [] };
    else await stage.copy(scope);
  }

  /** Lets restic read the volume itself. A rehearsal uploads the changes in advance, so that less is left for the downtime. */
  async #takeDirectly(scope: AbortSignal, isQuiesced: boolean): Promise<void> {
    const { repository, dir, tags } = this.#source;
    const parent = this.#firstPass?.id;
    if (!isQuiesced) {
      if (await isEmptyDir(dir)) return;
      await repository.saveLive({ parent, stallMs: stallMs.running, tags, source: dir }, scope);
      return;
    }
    const warning = `its services had to wait for the repository, because the node could not copy the changes locally: ${this.#whyDirect}`;
    const saved = await saveTree(this.#source, dir, { parent, stallMs: stallMs.stopped }, scope);
    this.#finishedBackup = { ...saved, warning };
  }

  /** Saves the stage's tree, and throws a `StageError` unless restic counts the expected added, changed and unmodified files. */
  async #saveProven(
    source: string,
    parent: string | undefined,
    expected: FileCounts,
    scope: AbortSignal,
  ): Promise<string> {
    const { repository, tags } = this.#source;
    const options = { tags, source, parent, stallMs: stallMs.running, trustsTimes: true };
    const { id, files, error } = await repository.saveLive(options, scope);
    if (error !== undefined) throw new StageError(error.message);
    if (!sameData(files, expected))
      throw new StageError('restic has read other files than those that were copied');
    return id;
  }

  /** Runs a step on the stage. A failure only gives the stage up, so that a node without enough free space can still make backups. */
  async #tryOnStage(scope: AbortSignal, work: (stage: Stage) => Promise<void>): Promise<void> {
    const stage = this.#stage;
    if (stage === undefined) return;
    await work(stage).catch(async (error: unknown) => {
      scope.throwIfAborted();
      this.#stage = undefined;
      this.#whyDirect = errorText(error);
      await removeTree(dirname(stage.tree));
    });
  }
}

/** Returns the capture for a bind-mounted file, which is stored as the only file of a directory. */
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
