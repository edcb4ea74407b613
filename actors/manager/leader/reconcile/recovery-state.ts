import { errorText } from '../../../../domain/common/errors.ts';
import {
  isRecoveryOn,
  type Recovery,
  recoveryId,
  recoveryOf,
} from '../../../../domain/model/recovery.ts';
import { imageNeeds } from '../../../../domain/volumes/recovery/images.ts';
import { accessOf, type RecoveryAccess } from '../../../../domain/volumes/recovery/repository.ts';
import {
  nextImageTest,
  type Outcome,
  planStateRun,
  secretIdOf,
  type StateRun,
  stateRunEnded,
} from '../../../../domain/volumes/recovery/state-runs.ts';
import { keepRulesIn } from '../../../../domain/spec/labels/backup.ts';
import { compact } from '../../../../domain/common/compact.ts';
import { repositoryLocation } from '../../../../domain/spec/restic-settings.ts';
import { type Applied, type Change, patchOf } from '../../../../domain/store/changes.ts';
import type { Context, View } from '../../../../domain/store/view.ts';
import type { ManagerOptions, RecoveryStore } from '../../ports.ts';
import { packBackup, packRecovery } from '../../replica/backup.ts';
import type { Replica } from '../../replica/replica.ts';
import { nextRun } from '../next-run.ts';
import type { PlanOutcome } from './reconciler.machine.ts';
import { type ClusterReconciler, commitPlan } from './reconciler.ts';
import { type ImageBackupPorts, RecoveryImages } from './recovery-images.ts';

export interface RecoveryStatePorts
  extends ImageBackupPorts,
    Pick<ManagerOptions, 'recoveryStore'> {
  readonly replica: Pick<Replica, 'snapshot'>;
}

const failure = (error: unknown): { readonly error: string } => ({ error: errorText(error) });

/**
 * Backs up the cluster state and the locally built images for disaster recovery. It also tests the saved images, and restores them on
 * request. Nothing is recorded before a job ends, so the next leader repeats a job that this leader has left unfinished.
 */
export class RecoveryState implements ClusterReconciler {
  readonly name = 'recovery-state';
  readonly #ports: RecoveryStatePorts;

  constructor(ports: RecoveryStatePorts) {
    this.#ports = ports;
  }

  readonly observe = (applied: readonly Applied[]): boolean =>
    this.#ports.view.count('recovery') > 0 &&
    applied.some(({ kind }) => kind === 'recovery' || kind === 'secret');

  /** Does the first job that is due: a requested image restore, scheduling the next backup, the backup, or the test of the images. */
  readonly plan = async (): Promise<PlanOutcome> => {
    const { view, now, recoveryStore } = this.#ports;
    const recovery = recoveryOf(view);
    if (recovery === undefined || recoveryStore === undefined) return { gone: false, idle: true };
    if (recovery.imageRestore && !recovery.imageRestore.result)
      return this.#restoreImages(recovery);
    if (!isRecoveryOn(view)) return { gone: false, idle: true };
    if (planStateRun(view, now(), nextRun).length > 0)
      return this.#commit((state, ctx) => planStateRun(state, ctx.now, nextRun));
    const [backupAt = 0, testAt] = [recovery.nextRunAt, nextImageTest(recovery, nextRun)];
    if (backupAt <= now()) {
      const run = await this.#backUp(recovery, await recoveryStore());
      return this.#commit((state, ctx) => stateRunEnded(state, run, ctx.now, nextRun));
    }
    if (testAt <= now()) return this.#testImages(recovery, await recoveryStore());
    return { gone: false, idle: true, wakeAt: Math.min(backupAt, testAt) };
  };

  #commit(decide: (view: View, ctx: Context) => readonly Change[]): Promise<PlanOutcome> {
    return commitPlan(this.#ports, { part: this.name }, (view, ctx) => ({
      changes: decide(view, ctx),
    }));
  }

  /**
   * Backs up the state and the local images, and logs the outcome. Never rejects: errors are part of the result.
   * @param began the recovery settings and status at the start of this run
   */
  async #backUp(began: Recovery, store: RecoveryStore): Promise<StateRun> {
    const { view, now, report } = this.#ports;
    const run = { began, at: now(), secretId: secretIdOf(view, began) };
    const result = await this.#save(began, store, run.at).catch((error: unknown) => ({
      repository: '',
      state: failure(error),
      images: { ...failure(error), saved: began.images?.saved ?? [] },
    }));
    const error = result.state.error ?? result.images.error;
    if (error === undefined) report('state_backed_up', { images: result.images.saved.length });
    else report('state_backup_failed', { error }, 'warn');
    return { ...run, ...result };
  }

  /** Writes one backup. The state is read first and stored last, so that the repository has every image that a stored state names. */
  async #save(
    recovery: Recovery,
    store: RecoveryStore,
    at: number,
  ): Promise<Pick<StateRun, 'repository' | 'state' | 'images'>> {
    const { view, replica, term, scope } = this.#ports;
    const access = accessOf(view, recovery);
    const repository = repositoryLocation(access.settings);
    const clusterId = view.cluster()?.id ?? '';
    const backup = packBackup({
      clusterId,
      generation: term.generation,
      at,
      ...replica.snapshot(),
    });
    const images = await this.#saveImages(recovery, access, store);
    const state = {
      content: packRecovery(backup, images.saved),
      at,
      imageKeys: images.saved.map(({ key }) => key),
      keep: keepRulesIn(recovery.settings.keep),
      // A missing repository that has held a backup may merely be unmounted, so it is not created again.
      mayCreate: recovery.state?.repository !== repository,
    };
    const { warning, neededTags } = await store.saveState(access, state, scope);
    // Images that no stored state needs are removed only if this run has saved all current images.
    const cleanup: Outcome = images.error
      ? {}
      : await store
          .expireImages(access, neededTags, scope)
          .then((text) => ({ warning: text }), failure);
    return { repository, state: { warning }, images: { ...images, ...cleanup } };
  }

  /** Saves the images that services need. If the repository fails, the result has the error and the last run's list of images. */
  async #saveImages(
    recovery: Recovery,
    access: RecoveryAccess,
    store: RecoveryStore,
  ): Promise<StateRun['images']> {
    const needs = imageNeeds(this.#ports.view);
    const savedLastRun = recovery.images?.saved ?? [];
    return store
      .savedImageTags(access, this.#ports.scope)
      .then((tags) => new RecoveryImages(this.#ports, access).save(needs, tags, savedLastRun))
      .catch((error: unknown) => ({ ...failure(error), saved: savedLastRun }));
  }

  async #testImages(recovery: Recovery, store: RecoveryStore): Promise<PlanOutcome> {
    const { view, scope } = this.#ports;
    const { saved = [] } = recovery.images ?? {};
    const read = async (): Promise<void> =>
      store.readImages(accessOf(view, recovery), saved, scope);
    const outcome = await read().then(() => ({}), failure);
    return this.#commit((_, { now }) => [
      patchOf('recovery', recoveryId, {
        images: { ...recovery.images, saved, test: { at: now, ...outcome } },
      }),
    ]);
  }

  async #restoreImages(recovery: Recovery): Promise<PlanOutcome> {
    const { requestedAt = 0 } = recovery.imageRestore ?? {};
    const restore = async () =>
      new RecoveryImages(this.#ports, accessOf(this.#ports.view, recovery)).restore(
        recovery.images?.saved ?? [],
      );
    const result = await restore().then(compact, (error: unknown) => ({
      restored: [],
      ...failure(error),
    }));
    // The result is discarded if another restore was requested meanwhile.
    return this.#commit((view) =>
      recoveryOf(view)?.imageRestore?.requestedAt === requestedAt
        ? [patchOf('recovery', recoveryId, { imageRestore: { requestedAt, result } })]
        : [],
    );
  }
}
