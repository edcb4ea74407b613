import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import {
  type ContainerExit,
  type ContainerRun,
  type Controller,
  FinalError,
  type FoundContainer,
} from '../../actors/agent/ports/executor.ts';
import { assert } from '../../domain/common/assert.ts';
import { termsFor } from '../../domain/volumes/backups/backup.ts';
import { runIdOf } from '../../domain/volumes/backups/snapshots.ts';
import { decodedText } from '../../domain/common/decoded-text.ts';
import { setNewest } from '../../domain/common/maps.ts';
import type { ContainerStatus } from '../../domain/model/objects.ts';
import { type BackupPlan, copiesFiles, volumesSavedBy } from '../../domain/spec/labels/backup.ts';
import type { StorageTask } from '../../engine/docker-executor.ts';
import { inspectContainer } from '../../engine/engine-containers.ts';
import { requireUnmarked } from '../../engine/move-marks.ts';
import { Queue } from '../../lib/async.ts';
import { StageError } from './captures.ts';
import { launchDump } from './dump.ts';
import { untilUnused } from './engine-volumes.ts';
import type { Freezer } from './freezer.ts';
import { type Limit, withPrograms } from './programs.ts';
import { containersUsing } from './stores.ts';
import { VolumeBackup } from './volume-backup.ts';

/** The container status of a task that the daemon runs itself, without a container. */
export const noContainer: ContainerStatus = { id: '', pid: 0, exitCode: 0 };
/** Limit for the leader to stop the volume's users, ms. */
const stopTimeoutMs = 300_000;
const unlockLimitMs = 5_000;
/** Volumes of one task that restic reads at the same time. */
const volumesAtOnce = 4;
const stageFailuresMax = 256;

/** What the backups of a node share. */
export interface BackupHost {
  readonly freezer: Freezer;
  /** Limits how many backups with the method `pause` prepare (make their first pass) at once, because recovery starts all jobs together. */
  readonly livePasses: Queue;
  /** The jobs whose next attempt runs without a stage (a local copy; see `stage.ts`), by service ID, with the reason. */
  readonly stageFailures: Map<string, string>;
}

/**
 * Runs a backup as a task, without a container. The plan's method decides how the files are read: `live` while the containers run, `pause`
 * while they are frozen, and `stop` while the services are stopped. The other methods save the output of a dump command.
 *
 * The backup's steps are mapped to a task's life cycle, so that a service is frozen or stopped only while the task is `starting`:
 * 1. `prepare` makes the *first pass*, which uploads all files while the containers run. A *rehearsal* then copies the files that have
 *    changed meanwhile to the *stage*, a local copy of the volume.
 * 2. `start` copies the last changes to the stage. This is the only downtime.
 * 3. `wait` uploads the stage, commits the snapshots and applies the retention.
 *
 * An interrupted backup fails, and the job's restart policy repeats it.
 */
export class BackupController implements Controller {
  readonly #context: StorageTask & BackupHost;
  readonly #plan: BackupPlan;
  readonly #backups: VolumeBackup[] = [];

  constructor(parts: StorageTask & BackupHost, plan: BackupPlan) {
    this.#context = parts;
    this.#plan = plan;
  }

  async find(): Promise<FoundContainer> {
    return { kind: 'absent' };
  }

  async prepare(scope: AbortSignal): Promise<ContainerStatus> {
    const { engine, task, files, livePasses, stageFailures } = this.#context;
    const { volumes, method } = this.#plan;
    // Refuse this node's copy if the volume has moved to another node. A snapshot of the outdated copy would become the latest backup.
    await requireUnmarked(engine, task);
    const [secret] = (await files(scope)).files ?? [];
    const common = {
      method,
      settings: decodedText(await readFile(secret?.source ?? '')),
      run: runIdOf(volumesSavedBy(task.spec), randomUUID()),
      stageFailure: stageFailures.get(task.serviceId),
    };
    const prepare = async (): Promise<void> => {
      await mapConcurrently(volumes, scope, async (volume, childScope) => {
        const terms = termsFor(task, volume.name);
        const backup = await VolumeBackup.open(engine, { ...common, ...volume, terms }, childScope);
        this.#backups.push(backup);
        await backup.prepare(childScope);
      });
      if (copiesFiles(method)) await this.#rehearse(scope);
    };
    // An earlier call may have left scratch files.
    await this.remove();
    await this.#withCleanupOnFailure(
      method === 'pause' ? livePasses.run(prepare, scope) : prepare(),
    );
    return noContainer;
  }

  async start(scope: AbortSignal): Promise<ContainerRun> {
    await this.#withCleanupOnFailure(this.#captureByMethod(scope));
    return { container: noContainer, ports: [] };
  }

  async wait(scope: AbortSignal): Promise<ContainerExit> {
    assert(this.#backups.length > 0, 'the backup was not started');
    try {
      // Each commit returns a function that applies the retention. Those run later, so nothing expires before all volumes are committed.
      const retentions = await mapConcurrently(this.#backups, scope, (backup, childScope) =>
        backup.commit(childScope),
      );
      this.#context.stageFailures.delete(this.#context.task.serviceId);
      // If the backup has left out a disk, the run fails before the retention applies: only older snapshots may have that disk's files.
      const omissions = await mapConcurrently(this.#backups, scope, (backup) =>
        backup.checkOmissions(),
      );
      const warnings = await mapConcurrently(retentions, scope, (retain, childScope) =>
        retain(childScope),
      );
      const warning = [...new Set([...warnings.flat(), ...omissions])].filter(Boolean).join('; ');
      return { container: noContainer, ...(warning && { warning }) };
    } catch (error) {
      this.#noteFailure(error);
      throw error;
    } finally {
      await this.#removeScratch();
    }
  }

  /**
   * Removes the scratch files and the repositories' locks; the programs have already exited with their scopes. After a volume move, the
   * next node would mistake a leftover lock for a live one.
   */
  async shutdown(scope: AbortSignal): Promise<undefined> {
    const unlock = (childScope: AbortSignal) =>
      Promise.allSettled(this.#backups.map((one) => one.unlock(childScope)));
    await this.#removeScratch();
    await withPrograms(scope, unlock, { ms: unlockLimitMs });
  }

  async remove(): Promise<void> {
    await this.#removeScratch();
    this.#backups.length = 0;
  }

  /** Removes the scratch files and ignores failures, because the daemon's next start removes what is left. */
  #removeScratch(): Promise<unknown> {
    return Promise.allSettled(this.#backups.map((backup) => backup.removeScratch()));
  }

  /** Cleans up in the background if the work fails. The failure is reported at once, because stopped services resume only then. */
  #withCleanupOnFailure(work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) => {
      this.#noteFailure(error);
      this.#removeScratch().catch(() => undefined);
      throw error;
    });
  }

  /** Remembers whether the job's next attempt must run without a stage, because the stage has caused this failure. */
  #noteFailure(error: unknown): void {
    const { stageFailures, task } = this.#context;
    if (error instanceof StageError)
      setNewest(stageFailures, task.serviceId, error.reason, stageFailuresMax);
    // The downtime limit was exceeded. Only a stage can keep this job within it, so the next run tries one again.
    if (error instanceof FinalError) stageFailures.delete(task.serviceId);
  }

  /** Copies the changes while the volumes' containers still run. That leaves little for the downtime, and shows how long it would last. */
  async #rehearse(scope: AbortSignal): Promise<void> {
    const limit = this.#downtimeLimit('would need');
    const since = performance.now();
    await this.#take(scope, { isQuiesced: false });
    // The first round had to copy all changes since the first pass began, so it may be slow. If it took more than half of the downtime
    // limit, a second round must stay within the limit. Otherwise the backup fails now, before it causes any downtime.
    if (limit.ms !== undefined && performance.now() - since > limit.ms / 2)
      await withPrograms(
        scope,
        (childScope) => this.#take(childScope, { isQuiesced: false }),
        limit,
      );
  }

  /**
   * Returns the downtime limit; the method `live` has none. Exceeding the limit is a final error, because a retry would only repeat the
   * downtime.
   * @param verb for the error message: "would need" in a rehearsal, and otherwise "needs"
   */
  #downtimeLimit(verb: string): Limit {
    const { method, maxDowntimeMs = 0 } = this.#plan;
    const what = method === 'pause' ? 'a freeze of more than' : 'more than the maximum downtime of';
    const why = new FinalError(
      `the backup ${verb} ${what} ${maxDowntimeMs / 1_000} s to copy the files that keep changing. Use a dump (the method dump-tar) for a database, the method live for plain files, or raise the maximum downtime`,
    );
    const isLimited = method !== 'live' && Boolean(maxDowntimeMs);
    return { ms: isLimited ? maxDowntimeMs : undefined, why };
  }

  /** Copies each volume's latest changes. `isQuiesced` says whether its containers are frozen or stopped; if not, this is a rehearsal. */
  async #take(scope: AbortSignal, { isQuiesced }: { readonly isQuiesced: boolean }): Promise<void> {
    await mapConcurrently(this.#backups, scope, (backup, childScope) =>
      backup.take(childScope, isQuiesced),
    );
  }

  /** Captures the data by the plan's method. `live` has nothing to do here, because `prepare` has already read the files. */
  async #captureByMethod(scope: AbortSignal): Promise<void> {
    const { engine, task, freezer } = this.#context;
    const { method, volumes } = this.#plan;
    const [first] = this.#backups;
    assert(first !== undefined, 'the backup was not prepared');
    const names = volumes.map(({ name }) => name);
    const limit = this.#downtimeLimit('needs');
    if (method === 'pause')
      await freezer.during(names, limit, scope, (childScope) =>
        this.#take(childScope, { isQuiesced: true }),
      );
    else if (method === 'stop')
      await withPrograms(scope, (childScope) => this.#takeStopped(childScope), limit);
    else if (method !== 'live')
      await withPrograms(scope, async (childScope) =>
        first.saveDump(
          await launchDump(engine, this.#plan, task.serviceId, childScope),
          childScope,
        ),
      );
  }

  /** Copies the last changes once the volume's containers have stopped. Fails if a container started meanwhile, as it may have written. */
  async #takeStopped(scope: AbortSignal): Promise<void> {
    const { engine } = this.#context;
    const { volume } = this.#plan;
    await untilUnused(engine, volume, stopTimeoutMs, scope);
    const since = Date.now();
    await this.#take(scope, { isQuiesced: true });
    for (const { Id } of await containersUsing(engine, volume)) {
      const { Name, State } = await inspectContainer(engine, Id);
      if (State.Running || Date.parse(State.StartedAt) >= since)
        throw new Error(`container ${Name.slice(1)} started during the backup`);
    }
  }
}

/** Runs the work for each item with limited concurrency. The first failure aborts all others. */
function mapConcurrently<T, Result>(
  items: readonly T[],
  scope: AbortSignal,
  work: (item: T, scope: AbortSignal) => Promise<Result>,
): Promise<readonly Result[]> {
  const turns = new Queue(volumesAtOnce);
  return withPrograms(scope, (childScope) =>
    Promise.all(items.map((item) => turns.run(() => work(item, childScope), childScope))),
  );
}
