/*
 * The deletions that follow `natswarm stack rm --volumes`. Each node gets a `Cleanup`, which stays in the state until the node has carried
 * it out, so it outlasts a node that is down and a change of the leader. The rules:
 *
 * 1. A node deletes only listed copies, and only while they have the listed data.
 * 2. A copy is dropped from the list, and kept, as soon as its volume is wanted again.
 * 3. Nothing is deleted while a task of the removed stack, or a backup of a listed volume, may still run on the node. A task could create
 *    the volume again, and a backup could save half of the files.
 * 4. A node that is down, or runs an earlier release, is waited for. The cleanup of a removed node is dropped.
 */
import { daemonFault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import { sameData } from '../../common/same-data.ts';
import { compact } from '../../common/compact.ts';
import type { Cleanup, ListedCopy } from '../../model/cleanup.ts';
import type { Task } from '../../model/objects.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { volumesSavedBy } from '../../spec/labels/backup.ts';
import { stackOf } from '../../spec/labels/stack.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { levelOf, teamsLevel } from '../../store/format/levels.ts';
import { hostOfNode, isNodeUp } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { wantedVolumes } from './stack-volumes.ts';

/** Returns the change that adds a node's cleanup, or extends an unfinished one. Throws if the node has too many. */
export function cleanupRequested(
  view: View,
  { nodeId, stack, removedAt, copies }: Omit<Cleanup, 'id' | 'meta'>,
): Change {
  const id = `${nodeId}/${stack}`;
  const pending = [...view.where('cleanup', 'node', nodeId)];
  const earlier = (view.get('cleanup', id)?.copies ?? []).filter(
    ({ name }) => !copies.some((copy) => copy.name === name),
  );
  const others = pending.filter((one) => one.id !== id);
  const all = [...earlier, ...copies];
  // Each cleanup counts once for its builds, and once for each copy.
  const count = [...others, { copies: all }].reduce((sum, one) => sum + 1 + one.copies.length, 0);
  if (count > limits.pendingDeletionsMax)
    throw daemonFault(
      'ResourceExhausted',
      `node ${hostOfNode(view, nodeId)} has too many pending deletions: bring it back, upgrade it, or remove it with "docker node rm"`,
    );
  return { op: 'put', kind: 'cleanup', object: { id, nodeId, stack, removedAt, copies: all } };
}

/** Returns the changes that drop the cleanups of removed nodes (rule 4), and the copies that are wanted again (rule 2). */
export function planCleanups(view: View): readonly Change[] {
  const cleanups = [...view.list('cleanup')];
  const hasCopies = cleanups.some(({ copies }) => copies.length > 0);
  const isWanted = hasCopies ? wantedVolumes(view) : () => false;
  return cleanups.flatMap(({ id, nodeId, copies }): readonly Change[] => {
    if (view.node(nodeId) === undefined) return [{ op: 'delete', kind: 'cleanup', id }];
    const unwanted = copies.filter(({ volume }) => !isWanted(volume));
    return unwanted.length < copies.length ? [patchOf('cleanup', id, { copies: unwanted })] : [];
  });
}

/** Returns why the node cannot be asked about a stack's volumes and builds, or undefined if it can (rule 4). */
export function nodeObstacle(view: View, nodeId: string): 'down' | 'outdated' | undefined {
  if (!isNodeUp(view, nodeId)) return 'down';
  return levelOf(view.node(nodeId)?.description) < teamsLevel ? 'outdated' : undefined;
}

/** Returns what the cleanup waits for (rules 3 and 4), or undefined if its node may delete now. */
export function cleanupObstacle(
  view: View,
  { nodeId, stack, copies }: Cleanup,
): 'down' | 'outdated' | 'tasks' | undefined {
  const isOfRemovedStack = (task: Task): boolean =>
    stackOf(task.serviceLabels) === stack && view.service(task.serviceId) === undefined;
  const savesListedVolume = ({ spec }: Task): boolean =>
    volumesSavedBy(spec).some((name) => copies.some(({ volume }) => volume === name));
  const hasTasks = [...view.tasksOfNode(nodeId)].some(
    (task) => isLiveOnNode(task) && (isOfRemovedStack(task) || savesListedVolume(task)),
  );
  return nodeObstacle(view, nodeId) ?? (hasTasks ? 'tasks' : undefined);
}

/** The result of one attempt on a node. */
export interface CleanupProgress {
  /** The listed copies that no longer exist. */
  readonly gone: readonly ListedCopy[];
  readonly areBuildsGone: boolean;
  readonly error?: string | undefined;
}

/** Records an attempt. It is ignored if the cleanup has changed meanwhile; the next attempt then finds what is already deleted. */
export function cleanupAdvanced(
  view: View,
  cleanup: Cleanup,
  { gone, areBuildsGone, error }: CleanupProgress,
): readonly Change[] {
  const { id, meta } = cleanup;
  if (view.get('cleanup', id)?.meta.version !== meta.version) return [];
  const copies = cleanup.copies.filter((copy) => !gone.includes(copy));
  if (copies.length === 0 && areBuildsGone) return [{ op: 'delete', kind: 'cleanup', id }];
  const isUnchanged = sameData(compact({ ...cleanup, copies, error }), cleanup);
  return isUnchanged ? [] : [patchOf('cleanup', id, { copies, error })];
}
