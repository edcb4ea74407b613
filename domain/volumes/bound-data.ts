import { listIn } from '../kinds/kind.ts';
import type { Service, Task } from '../model/objects.ts';
import type { Mount, TaskSpec } from '../model/spec.ts';
import type { View } from '../store/view.ts';
import { volumePolicyOf } from './claims.ts';
import { holdsNoData } from './directories.ts';
import { isRebooting } from '../spec/reboot-labels.ts';

/** Data in bind mounts that the swarm does not track. A drain leaves it behind unless it pins its replica (`host-paths.ts`), but a reboot has no reason to. */

export const dataPathsOf = (spec: TaskSpec | undefined): readonly string[] =>
  listIn<Mount>(spec?.ContainerSpec?.Mounts).flatMap(({ Type, Source = '', ReadOnly }) =>
    Type === 'bind' && !ReadOnly && !holdsNoData(Source) ? Source : [],
  );

export const hasBoundData = (view: View, service: Service): boolean =>
  dataPathsOf(service.spec.TaskTemplate).length > 0 && volumePolicyOf(view, service) !== 'any';

/** The node that the successor of a task waits for, because it is being rebooted and has the task's data. */
export function nodeToAwait(
  view: View,
  service: Service,
  last: Task | undefined,
): string | undefined {
  const id = last?.nodeId || last?.awaitedNodeId;
  return id && isRebooting(view.node(id)) && hasBoundData(view, service) ? id : undefined;
}
