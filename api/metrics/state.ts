import { isJob } from '../../domain/model/mode.ts';
import { domainsOf } from '../../domain/proxy/status.ts';
import type { View } from '../../domain/store/view.ts';
import { taskStates } from '../../domain/task-state.ts';
import { troubleKinds } from '../../domain/troubles/trouble.ts';
import { troubles } from '../../domain/troubles/troubles.ts';
import { listedHomes, localVolumeView } from '../view/local-volume.ts';
import { serviceStatus } from '../view/service.ts';
import type { NodeFigures } from './ports.ts';

/** A value for each of a fixed set of words: series that are 0 exist too, so that rules can compare them. */
export type Counts = Readonly<Record<string, number>>;

const nodeStates = ['unknown', 'down', 'ready', 'disconnected'];
const reachabilities = ['unknown', 'reachable', 'unreachable'];
const updateStates = ['updating', 'paused', 'rollback_started', 'rollback_paused'];

const countBy = (words: readonly string[], found: Iterable<string | undefined>): Counts => {
  const counts = new Map(words.map((word) => [word, 0]));
  for (const word of found) {
    const count = word === undefined ? undefined : counts.get(word);
    if (word !== undefined && count !== undefined) counts.set(word, count + 1);
  }
  return Object.fromEntries(counts);
};

/**
 * Counts what a manager's copy of the state holds.
 * @param now wall clock, ms
 * @param figures of this manager, which may be in trouble itself
 */
export function countState(view: View, now: number, figures: NodeFigures = {}) {
  const services = [...view.list('service')];
  const missing = services.map((service) => {
    if (isJob(service)) return 0;
    const { DesiredTasks, RunningTasks } = serviceStatus(service, view.tasksOfService(service.id));
    return Math.max(0, DesiredTasks - RunningTasks);
  });
  const nodes = [...view.list('node')];
  const states = [...view.list('task')].map(({ status }) => status.state);
  return {
    nodes: countBy(
      nodeStates,
      nodes.map(({ status }) => status.state),
    ),
    managers: countBy(
      reachabilities,
      [...view.managers()].map((n) => n.manager?.reachability),
    ),
    tasks: countBy(taskStates, states),
    services: services.length,
    /** Services with fewer running tasks than they should have. */
    shortServices: missing.filter((count) => count > 0).length,
    missingTasks: missing.reduce((sum, count) => sum + count, 0),
    updates: countBy(
      updateStates,
      services.map(({ updateStatus }) => updateStatus?.state),
    ),
    troubles: countBy(
      troubleKinds,
      troubles({ ...figures, view }, now).flatMap(({ kind, ids }) =>
        // troubles of the cluster or of this manager have no IDs
        Array.from({ length: Math.max(1, ids.length) }, () => kind),
      ),
    ),
    volumes: listedHomes(view).map((home) => localVolumeView(view, home)),
    domains: domainsOf(view, now),
    networks: view.count('network'),
    secrets: view.count('secret'),
    configs: view.count('config'),
  };
}
