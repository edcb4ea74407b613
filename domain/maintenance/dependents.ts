import { isGlobal, isJob } from '../model/mode.ts';
import type { Node, Service, Task } from '../model/objects.ts';
import { templateFrom } from '../model/template.ts';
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

/**
 * Returns the data on a node that no volume move takes along, by its path or volume name. There are four groups:
 * - `mounts`: services' mounts of this node's data that a move does not cover;
 * - `copies`: leftover copies of tracked volumes;
 * - `unnamed`: anonymous volumes that cannot be moved yet;
 * - `others`: local volumes that the swarm does not track.
 * @param present the node's named volumes, and whether each is on shared storage
 */
export function unmovableData(
  view: View,
  nodeId: string,
  present: ReadonlyMap<string, boolean>,
): readonly { readonly name: string; readonly reason: string }[] {
  const node = view.node(nodeId) as Node;
  // A service without tasks may have run wherever its constraints allow.
  const services = [...view.list('service')].filter((service) => {
    if (pinnedPathsOfService(view, service).some((pin) => pin.nodeId === nodeId)) return true;
    const tasks = [...view.tasksOfService(service.id)];
    return tasks.length > 0
      ? tasks.some((task) => task.nodeId === nodeId)
      : isAllowedOn(service, node);
  });
  const mounts = services.flatMap((service) =>
    mountsOf(service).flatMap((mount) => {
      const reason = reasonFor(view, service, mount);
      const isElsewhere = mount.Type === 'cluster' || isOnNetwork(view, mount);
      return reason && !isElsewhere
        ? { name: mount.Source || mount.Target || '', reason: `${reason} (${service.spec.Name})` }
        : [];
    }),
  );
  // A move takes only a volume's home (the copy that tasks use). That leaves other copies, the anonymous volumes of removed services,
  // and directories that nothing mounts. A `moved` copy is harmless, because its data is on another node already.
  const copies = [...view.list('home')].flatMap((home) =>
    home.copies
      .filter((copy) => copy.nodeId === nodeId && holdsData(copy) && copy.state !== 'moved')
      .filter(
        (copy) =>
          !isHome(copy) ||
          isOrphanedVolume(view, home) ||
          (isDirectory(home.id) && slotsMounting(view, home.id).length === 0),
      )
      .map(() => ({
        name: volumeDisplayName(home.id),
        reason: 'a leftover copy, whose data no other node has',
      })),
  );
  const known = new Set([
    ...mounts.map(({ name }) => name),
    ...[...view.list('home')].flatMap((home) =>
      home.copies.flatMap((copy) => (copy.nodeId === nodeId ? volumeOfCopy(home, copy) : [])),
    ),
  ]);
  const others = [...present].flatMap(([name, isShared]) =>
    isShared || known.has(name) ? [] : { name, reason: 'a volume that the swarm does not track' },
  );
  // An anonymous volume may get its name only when its present container ends, and cannot be moved before.
  const unnamed = volumesOn(view, nodeId).flatMap((name) => {
    const problem = unnamedProblem(view, name, nodeId);
    return problem ? { name, reason: `this one needs no copy or --abandon, but ${problem}` } : [];
  });
  return [...mounts, ...copies, ...unnamed, ...others];
}
