import { isGlobal, isJob } from '../model/mode.ts';
import type { Node, Service, Task } from '../model/objects.ts';
import { templateFrom } from '../model/template.ts';
import type { VolumeHome } from '../model/volume-home.ts';
import { isOnNetwork, reasonFor } from '../volumes/recovery/uncovered.ts';
import { hasAffinity } from '../orchestration/scheduler/affinity.ts';
import { nodeMatches, parseConstraints } from '../spec/constraint.ts';
import { filtersOf } from '../orchestration/scheduler/filter.ts';
import { loadedNodes } from '../orchestration/scheduler/load.ts';
import { homesOf, isHome } from '../store/homes.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../common/task-state.ts';
import { isOrphanedVolume, slotsMounting } from '../orchestration/volume-placement/claims.ts';
import { volumeOfCopy } from '../orchestration/volume-placement/copies.ts';
import { isDirectory, volumeDisplayName } from '../orchestration/volume-placement/directories.ts';
import { pinnedPathsOfService } from '../orchestration/volume-placement/host-paths.ts';
import { unnamedProblem } from '../orchestration/volume-placement/kept-paths.ts';
import { mountsOf } from '../orchestration/volume-placement/mounts.ts';
import { holdsData } from '../orchestration/volume-placement/notices.ts';

/** Finds the services and the data that depend on one node, before it is rebooted or retired. */

/** A service that runs on the node, or that its constraints confine to it. */
export interface Tenant {
  readonly service: Service;
  /** The service's tasks that run on the node. */
  readonly tasks: readonly Task[];
  /**
   * - `stateless`: the tasks can move to another node.
   * - `pinned`: the tasks must run where their volumes are.
   * - `confined`: no other node accepts the tasks.
   * - `global`: the service is global, or is a job.
   */
  readonly kind: 'stateless' | 'pinned' | 'confined' | 'global';
}

const isAllowedOn = ({ spec }: Pick<Service, 'spec'>, node: Node): boolean =>
  nodeMatches(parseConstraints(spec.TaskTemplate.Placement?.Constraints ?? []), node);

/** Reports whether the service's constraints allow only this node, even if it cannot run there at the moment. */
const isConfinedTo = (view: View, service: Service, nodeId: string): boolean =>
  (service.spec.Mode.Replicated?.Replicas ?? 0) > 0 &&
  [...view.list('node')].every((node) => isAllowedOn(service, node) === (node.id === nodeId));

/** Returns the services that run on the node or are confined to it, each classified by whether its tasks can leave. */
export function tenantsOf(view: View, nodeId: string): readonly Tenant[] {
  const others = [...loadedNodes(view).byLoad()].filter(({ node }) => node.id !== nodeId);
  return [...view.list('service')].flatMap((service) => {
    const tasks = [...view.tasksOfService(service.id)].filter(
      (task) => task.nodeId === nodeId && isWanted(task.desired) && task.status.state === 'running',
    );
    const [first] = tasks;
    if (isConfinedTo(view, service, nodeId)) return { service, tasks, kind: 'confined' };
    if (first === undefined) return [];
    if (isGlobal(service) || isJob(service)) return { service, tasks, kind: 'global' };
    if (tasks.some((task) => hasAffinity(view, task))) return { service, tasks, kind: 'pinned' };
    // A replacement task would get the service's present spec, whose constraints may have changed without an update of the tasks.
    const filters = filtersOf({ ...first, ...templateFrom(service) }, view);
    const fits = others.some((host) => filters.every((filter) => filter.accepts(host)));
    return { service, tasks, kind: fits ? 'stateless' : 'confined' };
  });
}

/** Returns the names of the tracked local volumes whose live data is on this node. */
export const volumesOn = (view: View, nodeId: string): readonly string[] =>
  [...view.list('home')]
    .filter((home) => !isOrphanedVolume(view, home) && !isDirectory(home.id))
    .filter((home) => homesOf(home).some((copy) => copy.nodeId === nodeId && copy.state === 'live'))
    .map(({ id }) => id);

/** Returns the bind-mounted paths on the node's local disks that keep a replica there. */
export const pinnedPathsOn = (view: View, nodeId: string): readonly string[] =>
  [...view.list('service')]
    .flatMap((service) => pinnedPathsOfService(view, service))
    .flatMap((pin) => (pin.nodeId === nodeId ? pin.path : []));

/** Data that would be left behind on a node. */
interface Unmovable {
  /** A path or a volume's name. */
  readonly name: string;
  readonly reason: string;
}

/**
 * Returns the data on a node that no volume move takes along.
 * @param present the node's named volumes, and whether each is on shared storage
 */
export function unmovableData(
  view: View,
  nodeId: string,
  present: ReadonlyMap<string, boolean>,
): readonly Unmovable[] {
  const mounts = uncoveredMounts(view, nodeId);
  const copies = leftoverCopies(view, nodeId);
  const accountedFor = new Set([...mounts.map(({ name }) => name), ...trackedNames(view, nodeId)]);
  const untracked = [...present]
    .filter(([name, isShared]) => !isShared && !accountedFor.has(name))
    .map(([name]) => ({ name, reason: 'a volume that the swarm does not track' }));
  return [...mounts, ...copies, ...unnamedVolumes(view, nodeId), ...untracked];
}

/** Returns the services' mounts of this node's data that a move does not cover. */
function uncoveredMounts(view: View, nodeId: string): readonly Unmovable[] {
  const services = [...view.list('service')].filter((one) => mayHaveDataOn(view, one, nodeId));
  return services.flatMap((service) =>
    mountsOf(service).flatMap((mount) => {
      const reason = reasonFor(view, service, mount);
      const isElsewhere = mount.Type === 'cluster' || isOnNetwork(view, mount);
      if (!reason || isElsewhere) return [];
      const name = mount.Source || mount.Target || '';
      return { name, reason: `${reason} (${service.spec.Name})` };
    }),
  );
}

function mayHaveDataOn(view: View, service: Service, nodeId: string): boolean {
  if (pinnedPathsOfService(view, service).some((pin) => pin.nodeId === nodeId)) return true;
  const tasks = [...view.tasksOfService(service.id)];
  if (tasks.length > 0) return tasks.some((task) => task.nodeId === nodeId);
  // A service without tasks may have run wherever its constraints allow.
  return isAllowedOn(service, view.node(nodeId) as Node);
}

/** Returns the node's copies of tracked volumes that no service uses. A move takes only the copy that tasks use, the volume's "home". */
function leftoverCopies(view: View, nodeId: string): readonly Unmovable[] {
  return [...view.list('home')].flatMap((home) =>
    home.copies.flatMap((copy) => {
      // A `moved` copy is harmless, because its data is on another node already.
      if (copy.nodeId !== nodeId || !holdsData(copy) || copy.state === 'moved') return [];
      if (isHome(copy) && !isUnused(view, home)) return [];
      const name = volumeDisplayName(home.id);
      return { name, reason: 'a leftover copy, whose data no other node has' };
    }),
  );
}

/** Reports whether this is the anonymous volume of a removed service, or a directory that nothing mounts. */
function isUnused(view: View, home: VolumeHome): boolean {
  if (isOrphanedVolume(view, home)) return true;
  return isDirectory(home.id) && slotsMounting(view, home.id).length === 0;
}

/** Returns the names of the node's Docker volumes that are copies of tracked volumes. */
const trackedNames = (view: View, nodeId: string): readonly string[] =>
  [...view.list('home')].flatMap((home) =>
    home.copies.filter((copy) => copy.nodeId === nodeId).map((copy) => volumeOfCopy(home, copy)),
  );

/** Returns the anonymous volumes that cannot be moved yet, because they get their names only when their present containers exit. */
function unnamedVolumes(view: View, nodeId: string): readonly Unmovable[] {
  return volumesOn(view, nodeId).flatMap((name) => {
    const problem = unnamedProblem(view, name, nodeId);
    return problem ? { name, reason: `this one needs no copy or --abandon, but ${problem}` } : [];
  });
}
