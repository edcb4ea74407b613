/** A routed task finishes the proxies' requests before it gets its stop signal. These are the leader's decisions about that. */
import type { Service, Task } from '../model/objects.ts';
import { isLiveOnNode } from '../model/task-phase.ts';
import { drainLimitOf } from '../spec/labels/drain.ts';
import { httpRoutesOf } from '../spec/labels/http.ts';
import { taskOn } from '../store/lookups.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../common/task-state.ts';
import { areLoaded, proxyTasks } from './checks.ts';
import { routesOfService } from './routes.ts';

export interface DrainTerms {
  /** Whether every reachable proxy has dropped the task from its routes, so that only earlier requests are left. */
  readonly isDropped: boolean;
  /** The proxies' addresses, from which those requests come. */
  readonly proxies: readonly string[];
  readonly limitMs: number;
}

/**
 * Returns how long a task may drain, in ms. The service's present label counts, so that a new limit applies to the next update.
 * The task's own label is used if the service or its last route has just been removed.
 */
const limitOf = (service: Service | undefined, task: Task): number =>
  drainLimitOf(
    service && httpRoutesOf(service.spec.Labels) ? service.spec.Labels : task.serviceLabels,
  );

/** Returns what a node needs to know to drain a stopping task. Throws a `Fault` for a task that is not on this node. */
export function drainTermsOf(view: View, nodeId: string, taskId: string): DrainTerms {
  const task = taskOn(view, nodeId, taskId);
  const service = view.service(task.serviceId);
  const hosts = service ? routesOfService(service).flatMap((route) => route.hosts) : [];
  const proxies = proxyTasks(view)
    .filter(isLiveOnNode)
    .flatMap(({ addresses = [] }) => addresses.map(({ address }) => address));
  const isDropped = task.isServing !== true || areLoaded(view, hosts);
  return { isDropped, proxies, limitMs: limitOf(service, task) };
}

/** Reports whether one of the service's tasks may still be finishing requests. That ends at the limit, even if the task never stops. */
export const isDraining = (view: View, service: Service, now: number): boolean =>
  [...view.tasksOfService(service.id)].some(
    (task) =>
      task.status.state === 'running' &&
      !isWanted(task.desired) &&
      now - task.meta.updatedAt < limitOf(service, task),
  );
