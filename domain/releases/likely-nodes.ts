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
 * service now (`present`), that have run the same image before (`earlier`), and that the scheduler would choose (`picked`).
 * Modifies `hosts`: the old tasks' load is replaced by the new tasks' load, so that the next service's simulation sees it.
 */
function likelyNodes(view: View, hosts: NodeSet, service: Service, now: number): ServiceNodes {
  const tasks = [...view.tasksOfService(service.id)];
  const running = runningTasksOf(view, service.id);
  for (const old of tasks) {
    const host = loadedNodeOf(hosts, old);
    if (host !== undefined) hosts.remove(host, loadOf(old));
  }
  const task = placeholderTask(service, running[0]?.slot ?? 1, now);
  const load = { ...loadOf(task), active: true };
  const ranking = rankingFor(view, task, filtersOf(task, view), now, unknownUse);
  const hostsOf = (some: readonly Task[]): LoadedNode[] =>
    some.flatMap(({ nodeId }) => hosts.host(nodeId) ?? []).filter(ranking.accepts);
  const resultOf = (all: readonly LoadedNode[], needed = all): ServiceNodes => ({
    serviceId: service.id,
    nodeIds: [...new Set(all)].map(({ node }) => node.id),
    needed: new Set(needed).size,
  });

  const present = isGlobal(service) ? [...hosts.hosts()].filter(ranking.accepts) : hostsOf(running);
  const replicas = service.spec.Mode.Replicated?.Replicas ?? 1;
  // The nodes are already known: all eligible ones for a global service, or the present ones if volumes or an owner tie the tasks to them.
  if (isGlobal(service) || (hasAffinity(view, task) && present.length >= replicas)) {
    for (const host of present) hosts.add(host, load);
    return resultOf(present);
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
  // The spare places only fetch the image, so they add no load.
  for (const host of picked.slice(replicas)) hosts.remove(host, load);
  // In these cases the scheduler may pass over nodes that have the image, so all candidates need it. Otherwise the first picks suffice.
  const needsAll =
    view.service(service.id) === undefined ||
    hasAffinity(view, task) ||
    ranking.usedOn !== undefined ||
    Boolean(task.spec.Placement?.Preferences?.length);
  return resultOf(
    [...present, ...earlier, ...picked],
    needsAll ? undefined : picked.slice(0, replicas),
  );
}
