import { listIn } from '../../store/kinds/kind.ts';
import type { Service, Task } from '../../model/objects.ts';
import type { Mount, TaskSpec } from '../../model/spec.ts';
import type { View } from '../../store/view.ts';
import { volumePolicyOf } from './claims.ts';
import { holdsNoData } from './directories.ts';
import { isRebooting } from '../../spec/labels/reboot.ts';

/**
 * Handles data in untracked bind mounts. A drain leaves that data behind unless it pins its replica (`host-paths.ts`), but during a reboot
 * the replica waits for the node.
 */

export const dataPathsOf = (spec: TaskSpec | undefined): readonly string[] =>
  listIn<Mount>(spec?.ContainerSpec?.Mounts).flatMap(({ Type, Source = '', ReadOnly }) =>
    Type === 'bind' && !ReadOnly && !holdsNoData(Source) ? Source : [],
  );

export const hasBoundData = (view: View, service: Service): boolean =>
  dataPathsOf(service.spec.TaskTemplate).length > 0 && volumePolicyOf(view, service) !== 'any';

/** Returns the node that a task's successor waits for, because that node is rebooting and has the task's data. */
export function nodeToAwait(
  view: View,
  service: Service,
  last: Task | undefined,
): string | undefined {
  const id = last?.nodeId || last?.awaitedNodeId;
  return id && isRebooting(view.node(id)) && hasBoundData(view, service) ? id : undefined;
}
