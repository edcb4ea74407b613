/*
 * A user who scales a service down and then removes its spare nodes has given up the data of those replicas. If the service is scaled
 * up again, they start afresh, with a warning. The first slot always waits, because a scale to 0 only stops a service.
 */
import type { Service } from '../../model/objects.ts';
import { replicasOf } from '../../orchestration/planners/sleep.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import {
  type Claimant,
  claimantsOf,
  ownClaimsOf,
  serviceOfUser,
  slotOfUser,
} from '../../orchestration/volume-placement/claims.ts';
import { copyOn, putHome } from '../../orchestration/volume-placement/copies.ts';
import { isDirectory } from '../../orchestration/volume-placement/directories.ts';
import { overlaps, writtenPathsOf } from '../../orchestration/volume-placement/host-paths.ts';
import { hasInterchangeableReplicas } from '../../orchestration/volume-placement/interchangeable.ts';
import { withScaledAway } from '../../orchestration/volume-placement/lifecycle.ts';

/** Reports whether a scale-down has removed this replica (slot), and the service's other replicas can take its place. */
function isScaledAway(view: View, service: Service | undefined, slot: number): boolean {
  if (service === undefined || slot <= Math.max(1, replicasOf(service))) return false;
  const hasTask = [...view.tasksOfService(service.id)].some(
    (task) => task.slot === slot && isWanted(task.desired),
  );
  return !hasTask && hasInterchangeableReplicas(view, service);
}

/** Returns the changes by which scaled-away replicas no longer wait for their volumes and bind mounts on a node that is being removed. */
export function unpinScaledAway(view: View, nodeId: string): readonly Change[] {
  return [...unpinVolumes(view, nodeId), ...unpinHostPaths(view, nodeId)];
}

/** Marks the scaled-away replicas among the `users` of each volume's copy on the node. A `home` is a volume's record. */
function unpinVolumes(view: View, nodeId: string): readonly Change[] {
  return [...view.list('home')].flatMap((home) => {
    const copy = isDirectory(home.id) ? undefined : copyOn(home, nodeId);
    const users = copy?.users.filter((user) =>
      isScaledAway(view, serviceOfUser(view, user), slotOfUser(user)),
    );
    return copy && users?.length ? putHome(withScaledAway(home, copy, users)) : [];
  });
}

/** Marks the bind-mounted paths that scaled-away replicas have on the node as abandoned. A record's ID is its service's name. */
function unpinHostPaths(view: View, nodeId: string): readonly Change[] {
  return [...view.list('hostPaths')].flatMap(({ id, paths: before }) => {
    const after = before.map((one) =>
      one.nodeId === nodeId && isScaledAway(view, view.serviceByName(id), one.slot)
        ? { ...one, isAbandoned: true as const }
        : one,
    );
    const isChanged = after.some((one, i) => one !== before[i]);
    return isChanged ? patchOf('hostPaths', id, { paths: after }) : [];
  });
}

/** Warns of the replicas that a scale starts without the data that they had. */
export function freshStartWarnings(view: View, service: Omit<Service, 'meta'>): readonly string[] {
  const { Name } = service.spec;
  const laterReplicas = claimantsOf(service).slice(1);
  return laterReplicas.flatMap((replica) =>
    [...abandonedVolumes(view, replica), ...abandonedPaths(view, Name, replica)].map(
      ({ name, hostname }) =>
        `${Name}.${replica.slot} starts without its earlier data: ${name} was on node ${hostname}, which was removed`,
    ),
  );
}

/** A volume or path that a replica had on a removed node. */
interface AbandonedData {
  readonly name: string;
  readonly hostname: string;
}

/** Returns the volumes that the replica no longer waits for, because it was scaled away when their node was removed. */
function abandonedVolumes(view: View, replica: Claimant): readonly AbandonedData[] {
  const unpinnedClaims = ownClaimsOf(view, replica).filter(({ isPinned }) => !isPinned);
  return unpinnedClaims.flatMap(({ name, user }) =>
    homesOf(view.get('home', name))
      .filter(({ users, scaledAway }) => users.includes(user) && scaledAway?.includes(user))
      .map(({ hostname }) => ({ name: `volume ${name}`, hostname })),
  );
}

/** Returns the replica's abandoned paths on removed nodes, as far as it still mounts them. */
function abandonedPaths(
  view: View,
  serviceName: string,
  replica: Claimant,
): readonly AbandonedData[] {
  const { paths = [] } = view.get('hostPaths', serviceName) ?? {};
  return paths
    .filter((one) => one.slot === replica.slot && one.isAbandoned && !view.node(one.nodeId))
    .filter((one) => writtenPathsOf(replica).some(({ path }) => overlaps(path, one.path)))
    .map(({ path, hostname }) => ({ name: path, hostname }));
}
