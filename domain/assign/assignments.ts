import { entryIn } from '../maps.ts';
import type { Task } from '../model/objects.ts';
import { isAssigned } from '../model/task-phase.ts';
import type { Applied } from '../store/changes.ts';
import { keptTasksOf, taskOrKept } from '../store/evidence.ts';
import type { View } from '../store/view.ts';
import { hasEndedOnNode } from './ended.ts';

export function assignmentOf(view: View, nodeId: string, taskId: string): Task | undefined {
  const task = view.task(taskId);
  return isAssigned(task) && task.nodeId === nodeId ? task : undefined;
}

/** Returns a kept failed task whose container the node must not remove. A rejected one has none. */
export function keptAssignmentOf(view: View, nodeId: string, taskId: string): Task | undefined {
  const task = taskOrKept(view, taskId);
  return task?.isEvidence && task.nodeId === nodeId && hasEndedOnNode(task) ? task : undefined;
}

/** All tasks assigned to the node, with which a session begins. */
export const assignmentsOf = (view: View, nodeId: string): readonly string[] =>
  [...view.tasksOfNode(nodeId), ...keptTasksOf(view, view.where('evidence', 'node', nodeId))]
    .filter(isAssigned)
    .map(({ id }) => id);

/** The tasks to send to each node after a change. Changes of the status come from the agent, and are not sent back. */
export function assignmentChanges(
  applied: readonly Applied[],
): ReadonlyMap<string, readonly string[]> {
  const nodes = new Map<string, string[]>();
  for (const change of applied) {
    if (change.kind === 'evidence' && change.before !== undefined)
      entryIn(nodes, change.before.task.nodeId, () => []).push(change.before.task.id);
    if (change.kind !== 'task') continue;
    const { before, after } = change;
    const task = isAssigned(after) ? after : isAssigned(before) ? before : undefined;
    if (task === undefined || !isNews(before, after)) continue;
    entryIn(nodes, task.nodeId, () => []).push(task.id);
  }
  return nodes;
}

function isNews(before: Task | undefined, after: Task | undefined): boolean {
  if (!isAssigned(before) || !isAssigned(after)) return true;
  return before.desired !== after.desired && !hasEndedOnNode(after);
}
