import type { Task } from '../../model/objects.ts';
import { isAssigned } from '../../model/task-phase.ts';
import type { Applied } from '../../store/changes.ts';
import { evidenceTasksOf, taskOrEvidence } from '../../store/evidence.ts';
import type { View } from '../../store/view.ts';
import { hasEndedOnNode } from './ended.ts';

/** Returns the task if it is assigned to this node, or undefined otherwise. */
export function assignmentOf(view: View, nodeId: string, taskId: string): Task | undefined {
  const task = view.task(taskId);
  return isAssigned(task) && task.nodeId === nodeId ? task : undefined;
}

/**
 * Returns a failed task that is kept for its log ("evidence"), so that the node does not remove its container. Returns undefined for
 * a rejected task, which has no container.
 */
export function evidenceAssignmentOf(view: View, nodeId: string, taskId: string): Task | undefined {
  const task = taskOrEvidence(view, taskId);
  return task?.isEvidence && task.nodeId === nodeId && hasEndedOnNode(task) ? task : undefined;
}

/** Returns the IDs of all tasks that are assigned to the node. The leader sends this full set when a session begins. */
export const assignmentsOf = (view: View, nodeId: string): readonly string[] =>
  [...view.tasksOfNode(nodeId), ...evidenceTasksOf(view, view.where('evidence', 'node', nodeId))]
    .filter(isAssigned)
    .map(({ id }) => id);

/** Returns the IDs of the tasks to send after these changes, by node. Status changes come from the agent, and are not sent back. */
export function assignmentChanges(
  applied: readonly Applied[],
): ReadonlyMap<string, readonly string[]> {
  const nodes = new Map<string, string[]>();
  for (const change of applied) {
    // When a task is no longer kept for its log, its node must learn that, so that it removes the container.
    if (change.kind === 'evidence' && change.before !== undefined)
      nodes.getOrInsertComputed(change.before.task.nodeId, () => []).push(change.before.task.id);
    if (change.kind !== 'task') continue;
    const { before, after } = change;
    const task = isAssigned(after) ? after : isAssigned(before) ? before : undefined;
    if (task === undefined || !affectsAssignment(before, after)) continue;
    nodes.getOrInsertComputed(task.nodeId, () => []).push(task.id);
  }
  return nodes;
}

/** Reports whether the node needs this change: the task was assigned or unassigned, or its desired state changed before it ended. */
function affectsAssignment(before: Task | undefined, after: Task | undefined): boolean {
  if (!isAssigned(before) || !isAssigned(after)) return true;
  return before.desired !== after.desired && !hasEndedOnNode(after);
}
