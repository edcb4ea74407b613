import { errorText } from '../../domain/errors.ts';
import type { BackupTerms } from '../../domain/model/backup-terms.ts';
import { type BackupPlan, copiesFiles } from '../../domain/spec/backup-labels.ts';
import {
  completeSnapshots,
  expiredSnapshots,
  hasTag,
  initialHistory,
  nextHistory,
  type Snapshot,
  snapshotTags,
  tagOf,
} from '../../domain/volumes/snapshots.ts';
import { findVolume } from '../../engine/docker-volumes.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { dataIdOf, isEmptyDir } from '../../engine/volume-notes.ts';
import { copyDump, copyTarDump, type Dump } from './dump.ts';
import { directoryOf } from './engine-volumes.ts';
import { layoutOf, layoutTag, ownerOf } from './layout.ts';
import { diskUsage, flushDisk, type Launched, outputOf } from './programs.ts';
import { isAbsentRepository, placeholder, Repository } from './restic.ts';
import { touchingVolume } from './sandbox.ts';

/** How long restic may make no progress while the volume's users run, and while they are frozen or stopped, ms. */
const stallMs = { running: 600_000, stopped: 60_000 } as const;

export interface BackupRequest {
  readonly name: string;
  readonly method: BackupPlan['method'];
  readonly keep: readonly string[];
  readonly terms: BackupTerms | undefined;
  /** The text of the secret. */
  readonly settings: string;
  /** The same for all volumes of a task. */
  readonly run: string;
}

interface Opened extends BackupRequest {
  readonly repository: Repository;
  readonly dir: string;
  /** They name the run and its history. */
  readonly tags: readonly string[];
  /** The newest backup of the same history. */
  readonly previous: Snapshot | undefined;
}

/** One run's backup of one volume. Its snapshot counts only after `commit`. */
export class VolumeBackup {
  readonly #of: Opened;
  #firstPass: string | undefined;
  /** Files that have changed since then are read again. */
  #since = Date.now();
  #saved = { id: '', tags: [] as readonly string[], warning: undefined as string | undefined };

  private constructor(opened: Opened) {
    this.#of = opened;
  }

  static async open(
    engine: EngineClient,
    request: BackupRequest,
    scope: AbortSignal,
  ): Promise<VolumeBackup> {
    const { name, terms, settings, run } = request;
    const volume = await findVolume(engine, name);
    const dir = directoryOf(name, volume);
    const dataId = (volume && (await dataIdOf(volume))) ?? initialHistory;
    const repository = new Repository(settings, name);
    const isUsed = terms?.isRepositoryUsed ?? false;
    const stored = await repository.open(scope, !isUsed).catch((error: unknown) => {
      if (!isUsed) throw error;
      const text = errorText(error);
      const advice = isAbsentRepository(error)
        ? `. If it is gone for good, create it again with "natswarm volume backup ${name} --new-history"`
        : '';
      throw new Error(`cannot open the repository with the earlier backups: ${text}${advice}`);
    });
    const { tags, previous } = nextHistory(completeSnapshots(stored), name, dataId, terms);
    await repository.unlock(scope);
    return new VolumeBackup({
      ...request,
      repository,
      dir,
      tags: [`run=${run}`, ...tags],
      previous,
    });
  }

  unlock(scope: AbortSignal): Promise<void> {
    return this.#of.repository.unlock(scope);
  }

  /** Uploads the files while their users run, so that little is left to do afterwards. */
  async saveLive(scope: AbortSignal): Promise<void> {
    const { repository, dir, tags, previous } = this.#of;
    this.#since = Date.now();
    // only the first write to a clean page of a mapped file changes the file's times
    await flushDisk(dir, scope);
    if (await isEmptyDir(dir)) return;
    // restic's own choice could be the first pass of a failed run
    const parent = previous && copiesFiles(tagOf(previous, 'method')) ? previous.id : undefined;
    const options = { tags, source: dir, parent, stallMs: stallMs.running, mayBeIncomplete: true };
    this.#firstPass = await repository.save(options, scope);
  }

  /** Nothing may write to the volume meanwhile. */
  async saveFiles(scope: AbortSignal): Promise<void> {
    const { repository, dir, tags } = this.#of;
    const isEmpty = await isEmptyDir(dir);
    if (this.#firstPass) await this.markChanged(scope);
    const source = isEmpty ? placeholder : dir;
    const options = { tags, source, parent: this.#firstPass, stallMs: stallMs.stopped };
    const id = await repository.save(options, scope);
    this.#saved = { id, tags: isEmpty ? [snapshotTags.empty] : [], warning: undefined };
  }

  /** Makes restic's next pass read the files that were written since the first one began. Their times need not show further writes. */
  async markChanged(scope: AbortSignal): Promise<void> {
    const since = `@${Math.floor(this.#since / 1_000) - 1}`;
    const find = `find . -xdev -type f -newerct ${since} -exec touch -ac {} +`.split(' ');
    await outputOf(find, { cwd: this.#of.dir, scope, sandbox: touchingVolume, tolerated: 1 });
  }

  async saveDump(dump: Dump, scope: AbortSignal): Promise<void> {
    const { repository, dir, tags, previous, method } = this.#of;
    const more: string[] = [];
    let { warning } = dump;
    const copyArchive = async ({ stdin }: Launched): Promise<void> => {
      const root = await copyTarDump(dump, stdin, dir, scope);
      // 60a07b41 accepted any archive, and its jobs continue
      const wasAccepted =
        previous && tagOf(previous, 'method') === 'dump-tar' && !hasTag(previous, 'layout');
      if (typeof root !== 'string') more.push(layoutTag(await layoutOf(root, dir)));
      else if (wasAccepted) warning = `${root}, so a restore may not work`;
      else
        throw new Error(
          `${root}, so a restore would not bring the data back. Use --dump for output that is not a copy of the volume`,
        );
    };
    const source = method === 'dump' ? ({ stdin }: Launched) => copyDump(dump, stdin) : copyArchive;
    const id = await repository.save({ tags, source }, scope);
    this.#saved = { id, tags: more, warning };
  }

  /** Makes the snapshot count. The returned function applies the retention, and resolves with the backup's warnings. */
  async commit(scope: AbortSignal): Promise<(scope: AbortSignal) => Promise<readonly string[]>> {
    const { repository, dir, tags, method, keep, terms, run } = this.#of;
    const { id, warning } = this.#saved;
    const size = copiesFiles(method) ? [`size=${await diskUsage(dir, scope)}`] : [];
    const more = [`method=${method}`, `root=${await ownerOf(dir)}`, ...size, ...this.#saved.tags];
    const stored = await repository.commit(id, tags, more, scope);
    return async (later) => {
      const expired = terms?.skipsRetention
        ? []
        : expiredSnapshots(stored, run, [...keep, ...(terms?.alsoKeep ?? [])], terms?.verified);
      const failure = await repository.expire(expired, later);
      return [warning, failure].filter((text) => text !== undefined);
    };
  }
}
