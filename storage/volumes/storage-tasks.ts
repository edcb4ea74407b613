import type { StoredList } from '../../actors/agent/ports/agent.ts';
import type { Controller } from '../../actors/agent/ports/executor.ts';
import { verifyPlanOf } from '../../domain/volumes/recovery/verify-plan.ts';
import { backupPlanOf } from '../../domain/spec/labels/backup.ts';
import type { StorageTask } from '../../engine/docker-executor.ts';
import type { EngineClient } from '../../engine/engine-client.ts';
import { Queue } from '../../lib/async.ts';
import { BackupController, type BackupHost } from './backup-controller.ts';
import { Freezer } from './freezer.ts';
import { removeAllScratch } from './scratch.ts';
import { listStores } from './stores.ts';
import { removeScratchVolumes, VerifyController } from './verify-controller.ts';

/** How many backups of this node may run their first pass, which reads a whole volume while its containers run, at the same time. */
const livePassesMax = 2;

/** Creates the controllers of the tasks that back up and verify this node's volumes. */
export class StorageTasks {
  readonly #engine: EngineClient;
  readonly #host: BackupHost;
  #cleaned: Promise<unknown> = Promise.resolve();

  constructor(engine: EngineClient, frozen: StoredList<{ readonly id: string }>) {
    this.#engine = engine;
    this.#host = {
      freezer: new Freezer(engine, frozen),
      livePasses: new Queue(livePassesMax),
      stageFailures: new Map(),
    };
  }

  /** Returns the controller for a backup or verification task, or undefined for any other task. */
  readonly controller = (given: StorageTask): Controller | undefined => {
    // a task begins with its files, and must not begin before the cleanup has ended
    const files: StorageTask['files'] = (scope) => this.#cleaned.then(() => given.files(scope));
    const parts = { ...given, files };
    const backup = backupPlanOf(parts.task.spec);
    if (backup) return new BackupController({ ...parts, ...this.#host }, backup);
    const verification = verifyPlanOf(parts.task.spec);
    return verification && new VerifyController(parts, verification);
  };

  /** Undoes what the tasks of a killed daemon have left. */
  cleanUp(scope: AbortSignal): Promise<unknown> {
    const work = [
      this.#host.freezer.thaw(),
      removeScratchVolumes(this.#engine, scope),
      this.#removeScratch(),
    ];
    this.#cleaned = Promise.allSettled(work);
    return Promise.all(work);
  }

  async #removeScratch(): Promise<void> {
    for (const store of await listStores(this.#engine)) await removeAllScratch(store);
  }
}
