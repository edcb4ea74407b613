/** Which images a release fetches before it changes anything, and on which nodes. */
import { levelOf, pullFirstLevel } from '../format/levels.ts';
import { isGlobal, isJob } from '../model/mode.ts';
import type { Service, Task } from '../model/objects.ts';
import { runsPlugin } from '../model/plugin.ts';
import type { ServiceNodes, StackContent } from '../model/release.ts';
import type { TaskSpec } from '../model/spec.ts';
import { newTask } from '../orchestrate/new-task.ts';
import { hasAffinity } from '../schedule/affinity.ts';
import { filtersOf } from '../schedule/filter.ts';
import { loadedNodeOf, loadedNodes, loadOf } from '../schedule/load.ts';
import type { LoadedNode, NodeSet } from '../schedule/node-set.ts';
import { pickHosts, rankingFor } from '../schedule/rank.ts';
import { unknownUse } from '../schedule/real-use.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../task-state.ts';

/** A start-first update needs a place beside the old task, and a node may fail meanwhile. */
const sparePlaces = 2;

const imageOf = ({ ContainerSpec: { Image, LocalImages = [] } }: TaskSpec): string =>
  [Image, ...LocalImages.map(({ key }) => key)].join();

const isRunning = ({ status, desired }: Task): boolean =>
  status.state === 'running' && isWanted(desired);

/** Returns the running services to which this content gives another image. */
export function servicesToFetch(
  view: View,
  { services }: StackContent,
  now: number,
): readonly ServiceNodes[] {
  if (levelOf(view.cluster()) < pullFirstLevel) return [];
  let hosts: NodeSet | undefined;
  return services.flatMap(({ id, spec }) => {
    const present = view.service(id);
    const runsContainers =
      !isJob({ spec }) && !runsPlugin(spec.TaskTemplate) && spec.Mode.Replicated?.Replicas !== 0;
    if (present === undefined || !runsContainers) return [];
    const outdated = [...view.tasksOfService(id)].find(
      (task) => isRunning(task) && imageOf(task.spec) !== imageOf(spec.TaskTemplate),
    );
    if (outdated === undefined) return [];
    hosts ??= loadedNodes(view);
    const nodeIds = likelyNodes(view, hosts, { ...present, spec }, outdated, now);
    return nodeIds.length > 0 ? { serviceId: id, nodeIds } : [];
  });
}

/** Rehearses the placement of the new tasks. They stay in `hosts`, so that the next service finds their load. */
function likelyNodes(
  view: View,
  hosts: NodeSet,
  service: Service,
  outdated: Task,
  now: number,
): readonly string[] {
  const tasks = [...view.tasksOfService(service.id)];
  for (const old of tasks) {
    const host = loadedNodeOf(hosts, old);
    if (host !== undefined) hosts.remove(host, loadOf(old));
  }
  const task: Task = { ...outdated, ...newTask(service, outdated.slot, now, {}) };
  const load = { ...loadOf(task), active: true };
  const ranking = rankingFor(task, filtersOf(task, view), now, unknownUse);
  const hostsOf = (some: readonly Task[]): LoadedNode[] =>
    some.flatMap(({ nodeId }) => hosts.host(nodeId) ?? []).filter(ranking.accepts);
  const idsOf = (some: readonly LoadedNode[]): string[] => [
    ...new Set(some.map(({ node }) => node.id)),
  ];

  const present = isGlobal(service)
    ? [...hosts.hosts()].filter(ranking.accepts)
    : hostsOf(tasks.filter(isRunning));
  const replicas = service.spec.Mode.Replicated?.Replicas ?? 1;
  if (isGlobal(service) || (hasAffinity(view, task) && present.length >= replicas)) {
    for (const host of present) hosts.add(host, load);
    return idsOf(present);
  }
  // While the registry is down, a rollback depends on the nodes that have run the image before.
  const earlier = hostsOf(
    tasks.filter((one) => one.runningAt !== undefined && imageOf(one.spec) === imageOf(task.spec)),
  );
  const placesMax = Math.min(replicas, tasks.length + view.count('node')) + sparePlaces;
  const picked: LoadedNode[] = [];
  for (const host of pickHosts(hosts, ranking, task.spec.Placement?.Preferences)) {
    hosts.add(host, load);
    if (picked.push(host) === placesMax) break;
  }
  for (const host of picked.slice(replicas)) hosts.remove(host, load);
  return idsOf([...present, ...earlier, ...picked]);
}
