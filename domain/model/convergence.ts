// When a service has converged: one rule for the leader, `natswarm deploy` and the SDK.

import type { ApiService } from './docker-api.ts';

export type Convergence =
  | 'converging'
  | 'converged'
  | 'updating'
  | 'paused'
  | 'rolling back'
  | 'rolled back';

/** @param update the state of the service's last update */
export function convergenceOf(update: string | undefined, hasAllTasks: boolean): Convergence {
  if (update === 'updating') return 'updating';
  if (update === 'rollback_started') return 'rolling back';
  if (isUpdatePaused(update)) return 'paused';
  if (!hasAllTasks) return 'converging';
  return update === 'rollback_completed' ? 'rolled back' : 'converged';
}

export const isUpdateActive = (update: string | undefined): boolean =>
  update === 'updating' || update === 'rollback_started';

export const isUpdatePaused = (update: string | undefined): boolean =>
  update === 'paused' || update === 'rollback_paused';

/** For a job, `running` counts its completed tasks. */
export function taskCounts({
  Spec,
  ServiceStatus,
}: ApiService): Record<'running' | 'desired', number> {
  const { RunningTasks = 0, DesiredTasks = 0, CompletedTasks = 0 } = ServiceStatus ?? {};
  const { ReplicatedJob, GlobalJob } = Spec.Mode;
  if (ReplicatedJob)
    return { running: CompletedTasks, desired: ReplicatedJob.TotalCompletions ?? 1 };
  if (GlobalJob) return { running: CompletedTasks, desired: CompletedTasks + DesiredTasks };
  return { running: RunningTasks, desired: DesiredTasks };
}
