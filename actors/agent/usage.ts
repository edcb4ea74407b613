import { subjects } from '../../bus/subjects.ts';
import type { UsageReport } from '../../bus/usage.ts';
import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Task } from '../../domain/model/objects.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { scaleEveryMs } from '../../domain/orchestration/planners/autoscale.ts';
import { metricValueIn } from '../../domain/spec/custom-metric.ts';
import { placementOf } from '../../domain/spec/labels/read.ts';
import { isMeasured, type LoadSource, loadSourceOf } from '../../domain/spec/labels/scale.ts';
import { Queue } from '../../lib/async.ts';
import { pause } from '../../lib/clock.ts';
import type { UplinkPorts } from './ports/agent.ts';
import { abortedError, type ContainerUsage, type Executor } from './ports/executor.ts';
import type { ServiceClients } from './ports/networks.ts';
import type { Probe, ProbeResponse } from './probe-handler.ts';

// Sends the leader its inputs for autoscaling and for placement by usage. A periodic report has three kinds of measurements:
// - "Usage" is a task's CPU and memory, as the engine reports them.
// - "Load" is a task's custom metric, which is read over HTTP.
// - "Connections" is the number of open connections to a service.

export interface UsagePorts extends Pick<UplinkPorts, 'nodeId' | 'bus' | 'clock'> {
  readonly usage: NonNullable<Executor['usage']>;
  /** Reads a task's custom metric over HTTP. If absent, this node reports no custom metrics. */
  readonly probe?: Probe;
  readonly running: () => readonly Task[];
  readonly clients?: ServiceClients;
}

/** Reports to the leader the load of services that are autoscaled or placed by usage. Costs nothing without such services. */
export async function reportUsage(ports: UsagePorts, scope: AbortSignal): Promise<void> {
  const { nodeId, bus, clients } = ports;
  const publish = (report: UsageReport): void =>
    bus.publish(subjects.agent(nodeId, 'usage'), report);
  // A connection is "held" while its service has no task. It is reported at once, so that the leader scales the service up from zero.
  const unsubscribe = clients?.onHeld((id) => publish({ tasks: [], held: [id] }));
  try {
    await reportPeriodically(ports, publish, scope);
  } finally {
    unsubscribe?.();
  }
}

/** Periodically publishes the tasks' CPU and memory usage, their custom metrics (`load`), and the services' connection counts. */
async function reportPeriodically(
  ports: UsagePorts,
  publish: (report: UsageReport) => void,
  scope: AbortSignal,
): Promise<void> {
  const { clock, running } = ports;
  let previousUsages: ReadonlyMap<string, ContainerUsage> = new Map();
  let servicesWithConnections: Iterable<string> = [];
  for (; !scope.aborted; await pause(clock, scaleEveryMs, scope)) {
    const [usages, loads, counts] = await Promise.all([
      readUsages(ports, running(), scope),
      readCustomMetrics(ports, running(), scope),
      // After a failure no counts are sent, and the leader treats them as missing.
      ports.clients?.connections().catch(() => undefined),
    ]);
    const tasks = taskEntries(previousUsages, usages, loads);
    previousUsages = usages;
    const connections = counts && connectionCounts(counts, servicesWithConnections);
    servicesWithConnections = counts === undefined ? [] : connectedServiceIds(counts);
    const report = connections === undefined ? { tasks } : { tasks, connections };
    for (const part of splitReport(report)) publish(part);
  }
}

/** Combines each task's usage and load into its entry in the report. All maps are keyed by task ID. */
function taskEntries(
  previousUsages: ReadonlyMap<string, ContainerUsage>,
  usages: ReadonlyMap<string, ContainerUsage>,
  loads: ReadonlyMap<string, Load>,
): UsageReport['tasks'] {
  const ids = new Set([...usages.keys(), ...loads.keys()]);
  return [...ids].flatMap((id) => {
    const usage = usages.get(id);
    const load = loads.get(id);
    if (usage === undefined) return [{ id, cpu: 0, memory: 0, ...load }];
    const previousUsage = previousUsages.get(id);
    // CPU usage needs two readings, so a task is left out after its first one.
    if (previousUsage === undefined) return [];
    return [{ id, ...usageBetween(previousUsage, usage), ...load }];
  });
}

const connectedServiceIds = (counts: ReadonlyMap<string, number>): readonly string[] =>
  [...counts].filter(([, open]) => open > 0).map(([id]) => id);

/** Returns the connection counts, with a 0 for services that had connections last time. The leader would otherwise keep the old count. */
const connectionCounts = (
  counts: ReadonlyMap<string, number>,
  previousServiceIds: Iterable<string>,
): NonNullable<UsageReport['connections']> =>
  [...new Set([...counts.keys(), ...previousServiceIds])].map((id) => ({
    id,
    open: counts.get(id) ?? 0,
  }));

/** Splits a report into parts of bounded size. An empty `connections` list is still sent, to show that this node counts connections. */
function* splitReport({ tasks, connections }: UsageReport): Generator<UsageReport> {
  const { taskUsagesSentMax: tasksPerPart, servicesCountedMax: servicesPerPart } = limits;
  const partsForTasks = Math.ceil(tasks.length / tasksPerPart);
  const partsForConnections =
    connections === undefined ? 0 : Math.max(1, Math.ceil(connections.length / servicesPerPart));
  for (let n = 0; n < Math.max(partsForTasks, partsForConnections); n++)
    yield {
      tasks: tasks.slice(n * tasksPerPart, (n + 1) * tasksPerPart),
      ...(connections !== undefined && {
        connections: connections.slice(n * servicesPerPart, (n + 1) * servicesPerPart),
      }),
    };
}

/** Reports whether managers need the resource usage of the service's tasks. */
const needsUsage = (labels: Labels): boolean => isMeasured(labels) || placementOf(labels) === 'use';

/** Returns the average number of CPUs in use between two readings, and the memory in use at the second. */
export const usageBetween = (last: ContainerUsage, { at, cpuMs, memoryBytes }: ContainerUsage) => ({
  cpu: at > last.at ? Math.max(0, cpuMs - last.cpuMs) / (at - last.at) : 0,
  memory: memoryBytes,
});

/** Reads the usage of tasks, by task ID. Tasks that cannot be read are left out, and the leader treats their usage as missing. */
async function readUsages(
  { usage }: UsagePorts,
  tasks: readonly Task[],
  scope: AbortSignal,
): Promise<ReadonlyMap<string, ContainerUsage>> {
  const found = new Map<string, ContainerUsage>();
  for (const task of tasks) {
    if (scope.aborted || !needsUsage(task.serviceLabels)) continue;
    const used = await usage(task, scope).catch(() => undefined);
    if (used !== undefined) found.set(task.id, used);
  }
  return found;
}

type Load = Pick<UsageReport['tasks'][number], 'load' | 'loadError'>;

function loadIn({ status, text }: ProbeResponse, { metric }: LoadSource): Load {
  if (status !== 200) return { loadError: `status ${status}` };
  const load = metricValueIn(text, metric);
  if (load !== undefined) return { load };
  return { loadError: metric === undefined ? 'not a number' : `no metric ${metric}` };
}

/** Reads custom metrics, by task ID. A metric that describes the whole service is read through only one of its tasks. */
async function readCustomMetrics(
  { probe }: UsagePorts,
  tasks: readonly Task[],
  scope: AbortSignal,
): Promise<ReadonlyMap<string, Load>> {
  const found = new Map<string, Load>();
  if (probe === undefined) return found;
  const turns = new Queue(limits.probesMax, abortedError);
  const queriedServices = new Set<string>();
  const queries = tasks.map(async ({ id, serviceId, serviceLabels }) => {
    const source = loadSourceOf(serviceLabels);
    if (source === undefined) return;
    // With `ownPort`, each task serves its own value. Otherwise the URL is the same for all tasks.
    const isServiceWide = source.ownPort === undefined;
    if (isServiceWide && queriedServices.has(serviceId)) return;
    queriedServices.add(serviceId);
    const load = await turns
      .run(() => probe(id, source), scope)
      .then((response) => loadIn(response, source))
      .catch((error: unknown) => ({ loadError: errorText(error) }));
    found.set(id, load);
  });
  await Promise.allSettled(queries);
  return found;
}
