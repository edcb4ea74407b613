import type { ApiService, ApiTask } from '../model/docker-api.ts';
import { wellForMs } from '../replicas/health.ts';
import {
  changedAt,
  isLive,
  isResting,
  replicasFrom,
  type ServiceStatus,
} from './service-status.ts';

export type Extent = 'wholly' | 'partly';

/** How far a service runs, whatever its update does; undefined for not at all, or in a restart loop. */
export function extentOf(
  service: ApiService,
  tasks: readonly ApiTask[],
  { TaskReason, Running, Desired }: ServiceStatus,
  now: number,
): Extent | undefined {
  const hasContainer = tasks.some(isLive);
  // a global service wants no task on a node where one has ended for good
  const isFinal = ['exited', 'failed'].includes(TaskReason) && Running >= Desired;
  // nor on a node that is not ready for it yet
  if (service.Spec.Mode.Global && TaskReason === 'running' && !hasContainer) return undefined;
  if (TaskReason === 'running' || isFinal) return 'wholly';
  if (TaskReason === 'restart-loop') return undefined;
  if (isResting(replicasFrom(service, tasks, now), Desired)) return 'wholly';
  return hasContainer ? 'partly' : undefined;
}

/** How long services must be well before a reboot or a restore reports success, ms. */
export const provenMs = 15_000;

/** A command's clock may differ from the leader's, which is at least the latest change of a task plus the time since that was seen. */
export class RunWatch {
  #offsetMs = -Infinity;

  /** Returns the leader's time, as far as these tasks and those seen earlier prove it. */
  leaderTime(tasks: readonly ApiTask[], now: number): number {
    for (const task of tasks) this.#offsetMs = Math.max(this.#offsetMs, changedAt(task) - now);
    return now + this.#offsetMs;
  }

  hasLasted(service: ApiService, tasks: readonly ApiTask[], now: number): boolean {
    return wellForMs(replicasFrom(service, tasks, this.leaderTime(tasks, now))) >= provenMs;
  }
}
