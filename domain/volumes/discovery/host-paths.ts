import { firstStartLevel, levelOf } from '../../store/format/levels.ts';
import { limits } from '../../common/limits.ts';
import type { HostPath, PathStorage } from '../../model/host-path.ts';
import { isOutdated } from '../../model/node-state.ts';
import type { Service, Task } from '../../model/objects.ts';
import { awaitsStart, endedUnstarted } from '../../model/task-phase.ts';
import { sameData } from '../../common/same-data.ts';
import { compact } from '../../common/compact.ts';
import { isMemberSpec } from '../../spec/labels/quorum.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { dataPathsOf } from '../../orchestration/volume-placement/bound-data.ts';
import { directoryNamesOf } from '../../orchestration/volume-placement/directories.ts';
import { overlaps, writtenPathsOf } from '../../orchestration/volume-placement/host-paths.ts';
import { isPerSlot } from '../../orchestration/volume-placement/interchangeable.ts';

/*
 * Records which node has the files of each replica's writable bind mounts (its host paths), so that the replica stays there. The rules:
 *
 * 1. A path is recorded once its task has started, and the node has reported that the path is on a local disk. A node with an outdated
 *    natswarm cannot report, so its paths count as local. Otherwise an update that waits for the node's upgrade would move the replica
 *    before the first report. A container writes before it is healthy, so the record is made while the task is `starting`. The record
 *    names that task in `firstTask`, and is dropped if the start fails.
 * 2. The path must belong to one replica alone. Replicas that mount the same path are interchangeable, unless they are database members.
 * 3. The record follows the replica under every policy, so that it is never outdated when a label changes.
 * 4. A path that the label `natswarm.directories` lists is not recorded here. Such a path has a volume record, which commands can move.
 * 5. A record outlasts the replica, the mount and the service, so that a scale-up, a rollback and a new deploy find the files again.
 */

/** Reports cheaply whether the service can have host path records. */
export const mayHaveHostPaths = ({ spec }: Service): boolean =>
  spec.Mode?.Replicated !== undefined && dataPathsOf(spec.TaskTemplate).length > 0;

const recordedFor = (view: View, name: string): readonly HostPath[] =>
  view.get('hostPaths', name)?.paths ?? [];

/** The paths that a started task writes to, and that no other replica shares. */
export interface PathUse {
  readonly task: Task;
  readonly paths: readonly string[];
}

/**
 * Reports whether the task is starting or running. A task that is being evicted (`displaced`) does not count, so that it cannot take back
 * a path that a user has assigned to another node.
 */
const isStarted = ({ desired, displaced, status }: Task): boolean =>
  isWanted(desired) && !displaced && (status.state === 'starting' || status.state === 'running');

/** Returns the written paths that belong to this replica alone (rule 2). A recorded replica keeps them after the service is scaled up. */
function ownPathsOf(view: View, { spec }: Service, task: Task): readonly string[] {
  const ownsAll =
    spec.Mode.Replicated?.Replicas === 1 ||
    isMemberSpec(spec) ||
    recordedFor(view, spec.Name).some(({ slot }) => slot === task.slot);
  const own = writtenPathsOf(task).filter(({ source }) => ownsAll || isPerSlot(source, task));
  return [...new Set(own.map(({ path }) => path))]
    .filter((path) => path.length <= limits.hostPathLengthMax)
    .slice(0, limits.directoriesMax);
}

/** Returns, for each replica, its newest started task with the paths that belong to that replica alone. */
export function pathUsesOf(view: View, service: Service): readonly PathUse[] {
  const started = [...view.tasksOfService(service.id)]
    .filter(isStarted)
    .sort((a, b) => a.meta.createdAt - b.meta.createdAt);
  return [...new Map(started.map((task) => [task.slot, task])).values()]
    .map((task) => ({ task, paths: ownPathsOf(view, service, task) }))
    .filter(({ paths }) => paths.length > 0);
}

/** What the task's node has reported about one of its paths. */
export type StorageReports = (task: Task, path: string) => PathStorage;

/**
 * Returns the changes that update the host path records, and that delete the oldest records of removed services.
 * @param services those for which `mayHaveHostPaths` holds
 */
export function planHostPaths(
  view: View,
  services: readonly Service[],
  storageOf: StorageReports,
): readonly Change[] {
  const uses = new Map(services.map((service) => [service.spec.Name, pathUsesOf(view, service)]));
  const stored = [...view.list('hostPaths')];
  const expired = stored
    .filter(({ id }) => view.serviceByName(id) === undefined)
    .sort((a, b) => b.meta.updatedAt - a.meta.updatedAt)
    .slice(limits.removedHostPathsMax);
  return [...new Set([...uses.keys(), ...stored.map(({ id }) => id)])].flatMap(
    (id): readonly Change[] => {
      const isExpired = expired.some((one) => one.id === id);
      const paths = isExpired ? [] : nextPaths(view, id, uses.get(id) ?? [], storageOf);
      if (sameData(paths, recordedFor(view, id))) return [];
      return paths.length > 0
        ? [{ op: 'put', kind: 'hostPaths', object: { id, paths } }]
        : [{ op: 'delete', kind: 'hostPaths', id }];
    },
  );
}

/**
 * Returns a service's updated records. The user's decision to give up a node's files (`isAbandoned`) ends when that node is active again.
 * Only paths whose storage is `local` are recorded; `other` removes the record.
 */
function nextPaths(
  view: View,
  name: string,
  uses: readonly PathUse[],
  storageOf: StorageReports,
): readonly HostPath[] {
  const service = view.serviceByName(name);
  // Once a record's service and node are both gone, nobody waits for its files.
  const isStillNeeded = ({ nodeId }: HostPath): boolean =>
    view.node(nodeId) !== undefined || service !== undefined;
  const reclaimedIfActive = (record: HostPath): HostPath => {
    const isActive = view.node(record.nodeId)?.spec.Availability === 'active';
    return isActive ? compact({ ...record, isAbandoned: undefined }) : record;
  };
  let records = recordedFor(view, name)
    .filter(isStillNeeded)
    .flatMap((record) => afterFirstTask(view, record))
    .map(reclaimedIfActive);
  const isTracked = (Source: string): boolean =>
    directoryNamesOf(service?.spec.Labels, [{ Type: 'bind', Source }]).length > 0;
  const storageFor = (task: Task, path: string): PathStorage => {
    if (isTracked(path)) return 'other';
    return isOutdated(view.node(task.nodeId)) ? 'local' : storageOf(task, path);
  };
  for (const { task, paths } of uses)
    for (const path of paths) records = withUse(view, records, task, path, storageFor(task, path));
  return bounded(records, uses);
}

/**
 * Follows the task for which the record was made (rule 1). The record is dropped if that task could not start, and stays provisional
 * while it is starting. Otherwise it becomes permanent, even if the task was deleted, because it may have started before that.
 */
function afterFirstTask(view: View, record: HostPath): readonly HostPath[] {
  const task = view.task(record.firstTask ?? '');
  if (task && endedUnstarted(task)) return [];
  return [task && awaitsStart(task) ? record : compact({ ...record, firstTask: undefined })];
}

/** Returns the records updated for a task's use of one path. Overlapping records of its slot on other nodes are dropped. */
function withUse(
  view: View,
  records: readonly HostPath[],
  task: Task,
  path: string,
  storage: PathStorage,
): HostPath[] {
  const { id, slot, nodeId } = task;
  const isSame = (one: HostPath): boolean => one.slot === slot && one.path === path;
  const isSuperseded = (one: HostPath): boolean => {
    // On this node, the path has turned out not to be on a local disk, or is now tracked like a volume.
    if (one.nodeId === nodeId) return isSame(one) && storage === 'other';
    // The replica has left the other node, and now writes these files here.
    return one.slot === slot && overlaps(one.path, path);
  };
  const remaining = records.filter((one) => !isSuperseded(one));
  if (storage !== 'local' || remaining.some(isSame)) return remaining;
  // The record names a task that has not started yet, so that it can be dropped if the start fails. All managers must support that.
  const isProvisional = awaitsStart(task) && levelOf(view.cluster()) >= firstStartLevel;
  const record = { slot, path, nodeId, hostname: hostOfNode(view, nodeId) };
  return [...remaining, isProvisional ? { ...record, firstTask: id } : record];
}

/** Limits the number of records. The oldest records that no task uses are dropped first, and then the newest remaining records. */
function bounded(records: readonly HostPath[], uses: readonly PathUse[]): HostPath[] {
  const isUnused = ({ slot, path }: HostPath): boolean =>
    !uses.some(({ task, paths }) => task.slot === slot && paths.includes(path));
  const excess = records.length - limits.hostPathsMax;
  const dropped = excess > 0 ? records.filter(isUnused).slice(0, excess) : [];
  return records.filter((one) => !dropped.includes(one)).slice(0, limits.hostPathsMax);
}

/** Returns the changes that mark a node's host paths as abandoned, so that their replicas may run elsewhere. */
export const abandonedOn = (view: View, nodeId: string): readonly Change[] =>
  [...view.list('hostPaths')]
    .filter(({ paths }) => paths.some((one) => one.nodeId === nodeId))
    .map(({ id, paths }) =>
      patchOf('hostPaths', id, {
        paths: paths.map((one) =>
          one.nodeId === nodeId ? { ...one, isAbandoned: true as const } : one,
        ),
      }),
    );
