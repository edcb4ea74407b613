import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type {
  ContainerExit,
  ContainerRun,
  Controller,
  FoundContainer,
} from '../../actors/agent/ports/executor.ts';
import type { ContainerParts } from '../../actors/agent/ports/hooks.ts';
import { assert } from '../../domain/assert.ts';
import { errorText } from '../../domain/errors.ts';
import type { ContainerStatus, Task } from '../../domain/model/objects.ts';
import type { BackupPlan } from '../../domain/spec/backup-labels.ts';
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
import { inspectContainer } from '../../engine/engine-containers.ts';
import { copyDump, copyTarDump, launchDump } from './dump.ts';
import { containersUsing, directoryOf, untilUnused } from './engine-volumes.ts';
import { dataIdOf, isEmptyDir } from '../../engine/volume-notes.ts';
import { layoutOf, layoutTag, ownerOf } from './layout.ts';
import { diskUsage, flushDisk, type Launched, outputOf, withPrograms } from './programs.ts';
import { placeholder, Repository } from './restic.ts';
import { touchingVolume } from './sandbox.ts';

const container: ContainerStatus = { id: '', pid: 0, exitCode: 0 };
/** Limit for the leader to stop the volume's users, ms. */
const stopTimeoutMs = 300_000;
/** How long restic may make no progress while the volume's users run, and while they are stopped, ms. */
const stallMs = { running: 600_000, stopped: 60_000 } as const;

/** What `prepare` has established. */
interface Run {
  readonly repository: Repository;
  readonly dir: string;
  /** They name the run and its history. */
  readonly tags: readonly string[];
  /** The newest backup of the same history. */
  readonly previous: Snapshot | undefined;
  readonly firstPass?: { readonly id: string; readonly since: number };
}

/** What `start` has stored, and the tags that are known only afterwards. */
interface Saved {
  readonly id: string;
  readonly tags: readonly string[];
  readonly warning?: string | undefined;
}

/**
 * Runs a backup as a task. `prepare` opens the repository and makes a first pass, `start` reads the volume, and `wait` commits the
 * snapshot and applies the retention. So a service stops only while the task is `starting`. An interrupted backup fails, and the
 * job's restart policy repeats it.
 */
export class BackupController implements Controller {
  readonly #engine: EngineClient;
  readonly #plan: BackupPlan;
  readonly #task: Task;
  readonly #files: (scope: AbortSignal) => Promise<ContainerParts>;
  #run: Run | undefined;
  #saved: Saved | undefined;

  constructor(
    engine: EngineClient,
    plan: BackupPlan,
    task: Task,
    files: (scope: AbortSignal) => Promise<ContainerParts>,
  ) {
    this.#engine = engine;
    this.#plan = plan;
    this.#task = task;
    this.#files = files;
  }

  async find(): Promise<FoundContainer> {
    return { kind: 'absent' };
  }

  async prepare(scope: AbortSignal): Promise<ContainerStatus> {
    const { volume: name, method } = this.#plan;
    const volume = await findVolume(this.#engine, name);
    const dir = directoryOf(name, volume);
    const dataId = (volume && (await dataIdOf(volume))) ?? initialHistory;
    const [secret] = (await this.#files(scope)).files ?? [];
    const repository = new Repository(await readFile(secret?.source ?? '', 'utf8'), name);
    const snapshots = await this.#open(repository, scope);
    const { tags, previous } = nextHistory(snapshots, name, dataId, this.#task.backup);
    await repository.unlock(scope);
    const run = { repository, dir, tags: [`run=${randomUUID()}`, ...tags], previous };
    const needsPass = method === 'stop' && !(await isEmptyDir(dir));
    this.#run = needsPass ? { ...run, firstPass: await firstPass(run, scope) } : run;
    return container;
  }

  async start(scope: AbortSignal): Promise<ContainerRun> {
    const run = this.#run;
    assert(run !== undefined, 'the backup was not prepared');
    const { method, maxDowntimeMs } = this.#plan;
    const why = `the backup needs more than the maximum downtime of ${(maxDowntimeMs ?? 0) / 1_000} s`;
    this.#saved = await (method === 'stop'
      ? withPrograms(scope, (own) => this.#saveFiles(run, own), {
          ms: maxDowntimeMs || undefined,
          why,
        })
      : withPrograms(scope, (own) => this.#saveDump(run, own)));
    return { container, ports: [] };
  }

  async wait(scope: AbortSignal): Promise<ContainerExit> {
    assert(this.#run !== undefined && this.#saved !== undefined, 'the backup was not started');
    const { repository, dir, tags } = this.#run;
    const { method, keep } = this.#plan;
    const { id, warning } = this.#saved;
    const size = method === 'stop' ? [`size=${await diskUsage(dir, scope)}`] : [];
    const more = [`method=${method}`, `root=${await ownerOf(dir)}`, ...size, ...this.#saved.tags];
    const stored = await repository.commit(id, tags, more, scope);
    const expired = expiredSnapshots(stored, tagOf({ tags }, 'run') ?? '', keep);
    const failure = await repository
      .forget(expired, scope)
      .catch((error: unknown) => `expired snapshots were not removed: ${errorText(error)}`);
    // a prune that succeeds has checked the same
    if (failure !== undefined || expired.length === 0) await repository.check(scope);
    const warnings = [warning, failure].filter(Boolean).join('; ');
    return warnings ? { container, warning: warnings } : { container };
  }

  /** Each program has ended with the scope of its call. */
  async shutdown(): Promise<undefined> {}

  async remove(): Promise<void> {}

  async #open(repository: Repository, scope: AbortSignal): Promise<readonly Snapshot[]> {
    const isUsed = this.#task.backup?.isRepositoryUsed ?? false;
    const stored = await repository.open(scope, !isUsed).catch((error: unknown) => {
      if (!isUsed) throw error;
      const text = errorText(error);
      const advice = /does not exist|Is there a repository/.test(text)
        ? `. If it is gone for good, create it again with "natswarm volume backup ${this.#plan.volume} --new-history"`
        : '';
      throw new Error(`cannot open the repository with the earlier backups: ${text}${advice}`);
    });
    return completeSnapshots(stored);
  }

  async #saveFiles(
    { repository, dir, tags, firstPass: first }: Run,
    scope: AbortSignal,
  ): Promise<Saved> {
    await untilUnused(this.#engine, this.#plan.volume, stopTimeoutMs, scope);
    const since = Date.now();
    const isEmpty = await isEmptyDir(dir);
    if (first) await markChanged(dir, first.since, scope);
    const source = isEmpty ? placeholder : dir;
    const id = await repository.save(
      { tags, source, parent: first?.id, stallMs: stallMs.stopped },
      scope,
    );
    await this.#requireNoStart(since);
    return { id, tags: isEmpty ? [snapshotTags.empty] : [] };
  }

  async #saveDump({ repository, dir, tags, previous }: Run, scope: AbortSignal): Promise<Saved> {
    const dump = await launchDump(this.#engine, this.#plan, this.#task.serviceId, scope);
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
    const source =
      this.#plan.method === 'dump' ? ({ stdin }: Launched) => copyDump(dump, stdin) : copyArchive;
    const id = await repository.save({ tags, source }, scope);
    return { id, tags: more, warning };
  }

  async #requireNoStart(since: number): Promise<void> {
    for (const { Id } of await containersUsing(this.#engine, this.#plan.volume)) {
      const { Name, State } = await inspectContainer(this.#engine, Id);
      if (State.Running || Date.parse(State.StartedAt) >= since)
        throw new Error(`container ${Name.slice(1)} started during the backup`);
    }
  }
}

/** Uploads the files while their users run, so that little is left to do when they are stopped. */
async function firstPass(
  { repository, dir, tags, previous }: Run,
  scope: AbortSignal,
): Promise<NonNullable<Run['firstPass']>> {
  const since = Date.now();
  // only the first write to a clean page of a mapped file changes the file's times
  await flushDisk(dir, scope);
  // restic's own choice could be the first pass of a failed run
  const parent = previous && tagOf(previous, 'method') === 'stop' ? previous.id : undefined;
  const options = { tags, source: dir, parent, stallMs: stallMs.running, mayBeIncomplete: true };
  return { id: await repository.save(options, scope), since };
}

/** Makes restic read the files that were written during the first pass again, which their times need not show. */
const markChanged = (cwd: string, since: number, scope: AbortSignal): Promise<unknown> =>
  outputOf(
    [
      'find',
      '.',
      '-xdev',
      '-type',
      'f',
      '-newerct',
      `@${Math.floor(since / 1_000) - 1}`,
      '-exec',
      'touch',
      '-ac',
      '{}',
      '+',
    ],
    { cwd, scope, sandbox: touchingVolume, tolerated: 1 },
  );
