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

function isScaledAway(view: View, service: Service | undefined, slot: number): boolean {
  if (service === undefined || slot <= Math.max(1, replicasOf(service))) return false;
  const hasTask = [...view.tasksOfService(service.id)].some(
    (task) => task.slot === slot && isWanted(task.desired),
  );
  return !hasTask && hasInterchangeableReplicas(view, service);
}

/** Returns the changes by which scaled-away replicas no longer wait for their volumes and bind mounts on a node that is being removed. */
export function unpinScaledAway(view: View, nodeId: string): readonly Change[] {
  const volumes = [...view.list('home')].flatMap((home) => {
    const copy = isDirectory(home.id) ? undefined : copyOn(home, nodeId);
    const users = copy?.users.filter((user) =>
      isScaledAway(view, serviceOfUser(view, user), slotOfUser(user)),
    );
    return copy && users?.length ? putHome(withScaledAway(home, copy, users)) : [];
  });
  const paths = [...view.list('hostPaths')].flatMap(({ id, paths: before }) => {
    const after = before.map((one) =>
      one.nodeId === nodeId && isScaledAway(view, view.serviceByName(id), one.slot)
        ? { ...one, isAbandoned: true as const }
        : one,
    );
    const isChanged = after.some((one, i) => one !== before[i]);
    return isChanged ? patchOf('hostPaths', id, { paths: after }) : [];
  });
  return [...volumes, ...paths];
}

/** Warns of the replicas that a scale starts without the data that they had. */
export function freshStartWarnings(view: View, service: Omit<Service, 'meta'>): readonly string[] {
  const { Name } = service.spec;
  const { paths = [] } = view.get('hostPaths', Name) ?? {};
  const warning = (slot: number, data: string, hostname: string): string =>
    `${Name}.${slot} starts without its earlier data: ${data} was on node ${hostname}, which was removed`;
  return claimantsOf(service)
    .slice(1)
    .flatMap((slot) => [
      ...ownClaimsOf(view, slot)
        .filter(({ isPinned }) => !isPinned)
        .flatMap(({ name, user }) =>
          homesOf(view.get('home', name))
            .filter(({ users, scaledAway }) => users.includes(user) && scaledAway?.includes(user))
            .map(({ hostname }) => warning(slot.slot, `volume ${name}`, hostname)),
        ),
      ...paths
        .filter((one) => one.slot === slot.slot && one.isAbandoned && !view.node(one.nodeId))
        .filter((one) => writtenPathsOf(slot).some(({ path }) => overlaps(path, one.path)))
        .map(({ path, hostname }) => warning(slot.slot, path, hostname)),
    ]);
}
