import type { Change } from '../../store/changes.ts';
import { taskOn } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';

export interface ServingChange {
  readonly changes: readonly Change[];
  /** The networks whose nodes must receive the change before the agent continues. */
  readonly result: readonly string[];
}

/**
 * Records whether clients may be sent to a task, as its node reports. Tasks that should stop have already been removed from service,
 * which needs no record. Throws a `Fault` for a task that does not exist.
 */
export function servingChanged(
  view: View,
  nodeId: string,
  taskId: string,
  serving: boolean,
): ServingChange {
  const task = taskOn(view, nodeId, taskId);
  const result = (task.addresses ?? []).map(({ networkId }) => networkId);
  const isChanged = isWanted(task.desired) && (task.isServing === true) !== serving;
  const fields = { isServing: serving ? true : undefined };
  return { changes: isChanged ? [{ op: 'patch', kind: 'task', id: taskId, fields }] : [], result };
}
