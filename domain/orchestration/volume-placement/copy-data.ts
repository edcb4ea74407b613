/**
 * Finds the data of the replica that a `natswarm run` copies. Most of it needs no work here: the scheduler places a copy by the volume
 * claims of its original (`claims.ts`).
 */
import { Fault } from '../../common/errors.ts';
import { isWanted } from '../../common/task-state.ts';
import { listed } from '../../common/words.ts';
import { type Service, type Task, taskName } from '../../model/objects.ts';
import { asOriginal } from '../../model/service-copy.ts';
import type { Mount } from '../../model/spec.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { anonymousPathOf, anonymousVolumeName } from '../../spec/labels/volume.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import {
  anonymousHomesOf,
  type Claimant,
  firstSlotOf,
  isMountedOver,
  localMountsOf,
  ownClaimsOf,
  stableName,
} from './claims.ts';
import { cleanPath } from './directories.ts';
import { pinnedPathsOf, writtenPathsOf } from './host-paths.ts';
import { persistentPathsOf, unnamedProblem } from './kept-paths.ts';
import { conditionOf, onNode } from './notices.ts';

/** The replica that a copy stands in for. */
export interface Replica {
  readonly slot: Claimant;
  /** Its latest task that has got a node, if any. */
  readonly task: Task | undefined;
}

/** Returns the service's lowest replica that should run, or else its first slot. Among equals, it prefers one on a usable node. */
export function replicaToCopy(view: View, service: Service): Replica {
  const first = firstSlotOf(service);
  const tasks = [...view.tasksOfService(service.id)];
  const wantedSlots = tasks.filter(({ desired }) => isWanted(desired)).map(({ slot }) => slot);
  const slot = wantedSlots.toSorted((a, b) => a - b)[0] ?? first.slot;
  const placed = tasks
    .filter((task) => task.slot === slot && task.nodeId !== '')
    .toSorted((a, b) => b.meta.createdAt - a.meta.createdAt);
  const isUsable = ({ desired, nodeId }: Task): boolean =>
    isWanted(desired) && conditionOf(view.node(nodeId)) === undefined;
  return { slot: asOriginal({ ...first, slot }), task: placed.find(isUsable) ?? placed[0] };
}

/**
 * Returns the replica's mounts, in which the anonymous volumes that it keeps have their names. Throws if such a volume has no name yet,
 * because the copy would get an empty one.
 */
export function mountsOfCopy(view: View, { slot, task }: Replica): readonly Mount[] {
  const declared = slot.spec.ContainerSpec.Mounts ?? [];
  const paths = new Set([
    ...anonymousHomesOf(view, slot).map(({ id }) => anonymousPathOf(id)),
    ...(task ? persistentPathsOf(task) : []).filter((path) => !isMountedOver(slot.spec, path)),
  ]);
  const kept = [...paths].map((Target): Mount => {
    const Source = anonymousVolumeName(slot, Target);
    const problem = task && unnamedProblem(view, Source, task.nodeId);
    if (problem) throw new Fault('FailedPrecondition', `cannot mount volume ${Source}: ${problem}`);
    const options = declared.find((mount) => cleanPath(mount.Target ?? '') === Target);
    return { ...options, Type: 'volume', Source, Target };
  });
  return [...declared.filter(({ Target = '' }) => !paths.has(cleanPath(Target))), ...kept];
}

/**
 * Returns the node with local data of which the swarm has no record, such as that of a global service. It is the node of the replica's
 * task. Throws if that node starts no tasks.
 * @param copy the copy's slot, with all its mounts
 */
export function nodeOfUntrackedData(
  view: View,
  copy: Claimant,
  { task }: Replica,
): string | undefined {
  const hasLocalData = localMountsOf(copy.spec).length + writtenPathsOf(copy).length > 0;
  const isTracked = ownClaimsOf(view, copy).length + pinnedPathsOf(view, copy).length > 0;
  if (task === undefined || !hasLocalData || isTracked) return undefined;
  const condition = conditionOf(view.node(task.nodeId));
  if (condition === undefined) return task.nodeId;
  const where = onNode(hostOfNode(view, task.nodeId), condition);
  throw new Fault('FailedPrecondition', `the data of ${task.serviceName} is ${where}`);
}

/** Returns the volumes and host paths that a slot may write to, as messages name them. */
function writtenDataOf(slot: Claimant): readonly string[] {
  const volumes = (slot.spec.ContainerSpec?.Mounts ?? []).flatMap(({ Type, Source, ReadOnly }) =>
    (Type === 'volume' || Type === 'cluster') && Source && !ReadOnly
      ? stableName(Source, slot) || Source
      : [],
  );
  return [
    ...volumes.map((name) => `volume ${name}`),
    ...writtenPathsOf(slot).map(({ path }) => path),
  ];
}

/** Returns what a task may write to, including the anonymous volumes that it keeps or borrows. */
const writtenDataOfTask = (task: Task): readonly string[] => [
  ...writtenDataOf(task),
  ...persistentPathsOf(task).map((path) => `volume ${anonymousVolumeName(task, path)}`),
  ...(task.volumesFrom ?? []).flatMap(({ Source, ReadOnly }) =>
    ReadOnly ? [] : `volume ${Source}`,
  ),
];

/** The number of tasks that a warning names. */
const writersShownMax = 3;

/** Returns a warning for each volume or host path that both the copy and a present task may write to. */
export function writerWarnings(view: View, copy: Claimant): readonly string[] {
  const shared = new Set(writtenDataOf(copy));
  if (shared.size === 0) return [];
  const uses = [...view.list('task')]
    .filter(isLiveOnNode)
    .flatMap((task) => writtenDataOfTask(task).map((data) => ({ data, writer: taskName(task) })))
    .filter(({ data }) => shared.has(data));
  return [...Map.groupBy(uses, ({ data }) => data)].map(([data, ofData]) => {
    const writers = [...new Set(ofData.map(({ writer }) => writer))].toSorted();
    const others = writers.splice(writersShownMax).length;
    const named = listed(others > 0 ? [...writers, `${others} more`] : writers);
    return `${data} is also mounted writable by ${named}. Two writers can corrupt its data`;
  });
}
