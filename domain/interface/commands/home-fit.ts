import { backupPlanOf } from '../../spec/labels/backup.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import {
  type Claimant,
  claimsOf,
  localClaimsOf,
  presentUsers,
  slotNameOf,
  slotsMounting,
  tasksUsing,
} from '../../orchestration/volume-placement/claims.ts';
import { copyOn, hostOfCopy } from '../../orchestration/volume-placement/copies.ts';
import {
  isDirectory,
  volumeDisplayName,
} from '../../orchestration/volume-placement/directories.ts';
import {
  type PinnedPath,
  pinnedPathsOf,
  unpinAdvice,
  movePathAdvice,
} from '../../orchestration/volume-placement/host-paths.ts';
import { fitObstacle } from '../../volumes/transfers/fit.ts';
import { refuse } from './home-checks.ts';

/**
 * Checks whether a local volume's users (the replicas that mount it) could run on the node that is to receive its data.
 * A `Home` is the swarm's record of a volume, and `homesOf` returns its copies that tasks use. A claim is one volume that a replica needs.
 * A pin ties a replica to the node on whose disk it has written to a bind mount.
 */

/**
 * Returns the volumes that must move together from a node, and their users. The group starts with the volume `name`. It grows by
 * every other volume on that node that a user of the group also needs.
 */
export function groupOf(
  view: View,
  name: string,
  nodeId: string,
): { readonly homes: readonly Home[]; readonly users: readonly Claimant[] } {
  const names = new Set([name]);
  const homes: Home[] = [];
  const users = new Map<string, Claimant>();
  // The loop also visits the names that it adds.
  for (const one of names) {
    const home = view.get('home', one);
    const copy = copyOn(home, nodeId);
    if (home === undefined || copy?.state !== 'live') continue;
    homes.push(home);
    for (const user of [...tasksUsing(view, one, nodeId), ...presentUsers(view, one, copy)]) {
      users.set(slotNameOf(user), user);
      for (const claim of claimsOf(view, user)) names.add(claim.name);
    }
  }
  return { homes, users: [...users.values()] };
}

/** Refuses a target on which the users, taken together, could not start. */
export function requireFit(...args: Parameters<typeof fitObstacle>): void {
  const obstacle = fitObstacle(...args);
  if (obstacle !== undefined) throw refuse(obstacle);
}

/** Refuses a move whose users would stay behind with their bind mounts. */
export function requireNoHostPath(view: View, users: readonly Claimant[], to: string): void {
  for (const user of users) {
    const pin = pinnedPathsOf(view, user).find(({ nodeId }) => nodeId !== to);
    if (pin)
      throw refuse(
        `${pathNeed(view, pin)}, and a move takes only volumes along. First scale it to 0, ${movePathAdvice(pin, hostOfNode(view, to))}. If it does not need them, ${unpinAdvice(pin)}`,
      );
  }
}

const pathNeed = (view: View, pin: PinnedPath): string =>
  `${pin.serviceName} also writes to ${pin.path} on node ${hostOfCopy(view, pin)}`;

/**
 * Checks a restore or an import that puts the volume on another node, `to`. As for a move, it throws if the volume's users could not
 * start on that node. Returns warnings about the users' other volumes and bind mounts that are not on that node yet.
 */
export function requireRehoming(
  view: View,
  home: Home,
  to: string,
  now: number,
): readonly string[] {
  const [old] = homesOf(home);
  if (old?.nodeId === to) return [];
  const recorded = old ? presentUsers(view, home.id, old) : [];
  const mounting = slotsMounting(view, home.id).filter((slot) =>
    claimsOf(view, slot).some(({ name }) => name === home.id),
  );
  const users = recorded.length > 0 ? recorded : mounting;
  // a task that already runs there has its capacity
  const present = new Set(tasksUsing(view, home.id, to).map(slotNameOf));
  const arriving = users.filter(
    (user) => !present.has(slotNameOf(user)) && !backupPlanOf(user.spec),
  );
  // A lost node's volumes and directories are restored one by one. Restoring a directory also moves what ties its replica to the old node,
  // so that tie must not count against the target. The last argument of `requireFit` requests this.
  const hasDirectory = (user: Claimant): boolean =>
    claimsOf(view, user).some(({ name }) => isDirectory(name));
  requireFit(view, arriving, to, now, arriving.some(hasDirectory));
  const warnings = users.flatMap((user) => [
    ...distantVolumeWarnings(view, user, home.id, to),
    ...distantPathWarnings(view, user, to),
  ]);
  return [...new Set(warnings)];
}

const distantPathWarnings = (view: View, user: Claimant, to: string): readonly string[] =>
  pinnedPathsOf(view, user)
    .filter(({ nodeId }) => nodeId !== to)
    .map(
      (pin) =>
        `${pathNeed(view, pin)}: it waits until you ${movePathAdvice(pin, hostOfNode(view, to))}, or ${unpinAdvice(pin)}`,
    );

/** Returns warnings about the user's other volumes that are not on the target. Throws if the user could run where such a volume is. */
function distantVolumeWarnings(
  view: View,
  user: Claimant,
  name: string,
  to: string,
): readonly string[] {
  return localClaimsOf(view, user).flatMap((claim) => {
    const homes = homesOf(view.get('home', claim.name));
    const [other] = homes;
    const isThere = homes.some(({ nodeId }) => nodeId === to);
    if (claim.name === name || !claim.isPinned || other === undefined || isThere) return [];
    // A `blank` copy is an empty anonymous volume. The replica gives it up as soon as the copy's node has confirmed that it is empty.
    if (other.blank && isNodeUp(view, other.nodeId)) return [];
    const needs = `${user.serviceName} also needs volume ${volumeDisplayName(claim.name)}, which is on node ${hostOfCopy(view, other)}`;
    const canRunThere =
      other.state === 'live' &&
      isNodeUp(view, other.nodeId) &&
      view.node(other.nodeId)?.spec.Availability === 'active';
    if (canRunThere && !isDirectory(claim.name))
      throw refuse(`${needs}: choose that node, and then move both with "natswarm volume move"`);
    return `${needs}: it waits until you restore or move that to node ${hostOfNode(view, to)} too`;
  });
}
