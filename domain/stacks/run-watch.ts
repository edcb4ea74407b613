import { entryIn } from '../maps.ts';
import type { ApiService, ApiTask } from '../model/docker-api.ts';
import { scheduleDelayMs } from '../orchestrate/exits.ts';
import { hasFailed, isServing, type ServiceStatus, slotsOf } from './service-status.ts';

export type Extent = 'wholly' | 'partly';

/** How far a service runs, whatever its update does; undefined for not at all, or in a restart loop. */
export function extentOf(
  service: ApiService,
  tasks: readonly ApiTask[],
  { TaskReason, Running, Desired }: ServiceStatus,
): Extent | undefined {
  // a global service wants no task on a node where one has ended for good
  const isFinal = ['exited', 'failed'].includes(TaskReason) && Running >= Desired;
  // nor on a node that is not ready for it yet
  if (service.Spec.Mode.Global && TaskReason === 'running' && !tasks.some(isServing))
    return undefined;
  if (TaskReason === 'running' || isFinal) return 'wholly';
  if (TaskReason === 'restart-loop') return undefined;
  const isScheduled =
    (service.Spec.TaskTemplate.RestartPolicy?.Delay ?? 0) / 1e6 >= scheduleDelayMs;
  const isBetweenRuns = slotsOf(service, tasks).every(
    ([latest, last]) =>
      (latest && isServing(latest)) ||
      (latest?.DesiredState === 'ready' && last?.Status.State === 'complete'),
  );
  if (isScheduled && isBetweenRuns) return 'wholly';
  return tasks.some(isServing) ? 'partly' : undefined;
}

/** How long a task must be seen running, and how long if one of its service has failed meanwhile, ms. */
export const provenMs = { usual: 15_000, afterFailure: 30_000 } as const;

const keyOf = ({ ServiceID, Slot, NodeID, CreatedAt }: ApiTask): string =>
  [ServiceID, Slot, NodeID, CreatedAt].join();

/**
 * A restart loop takes several exits to show, and in between its service runs. So a command that reports success watches the tasks for a
 * while. It uses only its own clock, which may differ from the swarm's.
 */
export class RunWatch {
  readonly #seenAt = new Map<string, number>();

  /** @param tasks all of one service */
  haveLasted(tasks: readonly ApiTask[], now: number): boolean {
    const seenAt = (task: ApiTask): number => entryIn(this.#seenAt, keyOf(task), () => now);
    const hasCrashed = tasks.some((task) => hasFailed(task) && this.#seenAt.has(keyOf(task)));
    const since = Math.max(...tasks.filter(isServing).map(seenAt));
    return now - since >= provenMs[hasCrashed ? 'afterFailure' : 'usual'];
  }
}
