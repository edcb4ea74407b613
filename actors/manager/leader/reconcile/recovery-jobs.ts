import { planRecoveryJobs } from '../../../../domain/volumes/recovery/jobs.ts';
import type { Applied } from '../../../../domain/store/changes.ts';
import { nextRun } from '../next-run.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

/** Reports whether a change can alter which volumes exist, or their backup labels. */
export const affectsCoverage = (change: Applied): boolean =>
  change.kind === 'service'
    ? change.before?.spec !== change.after?.spec
    : ['home', 'recovery', 'secret'].includes(change.kind);

/** Gives each tracked volume its backup job while recovery is enabled. */
export function recoveryJobsOf(ports: ReconcilerPorts): ClusterReconciler {
  const name = 'recovery-jobs';
  const isUsed = (): boolean => ports.view.count('recovery') > 0;
  return {
    name,
    observe: (applied) => isUsed() && applied.some(affectsCoverage),
    plan: async () =>
      isUsed()
        ? commitPlan(ports, { part: name }, (view, ctx) => ({
            changes: planRecoveryJobs(view, ctx, nextRun),
          }))
        : { gone: false, idle: true },
  };
}
