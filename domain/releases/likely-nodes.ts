/**
 * Decides which images a release fetches before it changes anything, and on which nodes. The result for a service is a `ServiceNodes`:
 * `nodeIds` are the nodes that fetch the image, and `needed` is how many of those nodes suffice. `hosts` is a scratch copy of the nodes'
 * load, for simulated placements. A task has "affinity" if volumes or another service tie the task to particular nodes.
 */
import { imageIdentity } from '../orchestration/images/in-use.ts';
import { isGlobal, isJob } from '../model/mode.ts';
import type { Service, Task } from '../model/objects.ts';
import { runsPlugin } from '../model/plugin.ts';
import type { ServiceNodes, StackContent } from '../model/release.ts';
import type { ServiceSpec, TaskSpec } from '../model/spec.ts';
import { placeholderTask } from '../orchestration/planners/new-task.ts';
import { runningTasksOf } from '../orchestration/planners/own-registry.ts';
import { affinityOf, hasAffinity } from '../orchestration/scheduler/affinity.ts';
import { isWait } from '../orchestration/volume-placement/homes.ts';
import { filtersOf, platformTest } from '../orchestration/scheduler/filter.ts';
import { loadedNodeOf, loadedNodes, loadOf } from '../orchestration/scheduler/load.ts';
import type { LoadedNode, NodeSet } from '../orchestration/scheduler/node-set.ts';
import { pickHosts, rankingFor } from '../orchestration/scheduler/rank.ts';
import { unknownUse } from '../orchestration/scheduler/real-use.ts';
import { isJobTemplate } from '../spec/job-template.ts';
import { startsAfter } from '../spec/labels/read.ts';
import type { View } from '../store/view.ts';
import { HomeDrafts } from '../orchestration/volume-placement/drafts.ts';

/** How many extra placements fetch the image. A start-first update needs one besides the old task, and a node may fail meanwhile. */
const sparePlaces = 2;

const imageOf = ({ ContainerSpec }: TaskSpec): string => imageIdentity(ContainerSpec);

/** Reports whether no node of the swarm has a platform of the image, as after a build on a laptop with another processor. */
export function fitsNoPlatform(view: View, { TaskTemplate }: ServiceSpec): boolean {
  const isSupported = platformTest(TaskTemplate);
  return isSupported !== undefined && ![...view.list('node')].some(isSupported);
}

/** Returns the running services to which this content gives another image, and the new services that running ones will wait for. */
export function servicesToFetch(
  view: View,
  stack: string,
  { services }: StackContent,
  now: number,
): readonly ServiceNodes[] {
  // The names of the services after which running services start. A name may lack its stack's prefix.
  const awaited = services
    .filter(({ id }) => runningTasksOf(view, id).length > 0)
    .flatMap(({ spec }) => startsAfter(spec.Labels))
    .flatMap((name) => [name, `${stack}_${name}`]);
  const meta = { version: 0, createdAt: now, updatedAt: now };
  let hosts: NodeSet | undefined;
  return services.flatMap(({ id, spec }) => {
    if (isJob({ spec }) || runsPlugin(spec.TaskTemplate) || spec.Mode.Replicated?.Replicas === 0)
      return [];
    const present = view.service(id);
    const isNeeded = present
      ? runningTasksOf(view, id).some((task) => imageOf(task.spec) !== imageOf(spec.TaskTemplate))
      : awaited.includes(spec.Name);
    if (!isNeeded) return [];
    hosts ??= loadedNodes(view);
    const found = likelyNodes(view, hosts, { id, meta, specVersion: 0, ...present, spec }, now);
    return found.nodeIds.length > 0 || fitsNoPlatform(view, spec) ? found : [];
  });
}

/** Returns the job templates whose new image is fetched first. They have no task that would reveal a wrong tag. */
export const templatesToFetch = (
  view: View,
  content: StackContent,
  now: number,
): readonly ServiceNodes[] =>
  newTemplateImages(view, content, now)
    .filter(({ canCheck }) => canCheck)
    .map(({ serviceId, nodeIds }) => ({ serviceId, nodeIds, needed: 1 }));

/** Returns the names of the job templates whose new image no node will fetch. */
export const uncheckedTemplates = (
  view: View,
  content: StackContent,
  now: number,
): readonly string[] =>
  newTemplateImages(view, content, now).flatMap(({ name, canCheck }) => (canCheck ? [] : name));

/** Returns the job templates to which this content gives a new image, with the nodes that should fetch it. */
function newTemplateImages(view: View, { services }: StackContent, now: number) {
  const meta = { version: 0, createdAt: now, updatedAt: now };
  let hosts: NodeSet | undefined;
  return services.flatMap(({ id, spec }) => {
    const present = view.service(id)?.spec.TaskTemplate;
    if (!isJobTemplate(spec) || (present && imageOf(present) === imageOf(spec.TaskTemplate)))
      return [];
    const task = placeholderTask({ id, meta, specVersion: 0, spec }, 0, now);
    const suitable = nodesThatCouldRun(view, task, now);
    hosts ??= loadedNodes(view);
    const nodeIds = Array.from(hosts.byLoad(), ({ node }) => node.id)
      .filter((nodeId) => suitable.has(nodeId))
      .slice(0, 1 + sparePlaces);
    const canCheck = nodeIds.length > 0 || fitsNoPlatform(view, spec);
    return { serviceId: id, name: spec.Name, nodeIds, canCheck };
  });
}

/** Returns the IDs of the nodes that could run a job's task if they were empty, because running jobs will leave them. */
function nodesThatCouldRun(view: View, task: Task, now: number): ReadonlySet<string> {
  const filters = filtersOf(task, view);
  const affinity = affinityOf(view, new HomeDrafts(view), task, filters, now);
  const attempts = isWait(affinity) ? [filters] : affinity.attempts;
  const suitable = [...loadedNodes(view, []).hosts()].filter((host) =>
    attempts.some((attempt) => attempt.every((filter) => filter.accepts(host))),
  );
  return new Set(suitable.map(({ node }) => node.id));
}

/**
 * Simulates the placement of the service's new tasks, and returns the nodes that should fetch the image. These are the nodes that run the
 * service now, those that have run the same image before, and those that the scheduler would pick.
 * Modifies `hosts`: the old tasks' load is replaced by the new tasks' load, so that the next service's simulation sees it.
 */
function likelyNodes(view: View, hosts: NodeSet, service: Service, now: number): ServiceNodes {
  const oldTasks = [...view.tasksOfService(service.id)];
  const running = runningTasksOf(view, service.id);
  removeLoad(hosts, oldTasks);
  const newTask = placeholderTask(service, running[0]?.slot ?? 1, now);
  const load = { ...loadOf(newTask), active: true };
  const ranking = rankingFor(view, newTask, filtersOf(newTask, view), now, unknownUse);
  const eligibleHostsOf = (tasks: readonly Task[]): LoadedNode[] =>
    tasks.flatMap(({ nodeId }) => hosts.host(nodeId) ?? []).filter(ranking.accepts);

  // Nothing is picked if the nodes are already known: all eligible ones for a global service, or the present ones of tasks with affinity.
  const presentHosts = isGlobal(service)
    ? [...hosts.hosts()].filter(ranking.accepts)
    : eligibleHostsOf(running);
  const replicas = service.spec.Mode.Replicated?.Replicas ?? 1;
  if (isGlobal(service) || (hasAffinity(view, newTask) && presentHosts.length >= replicas)) {
    for (const host of presentHosts) hosts.add(host, load);
    return serviceNodesOf(service, presentHosts, presentHosts);
  }

  // While the registry is down, a rollback depends on the nodes that have run the image before.
  const hasRunImage = ({ runningAt, spec }: Task): boolean =>
    runningAt !== undefined && imageOf(spec) === imageOf(newTask.spec);
  const earlierHosts = eligibleHostsOf(oldTasks.filter(hasRunImage));

  // Pick a node for each replica, and a few spare ones.
  const placesMax = Math.min(replicas, oldTasks.length + view.count('node')) + sparePlaces;
  const pickedHosts: LoadedNode[] = [];
  for (const host of pickHosts(hosts, ranking, newTask.spec.Placement?.Preferences)) {
    hosts.add(host, load);
    pickedHosts.push(host);
    if (pickedHosts.length === placesMax) break;
  }
  // The spare places only fetch the image, so they add no load.
  for (const host of pickedHosts.slice(replicas)) hosts.remove(host, load);

  // In these cases the scheduler may pass over nodes that have the image, so all candidates need it. Otherwise the first picks suffice.
  const needsAll =
    view.service(service.id) === undefined ||
    hasAffinity(view, newTask) ||
    ranking.usedOn !== undefined ||
    Boolean(newTask.spec.Placement?.Preferences?.length);
  const candidates = [...presentHosts, ...earlierHosts, ...pickedHosts];
  const neededHosts = needsAll ? candidates : pickedHosts.slice(0, replicas);
  return serviceNodesOf(service, candidates, neededHosts);
}

function removeLoad(hosts: NodeSet, tasks: readonly Task[]): void {
  for (const task of tasks) {
    const host = loadedNodeOf(hosts, task);
    if (host !== undefined) hosts.remove(host, loadOf(task));
  }
}

/** Builds the result for one service. Both lists may name a node several times. */
const serviceNodesOf = (
  service: Service,
  fetchingHosts: readonly LoadedNode[],
  neededHosts: readonly LoadedNode[],
): ServiceNodes => ({
  serviceId: service.id,
  nodeIds: [...new Set(fetchingHosts)].map(({ node }) => node.id),
  needed: new Set(neededHosts).size,
});
