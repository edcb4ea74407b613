import type { Task } from '../model/objects.ts';
import type { Mount } from '../model/spec.ts';
import { engineLabels, sharesVolumes, volumeSourcesIn } from '../spec/engine-labels.ts';
import { anonymousVolumeName } from '../spec/volume-labels.ts';
import type { View } from '../store/view.ts';
import type { Wait } from '../volumes/homes.ts';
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

export function volumesFrom(view: View, task: Task): VolumesFrom | Wait {
  const sources = volumeSourcesIn(task.spec.ContainerSpec.Labels);
  const isPreassigned = sources.length > 0 && task.nodeId !== '';
  const required = isPreassigned ? [onNode(({ id }) => id === task.nodeId, '')] : [];
  const preferred: Filter[] = [];
  const mounts = new Map<string, Mount>();
  for (const { name, isReadOnly } of sources) {
    const all = [...view.tasksOfService(view.serviceByName(name)?.id ?? '')];
    const isUnplaced = all.length === 0 || all.some(({ nodeId }) => nodeId === '');
    const [source] = all
      .filter(({ nodeId }) => !isPreassigned || nodeId === task.nodeId)
      .toSorted((a, b) => a.slot - b.slot || b.meta.createdAt - a.meta.createdAt);
    if (source === undefined && !isUnplaced) continue;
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
