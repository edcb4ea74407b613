import { nextRun } from '../../actors/manager/leader/next-run.ts';
import { type Recovery, recoveryOf } from '../../domain/model/recovery.ts';
import { recoveryFileText } from '../../domain/volumes/recovery/file.ts';
import { accessOf } from '../../domain/volumes/recovery/repository.ts';
import { recoveryStatus } from '../../domain/monitoring/problems/recovery-status.ts';
import { compact } from '../../domain/common/compact.ts';
import { forward, type Handlers } from './handler.ts';

/** The disaster recovery operations: status, export of the recovery file, and the progress of a restore. */
export const recoveryHandlers: Handlers = {
  'recovery.status': async ({ swarm, wallNow }) =>
    recoveryStatus(await swarm.read(), wallNow(), nextRun),
  async 'recovery.export'(deps, request, caller) {
    await forward('recovery.export')(deps, request, caller);
    const view = await deps.swarm.read();
    const access = accessOf(view, recoveryOf(view) as Recovery);
    return {
      File: recoveryFileText({
        ...access,
        swarmId: view.cluster()?.id ?? '',
        createdAt: deps.wallNow(),
      }),
    };
  },
  async 'recovery.progress'({ swarm }) {
    const { repositoryId, restore, imageRestore } = recoveryOf(await swarm.read()) ?? {};
    const { restored = [], error } = imageRestore?.result ?? {};
    return compact({
      RepositoryID: repositoryId,
      Plan: restore,
      Images:
        imageRestore &&
        compact({ Done: imageRestore.result !== undefined, Restored: restored, Error: error }),
    });
  },
};
