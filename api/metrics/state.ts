import { nextRun } from '../../actors/manager/leader/next-run.ts';
import { isJob } from '../../domain/model/mode.ts';
import { domainsOf } from '../../domain/proxy/status.ts';
import type { View } from '../../domain/store/view.ts';
import { taskStates } from '../../domain/common/task-state.ts';
import { problemKinds } from '../../domain/monitoring/problems/problem.ts';
import { problems } from '../../domain/monitoring/problems/problems.ts';
import { listedHomes, localVolumeView } from '../view/local-volume.ts';
import { serviceStatus } from '../view/service.ts';
import type { NodeMetrics } from './ports.ts';

/** A count for each of a fixed set of label values. Zero counts are included, so that alert rules can compare them. */
export type Counts = Readonly<Record<string, number>>;

const nodeStates = ['unknown', 'down', 'ready', 'disconnected'];
const reachabilities = ['unknown', 'reachable', 'unreachable'];
const updateStates = ['updating', 'paused', 'rollback_started', 'rollback_paused'];

function countBy<T>(
  labelValues: readonly string[],
  items: Iterable<T>,
  labelValueOf: (item: T) => string | undefined,
): Counts {
  const groups = Map.groupBy(items, labelValueOf);
  return Object.fromEntries(
    labelValues.map((labelValue) => [labelValue, groups.get(labelValue)?.length ?? 0]),
  );
}

type Volume = ReturnType<typeof localVolumeView>;

/** Replaces dispatched jobs among a volume's users with their template. The users are a label, so each job would start a new series. */
function withTemplateNames(view: View, volume: Volume): Volume {
  const nameOf = (user: string): string => view.serviceByName(user)?.dispatch?.template ?? user;
  const Copies = volume.Copies.map((copy) => ({
    ...copy,
    Users: [...new Set(copy.Users.map(nameOf))],
  }));
  return { ...volume, Copies };
}

/**
 * Counts the objects and problems in a manager's copy of the state, for the gauges.
 * @param now wall clock, ms
 * @param nodeMetrics this manager's own metrics, because it may have problems itself
 */
export function countState(view: View, now: number, nodeMetrics: NodeMetrics = {}) {
  const services = [...view.list('service')];
  const missing = services.map((service) => {
    if (isJob(service)) return 0;
    const { DesiredTasks, RunningTasks } = serviceStatus(service, view.tasksOfService(service.id));
    return Math.max(0, DesiredTasks - RunningTasks);
  });
  const problemOccurrences = problems({ ...nodeMetrics, view, nextRun }, now).flatMap(
    ({ kind, ids, severity }) =>
      // Problems of the cluster or of this manager have no IDs, and count once.
      Array.from({ length: severity === 'notice' ? 0 : Math.max(1, ids.length) }, () => kind),
  );
  return {
    nodes: countBy(nodeStates, view.list('node'), ({ status }) => status.state),
    managers: countBy(reachabilities, view.managers(), ({ manager }) => manager?.reachability),
    tasks: countBy(taskStates, view.list('task'), ({ status }) => status.state),
    services: services.length,
    /** Services with fewer running tasks than they should have. */
    shortServices: missing.filter((count) => count > 0).length,
    missingTasks: missing.reduce((sum, count) => sum + count, 0),
    updates: countBy(updateStates, services, ({ updateStatus }) => updateStatus?.state),
    problems: countBy(problemKinds, problemOccurrences, (kind) => kind),
    volumes: listedHomes(view).map((home) => withTemplateNames(view, localVolumeView(view, home))),
    domains: domainsOf(view, now),
    networks: view.count('network'),
    secrets: view.count('secret'),
    configs: view.count('config'),
  };
}
