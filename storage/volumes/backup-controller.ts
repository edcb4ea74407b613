import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type {
  ContainerExit,
  ContainerRun,
  Controller,
  FoundContainer,
} from '../../actors/agent/ports/executor.ts';
import { assert } from '../../domain/assert.ts';
import type { ContainerStatus } from '../../domain/model/objects.ts';
import { type BackupPlan, copiesFiles, volumesSavedBy } from '../../domain/spec/backup-labels.ts';
import { termsFor } from '../../domain/volumes/backup.ts';
import { runIdOf } from '../../domain/volumes/snapshots.ts';
import type { StorageTask } from '../../engine/docker-executor.ts';
import { inspectContainer } from '../../engine/engine-containers.ts';
import { Queue } from '../../lib/async.ts';
import { launchDump } from './dump.ts';
import { containersUsing, untilUnused } from './engine-volumes.ts';
import type { Freezer } from './freezer.ts';
import { withPrograms } from './programs.ts';
import { VolumeBackup } from './volume-backup.ts';

export const noContainer: ContainerStatus = { id: '', pid: 0, exitCode: 0 };
/** Limit for the leader to stop the volume's users, ms. */
const stopTimeoutMs = 300_000;
const unlockLimitMs = 5_000;
/** Volumes of one task that restic reads at the same time. */
const volumesAtOnce = 4;

/** What the backups of a node share. */
export interface BackupHost {
  readonly freezer: Freezer;
  /** Bounds the first passes of `pause`, because recovery starts all its jobs at the same time. */
  readonly livePasses: Queue;
}

/**
 * Runs a backup as a task. `prepare` opens the repositories and makes a first pass, `start` reads the volumes, and `wait` commits the
 * snapshots and applies the retention. So a service is frozen or stopped only while the task is `starting`. An interrupted backup
 * fails, and the job's restart policy repeats it.
 */
export class BackupController implements Controller {
  readonly #of: StorageTask & BackupHost;
  readonly #plan: BackupPlan;
  readonly #backups: VolumeBackup[] = [];

  constructor(parts: StorageTask & BackupHost, plan: BackupPlan) {
    this.#of = parts;
    this.#plan = plan;
  }

  async find(): Promise<FoundContainer> {
    return { kind: 'absent' };
  }

  async prepare(scope: AbortSignal): Promise<ContainerStatus> {
    const { engine, task, files, livePasses } = this.#of;
    const { volumes, method } = this.#plan;
    const [secret] = (await files(scope)).files ?? [];
    const common = {
      method,
      settings: await readFile(secret?.source ?? '', 'utf8'),
      run: runIdOf(volumesSavedBy(task.spec), randomUUID()),
    };
    const prepare = (): Promise<unknown> =>
      each(volumes, scope, async (volume, own) => {
        const terms = termsFor(task, volume.name);
        const backup = await VolumeBackup.open(engine, { ...common, ...volume, terms }, own);
        this.#backups.push(backup);
        if (copiesFiles(method)) await backup.saveLive(own);
      });
    this.#backups.length = 0;
    await (method === 'pause' ? livePasses.run(prepare, scope) : prepare());
    return noContainer;
  }

  async start(scope: AbortSignal): Promise<ContainerRun> {
    const { engine, task, freezer } = this.#of;
    const { method, volumes, maxDowntimeMs = 0 } = this.#plan;
    const [first] = this.#backups;
    assert(first !== undefined, 'the backup was not prepared');
    if (method === 'pause') {
      const names = volumes.map(({ name }) => name);
      await freezer.during(names, maxDowntimeMs, scope, (frozen) =>
        each(this.#backups, frozen, (backup, own) => backup.saveFiles(own)),
      );
      // the containers still have their dirty pages, so the next run must not take these files for unchanged
      await each(this.#backups, scope, (backup, own) => backup.markChanged(own));
    } else if (method === 'stop') {
      const why = `the backup needs more than the maximum downtime of ${maxDowntimeMs / 1_000} s`;
      const limit = { ms: maxDowntimeMs || undefined, why };
      await withPrograms(scope, (own) => this.#saveStopped(first, own), limit);
    } else
      await withPrograms(scope, async (own) =>
        first.saveDump(await launchDump(engine, this.#plan, task.serviceId, own), own),
      );
    return { container: noContainer, ports: [] };
  }

  async wait(scope: AbortSignal): Promise<ContainerExit> {
    assert(this.#backups.length > 0, 'the backup was not started');
    // nothing expires before all volumes have their snapshot of this run
    const retentions = await each(this.#backups, scope, (backup, own) => backup.commit(own));
    const warnings = await each(retentions, scope, (retain, own) => retain(own));
    const warning = [...new Set(warnings.flat())].join('; ');
    return { container: noContainer, ...(warning && { warning }) };
  }

  /** Each program has ended with the scope of its call. After a move, the next node would take its lock for a live one. */
  async shutdown(scope: AbortSignal): Promise<undefined> {
    const unlock = (own: AbortSignal) =>
      Promise.allSettled(this.#backups.map((one) => one.unlock(own)));
    await withPrograms(scope, unlock, { ms: unlockLimitMs });
  }

  async remove(): Promise<void> {}

  async #saveStopped(backup: VolumeBackup, scope: AbortSignal): Promise<void> {
    const [{ engine }, { volume }] = [this.#of, this.#plan];
    await untilUnused(engine, volume, stopTimeoutMs, scope);
    const since = Date.now();
    await backup.saveFiles(scope);
    for (const { Id } of await containersUsing(engine, volume)) {
      const { Name, State } = await inspectContainer(engine, Id);
      if (State.Running || Date.parse(State.StartedAt) >= since)
        throw new Error(`container ${Name.slice(1)} started during the backup`);
    }
  }
}

/** The first failure ends the work on all others. */
function each<T, Result>(
  items: readonly T[],
  scope: AbortSignal,
  work: (item: T, scope: AbortSignal) => Promise<Result>,
): Promise<readonly Result[]> {
  const turns = new Queue(volumesAtOnce);
  return withPrograms(scope, (own) =>
    Promise.all(items.map((item) => turns.run(() => work(item, own), own))),
  );
}
