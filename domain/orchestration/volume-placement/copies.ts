import type { Node } from '../../model/objects.ts';
import type { CopyState, VolumeCopy } from '../../model/volume-home.ts';
import { compact } from '../../common/compact.ts';
import type { Change } from '../../store/changes.ts';
import { type Home, isHome, homesOf } from '../../store/homes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';

/**
 * Helpers for the record of a local volume (`Home`). The record lists the volume's copies on the nodes. A copy that tasks use is a home,
 * and a spare is a second Docker volume beside it, with incoming or replaced files. `CopyState` describes all states. A `live` copy is a
 * home, and a `found` one exists on a node but belongs to no slot (a replica of a service).
 */

/** Returns the volume's copies that are in this state. */
export const copiesIn = (home: Home | undefined, state: CopyState): readonly VolumeCopy[] =>
  home?.copies.filter((copy) => copy.state === state) ?? [];

/** Reports whether the copy was created for tasks that never started, so that it has no data. */
export const isUnused = ({ state, firstTasks }: VolumeCopy): boolean =>
  state === 'found' && firstTasks !== undefined;

/**
 * Reports whether an anonymous volume has had no files so far. Commands neither warn nor refuse because of such a copy.
 * Whether the copy still pins its replica is decided by a stricter rule, `pinsAsDatabase` in claims.ts.
 */
export const seemsBlank = ({ blank }: VolumeCopy): boolean =>
  blank === 'so-far' || blank === 'proven';

/** Returns the copies that may have data from before natswarm placed a task on them. */
export const foundCopies = (home: Home | undefined): readonly VolumeCopy[] =>
  copiesIn(home, 'found').filter((copy) => !isUnused(copy) && !seemsBlank(copy));

/** Reports whether the nodes of these copies all mount the data from a network file system, so that the copies do not differ. */
export const areOnNetwork = (copies: readonly VolumeCopy[]): boolean =>
  copies.every(({ isOnNetwork }) => isOnNetwork);

/** Returns the node's copy in the spare named `volume`, or in the volume itself if that is undefined. */
export const spareOf = (
  home: Home | undefined,
  nodeId: string,
  volume: string | undefined,
): VolumeCopy | undefined =>
  home?.copies.find((copy) => copy.nodeId === nodeId && copy.volume === volume);

/** Returns the copy that a task on this node would mount. */
export const copyOn = (home: Home | undefined, nodeId: string): VolumeCopy | undefined =>
  spareOf(home, nodeId, undefined);

/** Returns the name of the Docker volume that holds a copy. */
export const volumeOfCopy = ({ id }: Home, { volume = id }: VolumeCopy): string => volume;

/**
 * Returns the name for a new spare of a volume.
 * @param suffix unique among the transfers of this volume
 */
export const spareName = (volume: string, suffix: string): string =>
  `${volume.slice(0, 230)}.natswarm-${suffix.slice(-8)}`;

/** Reports whether the copy belongs to a transfer that has not completed. */
export const isUnfinished = ({ state }: VolumeCopy): boolean =>
  state === 'partial' || state === 'staged';

/** Returns the spares that hold overwritten files, oldest first. */
export const replacedSets = (home: Home): readonly VolumeCopy[] =>
  copiesIn(home, 'replaced').filter(({ volume, isPruned }) => volume && !isPruned);

/** Reports whether a user can make a leftover copy the home. */
export const isAdoptable = (copy: VolumeCopy): boolean =>
  !isHome(copy) && copy.state !== 'partial' && copy.erasingAt === undefined;

/** Returns the hostname of the copy's node, or the hostname recorded in the copy if the node is gone. */
export const hostOfCopy = (
  view: View,
  { nodeId, hostname }: Pick<VolumeCopy, 'nodeId' | 'hostname'>,
): string => view.node(nodeId)?.description?.hostname ?? hostname;

/** Returns the other ready nodes with the hostname of the copy's node. Such a node may be the same server, rejoined with a new ID. */
export const namesakesOf = (
  view: View,
  copy: Pick<VolumeCopy, 'nodeId' | 'hostname'>,
): readonly Node[] =>
  [...view.list('node')].filter(
    ({ id, status, description }) =>
      id !== copy.nodeId &&
      status.state === 'ready' &&
      description?.hostname === hostOfCopy(view, copy),
  );

/** Returns the argument that names the copy's node in a command: the hostname, or the node ID if another ready node has that hostname. */
export const nodeArgumentOf = (view: View, copy: VolumeCopy): string =>
  namesakesOf(view, copy).length > 0 ? copy.nodeId : hostOfCopy(view, copy);

/** Returns the entry for a copy on this node that has no users yet. */
export const newCopy = (view: View, nodeId: string, state: CopyState): VolumeCopy => ({
  nodeId,
  hostname: hostOfNode(view, nodeId),
  state,
  users: [],
});

/** Returns the record in its stored form, without metadata, undefined fields and flags that have ceased to apply. */
export function recordOf(home: Home): Home {
  // Once the volume has a home, the search of the nodes for it (`survey`) and a `volume release` are over.
  const clearedOnceHomed = homesOf(home).length > 0 && { survey: undefined, isReleased: undefined };
  const hasData = homesOf(home).some(({ confirmedAt }) => confirmedAt !== undefined);
  return compact({
    ...home,
    ...clearedOnceHomed,
    ...((hasData || home.isReleased || home.isShared) && { wasDeleted: undefined }),
    ...(home.backup && { backup: compact(home.backup) }),
    meta: undefined,
    copies: home.copies.map(compact),
  });
}

/** Returns the change that stores the volume's record. */
export const putHome = (home: Home): Change => ({
  op: 'put',
  kind: 'home',
  object: recordOf(home),
});

/** Returns the service name of each slot that has used the copy. */
export const servicesOfCopy = ({ users }: VolumeCopy): readonly string[] =>
  users.map((user) => user.slice(0, user.lastIndexOf('.')));
