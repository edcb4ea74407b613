/** The CPU and memory that services and tasks use. */
import { compareText } from '../../common/ids.ts';
import type { Task } from '../../model/objects.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';

/** Resource usage, as in `docker stats`: `cpu` is in cores, and `memory` in bytes without the reclaimable cache. */
export interface Used {
  readonly cpu: number;
  readonly memory: number;
}

export interface TaskUsage {
  readonly id: string;
  /** `web.3`, or `agent.HOSTNAME` for a global service and the first task of a job. */
  readonly name: string;
  /** The name of its service, or of the template of a dispatched job. */
  readonly service: string;
  /** The hostname of its node. */
  readonly node: string;
  /** Absent if unknown. */
  readonly used?: Used;
}

export interface ServiceUsage {
  readonly name: string;
  /** The sum of the measured tasks; absent if there are none. */
  readonly used?: Used;
  /** Running tasks that the sum lacks. */
  readonly unknownTasks: number;
}

/** The usage of the whole swarm. Services and tasks are sorted by memory, the largest first, and omit what does not run. */
export interface UsageOverview {
  readonly services: readonly ServiceUsage[];
  readonly tasks: readonly TaskUsage[];
  /** Hostnames of the nodes that have running tasks, and gave no valid response. */
  readonly silentNodes: readonly string[];
}

/** The measurements of each node that has responded, by node ID and task ID. */
export type NodeUsages = ReadonlyMap<string, ReadonlyMap<string, Used>>;

/** Reports whether the task may have a running container. A `starting` task's container runs while it waits for its health check. */
export const isStarted = ({ status: { state } }: Pick<Task, 'status'>): boolean =>
  state === 'starting' || state === 'running';

export const sumOf = (all: readonly Used[]): Used => ({
  cpu: all.reduce((sum, { cpu }) => sum + cpu, 0),
  memory: all.reduce((sum, { memory }) => sum + memory, 0),
});

type Ranked = Pick<ServiceUsage, 'name' | 'used'>;

/** Compares by memory usage: the largest first, and unknown ones last. */
export const byMemory = (a: Ranked, b: Ranked): number =>
  (b.used?.memory ?? -1) - (a.used?.memory ?? -1) || compareText(a.name, b.name);

const serviceNameOf = (view: View, { serviceId, serviceName }: Task): string =>
  view.service(serviceId)?.dispatch?.template ?? serviceName;

export interface UsageFilter {
  /** The name of a service or job template. */
  readonly service?: string | undefined;
  readonly nodeId?: string | undefined;
}

/** Returns the tasks that match the filter, and may have a running container. */
export function startedTasks(view: View, { service, nodeId }: UsageFilter): readonly Task[] {
  const tasks = nodeId === undefined ? view.list('task') : view.tasksOfNode(nodeId);
  return [...tasks].filter(
    (task) => isStarted(task) && (service === undefined || serviceNameOf(view, task) === service),
  );
}

/**
 * Combines the nodes' measurements by task and service. A task is looked up only in the measurements of its own node, so that no node can
 * report usage for another node's tasks.
 */
export function usageOverview(
  view: View,
  started: readonly Task[],
  usages: NodeUsages,
): UsageOverview {
  const silentNodes = new Set<string>();
  const tasks = started.flatMap((task): readonly TaskUsage[] => {
    const { id, nodeId, serviceName, slot } = task;
    const used = usages.get(nodeId)?.get(id);
    // A replaced task on a lost node keeps its last state, and would leave its service's sum incomplete for days.
    const shouldRun = task.status.state === 'running' && isWanted(task.desired);
    if (used === undefined && !shouldRun) return [];
    const node = view.node(nodeId)?.description?.hostname || nodeId;
    if (!usages.has(nodeId)) silentNodes.add(node);
    const name = `${serviceName}.${slot || node}`;
    return [{ id, name, service: serviceNameOf(view, task), node, ...(used && { used }) }];
  });
  const services = [...Map.groupBy(tasks, ({ service }) => service)].map(([name, own]) => {
    const known = own.flatMap(({ used }) => used ?? []);
    const unknownTasks = own.length - known.length;
    return { name, ...(known.length > 0 && { used: sumOf(known) }), unknownTasks };
  });
  return {
    services: services.sort(byMemory),
    tasks: tasks.sort(byMemory),
    silentNodes: [...silentNodes].sort(compareText),
  };
}
