import { compareText } from '../../common/ids.ts';
import { isGlobal } from '../../model/mode.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { Mount } from '../../model/spec.ts';
import { engineLabels, sharesVolumes, volumeSourcesIn } from '../../spec/labels/engine.ts';
import { anonymousVolumeName } from '../../spec/labels/volume.ts';
import { type Home, homesOf } from '../../store/homes.ts';
import type { View } from '../../store/view.ts';
import { anonymousHomesOf, firstSlotOf } from '../volume-placement/claims.ts';
import { copyOn } from '../volume-placement/copies.ts';
import { constraintsAllow, isWait, lockOn, type Wait } from '../volume-placement/homes.ts';
import { conditionOf } from '../volume-placement/notices.ts';
import { homeProblem } from '../volume-placement/outage.ts';
import { type Filter, onNode } from './filter.ts';

/*
 * Implements `natswarm.volumes.from`, which stands for Compose's `volumes_from`. A volume's "home" is the node with its data.
 * A task may mount the anonymous volumes of other services, its sources. Only a source's node knows the `VOLUME`s of its image:
 *
 * 1. The task waits until the newest task in the source's first slot has started, and has reported its volumes.
 * 2. The task runs on the recorded home of these volumes (../volume-placement/claims.ts pins it there). The source's task may have exited
 *    long before the volumes were moved, so the node of the source's task counts only for volumes that have no record.
 * 3. If the source has no anonymous volumes, the task only prefers the source's node, where bind mounts have the same files.
 * 4. A global service's task cannot choose its node, and is not pinned to volumes. It mounts only the volumes that are on its node.
 */

/** The result for the scheduler: filters that a node must pass, filters that a node should pass, and the mounts to add to the task. */
export interface VolumesFrom {
  readonly required: readonly Filter[];
  readonly preferred: readonly Filter[];
  readonly mounts: readonly Mount[];
}

const hasStarted = ({ runningAt, status }: Task): boolean =>
  runningAt !== undefined || status.state === 'running' || status.state === 'complete';

const isHomeOn = (home: Home, id: string): boolean =>
  homesOf(home).some(({ nodeId }) => nodeId === id);

/** Reports whether the anonymous volumes of the source's slot are on this node, or may yet be created there. */
function mayHaveVolumesOn(view: View, source: Task, nodeId: string): boolean {
  const homes = anonymousHomesOf(view, source);
  return homes.length > 0
    ? homes.some((home) => isHomeOn(home, nodeId))
    : [nodeId, ''].includes(source.nodeId);
}

/** Returns why a task of a global service must not open this volume on its node at present, or undefined if it may. */
function waitOnOwnNode(view: View, task: Task, home: Home): Wait | undefined {
  const copy = copyOn(home, task.nodeId);
  return (
    lockOn(view, task, home) ??
    (copy?.state === 'missing' ? { err: homeProblem(view, home.id, copy) } : undefined)
  );
}

/** Returns the tasks of a source whose volumes `task` could mount, the best first. */
function candidates(view: View, task: Task, source: Service): readonly Task[] {
  const all = [...view.tasksOfService(source.id)].toSorted(
    (a, b) => a.slot - b.slot || b.meta.createdAt - a.meta.createdAt,
  );
  if (task.nodeId !== '') return all.filter((one) => mayHaveVolumesOn(view, one, task.nodeId));
  if (!isGlobal(source)) return all;
  const isUsable = ({ nodeId }: Task): boolean => {
    const node = view.node(nodeId);
    return node !== undefined && conditionOf(node) === undefined && constraintsAllow(task, node);
  };
  // The nodes of a global source are sorted, so that a restarted task finds the same data
  return all.filter(isUsable).toSorted((a, b) => compareText(a.nodeId, b.nodeId));
}

/** Returns the mounts and node filters for a task that mounts other services' volumes, or what it has to wait for. */
export function volumesFrom(view: View, task: Task): VolumesFrom | Wait {
  const sources = volumeSourcesIn(task.spec.ContainerSpec.Labels);
  // Only a global service's task has a node before it is scheduled (rule 4).
  const isPreassigned = sources.length > 0 && task.nodeId !== '';
  const required = isPreassigned ? [onNode(({ id }) => id === task.nodeId, '')] : [];
  const preferred: Filter[] = [];
  const mounts = new Map<string, Mount>();
  for (const { name, isReadOnly } of sources) {
    const source = sourceTaskFor(view, task, name);
    if (source === undefined) continue;
    if (isWait(source)) return source;
    // These are the paths of the source's anonymous volumes, as its node has reported them.
    const targets = source.status.container?.volumes ?? [];
    const homes = anonymousHomesOf(view, source);
    const onAnyOf = (ids: readonly string[]): Filter =>
      onNode(({ id }) => ids.includes(id), `the volumes of ${name} are not on`);
    if (targets.length === 0) preferred.push(onAnyOf([source.nodeId]));
    for (const Target of targets) {
      const Source = anonymousVolumeName(source, Target);
      const home = homes.find(({ id }) => id === Source);
      if (isPreassigned && home) {
        if (!isHomeOn(home, task.nodeId)) continue;
        const wait = waitOnOwnNode(view, task, home);
        if (wait) return wait;
      }
      const nodeIds = home ? homesOf(home).map(({ nodeId }) => nodeId) : [source.nodeId];
      // a released volume has no home, and starts empty on any node
      if (nodeIds.length > 0) required.push(onAnyOf(nodeIds));
      mounts.set(Target, { Type: 'volume', Source, Target, ReadOnly: isReadOnly });
    }
  }
  return { required, preferred, mounts: [...mounts.values()] };
}

/**
 * Returns the task of the named service whose volumes `task` mounts, or a wait until that task has started (rule 1). Returns undefined if
 * a global service's task runs without these volumes, because they are on other nodes (rule 4).
 */
function sourceTaskFor(view: View, task: Task, name: string): Task | Wait | undefined {
  const service = view.serviceByName(name);
  const [source] = service ? candidates(view, task, service) : [];
  const [anyTask] = view.tasksOfService(service?.id ?? '');
  const isOnlyElsewhere = source === undefined && anyTask !== undefined;
  if (task.nodeId !== '' && isOnlyElsewhere) return undefined;
  if (source === undefined || !hasStarted(source))
    return { err: `waiting for service ${name} to run` };
  if (!sharesVolumes(source.spec.ContainerSpec.Labels))
    return { err: `waiting for service ${name} to run with ${engineLabels.sharesVolumes}=true` };
  return source;
}

/** Reports whether a source's volume has arrived on the node of a global service's task, which must restart to mount it. */
export function lacksSourceVolume(view: View, task: Task): boolean {
  // This runs for every node, so sources without volume records, such as global services, are ruled out first.
  const hasRecords = volumeSourcesIn(task.spec.ContainerSpec.Labels)
    .flatMap(({ name }) => view.serviceByName(name) ?? [])
    .some((source) => anonymousHomesOf(view, firstSlotOf(source)).length > 0);
  if (!hasRecords) return false;
  const shared = volumesFrom(view, task);
  const isMounted = ({ Source }: Mount): boolean =>
    (task.volumesFrom ?? []).some((mount) => mount.Source === Source);
  const isTracked = ({ Source = '' }: Mount): boolean => view.get('home', Source) !== undefined;
  return !isWait(shared) && !shared.mounts.filter(isTracked).every(isMounted);
}
