import { csiPluginOf } from '../../model/csi.ts';
import type { Task } from '../../model/objects.ts';
import type { ClusterVolume, PublishState, VolumePublication } from '../../model/volume.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { rejection } from './plan-node.ts';

/**
 * Plans where a CSI volume is published (attached): only on the nodes whose tasks use it. A volume of scope `single` leaves its
 * node completely before it comes to another node. Tasks of a drained volume are rejected, as in Swarm. The plan is idempotent: planning
 * again after its changes were applied changes nothing.
 */
export function planVolume(view: View, id: string, now: number): readonly Change[] {
  const volume = view.get('volume', id);
  if (volume === undefined) return [];
  const users = [...view.where('task', 'volume', id)];
  const rejected = volume.spec.Availability === 'drain' ? users.filter(isWantedTask) : [];
  const staying = users.filter((task) => !rejected.includes(task)).map(({ nodeId }) => nodeId);
  const publications = publicationsFor(volume, new Set(staying), view);
  const isSame =
    publications.length === volume.publications.length &&
    publications.every((one, i) => one === volume.publications[i]);
  return [
    ...rejected.map((task) =>
      rejection(task, 'volume', 'attached to volume which is being drained', now),
    ),
    ...(isSame ? [] : [patchOf('volume', id, { publications })]),
  ];
}

const isWantedTask = (task: Task): boolean => isWanted(task.desired);

function publicationsFor(
  { spec, publications }: ClusterVolume,
  used: ReadonlySet<string>,
  view: View,
): readonly VolumePublication[] {
  const pluginNodeOf = (nodeId: string): string | undefined =>
    csiPluginOf(view.node(nodeId)?.description?.csi, spec.Driver.Name)?.NodeID;
  const present = publications.map((one) =>
    nextPublication(one, {
      isUsed: used.has(one.nodeId),
      pluginNode: pluginNodeOf(one.nodeId),
      view,
    }),
  );
  const missing = [...used].filter((nodeId) => !present.some((one) => one.nodeId === nodeId));
  const additionsMax = spec.AccessMode.Scope === 'multi' ? missing.length : 1 - present.length;
  const added = missing.slice(0, Math.max(0, additionsMax)).map((nodeId): VolumePublication => {
    const pluginNode = pluginNodeOf(nodeId);
    return { nodeId, state: 'pending-publish', ...(pluginNode !== undefined && { pluginNode }) };
  });
  return [...present, ...added];
}

interface PublicationContext {
  readonly isUsed: boolean;
  readonly pluginNode: string | undefined;
  readonly view: View;
}

/**
 * Returns the next state of a volume's publication on one node. Once unpublishing has begun, it runs to the end: tasks that come back
 * wait until the volume is published again.
 */
function nextPublication(
  known: VolumePublication,
  { isUsed, pluginNode, view }: PublicationContext,
): VolumePublication {
  const { nodeId, state } = known;
  // The node's plugin may not have been running when the publication was created, so its node ID is recorded later.
  const isPluginNodeNew = known.pluginNode === undefined && pluginNode !== undefined;
  const publication = isPluginNodeNew ? { ...known, pluginNode } : known;
  if (state === 'pending-controller-unpublish') return publication;
  if (view.node(nodeId) === undefined)
    return withPublishState(publication, 'pending-controller-unpublish');
  if (state === 'pending-node-unpublish') return publication;
  if (state === 'published')
    return isUsed ? publication : withPublishState(publication, 'pending-node-unpublish');
  // The state is `pending-publish`. The controller may have begun to attach the volume under the old plugin node ID, so it must unpublish.
  const hasPluginNodeChanged = pluginNode !== undefined && pluginNode !== publication.pluginNode;
  return !isUsed || hasPluginNodeChanged
    ? withPublishState(publication, 'pending-controller-unpublish')
    : publication;
}

/** Returns the publication in a new state, without the error of the previous step. */
export function withPublishState(
  publication: VolumePublication,
  state: PublishState,
): VolumePublication {
  const { error: _, ...rest } = publication;
  return { ...rest, state };
}
