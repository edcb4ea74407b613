import { compareText } from '../ids.ts';
import { isGlobal } from '../model/mode.ts';
import type { Service, Task } from '../model/objects.ts';
import type { Mount } from '../model/spec.ts';
import { engineLabels, sharesVolumes, volumeSourcesIn } from '../spec/engine-labels.ts';
import { anonymousVolumeName } from '../spec/volume-labels.ts';
import type { View } from '../store/view.ts';
import { constraintsAllow, type Wait } from '../volumes/homes.ts';
import { conditionOf } from '../volumes/notices.ts';
import { type Filter, onNode } from './filter.ts';

/*
 * A task may mount the anonymous volumes of other services, its sources. Only a source's node knows the `VOLUME`s of its image:
 *
 * 1. The task waits until the newest task in the source's first slot has started, and has reported its volumes.
 * 2. It runs on that node if there are any. Otherwise it only prefers that node, where bind mounts have the same files.
 * 3. A task of a global service cannot choose. It mounts the volumes of a source on its own node, if there is one.
 */

export interface VolumesFrom {
  readonly required: readonly Filter[];
  readonly preferred: readonly Filter[];
  readonly mounts: readonly Mount[];
}

const hasStarted = ({ runningAt, status }: Task): boolean =>
  runningAt !== undefined || status.state === 'running' || status.state === 'complete';

/** The tasks of a source whose volumes `task` could mount, the best first. */
function candidates(view: View, task: Task, source: Service): readonly Task[] {
  const all = [...view.tasksOfService(source.id)].toSorted(
    (a, b) => a.slot - b.slot || b.meta.createdAt - a.meta.createdAt,
  );
  if (task.nodeId !== '') return all.filter(({ nodeId }) => [task.nodeId, ''].includes(nodeId));
  if (!isGlobal(source)) return all;
  const isUsable = ({ nodeId }: Task): boolean => {
    const node = view.node(nodeId);
    return node !== undefined && conditionOf(node) === undefined && constraintsAllow(task, node);
  };
  // a fixed order of nodes, so that a restarted task finds the same data
  return all.filter(isUsable).toSorted((a, b) => compareText(a.nodeId, b.nodeId));
}

export function volumesFrom(view: View, task: Task): VolumesFrom | Wait {
  const sources = volumeSourcesIn(task.spec.ContainerSpec.Labels);
  const isPreassigned = sources.length > 0 && task.nodeId !== '';
  const required = isPreassigned ? [onNode(({ id }) => id === task.nodeId, '')] : [];
  const preferred: Filter[] = [];
  const mounts = new Map<string, Mount>();
  for (const { name, isReadOnly } of sources) {
    const service = view.serviceByName(name);
    const [source] = service ? candidates(view, task, service) : [];
    const [anyTask] = view.tasksOfService(service?.id ?? '');
    if (isPreassigned && source === undefined && anyTask !== undefined) continue;
    if (source === undefined || !hasStarted(source))
      return { err: `waiting for service ${name} to run` };
    if (!sharesVolumes(source.spec.ContainerSpec.Labels))
      return { err: `waiting for service ${name} to run with ${engineLabels.sharesVolumes}=true` };
    const targets = source.status.container?.volumes ?? [];
    const filter = onNode(({ id }) => id === source.nodeId, `the volumes of ${name} are not on`);
    (targets.length > 0 ? required : preferred).push(filter);
    for (const Target of targets) {
      const Source = anonymousVolumeName(source, Target);
      mounts.set(Target, { Type: 'volume', Source, Target, ReadOnly: isReadOnly });
    }
  }
  return { required, preferred, mounts: [...mounts.values()] };
}
