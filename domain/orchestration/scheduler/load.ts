import type { Task } from '../../model/objects.ts';
import { priorityOf } from '../../spec/labels/read.ts';
import type { View } from '../../store/view.ts';
import { isWanted } from '../../common/task-state.ts';
import { holdsPlace } from './claims.ts';
import { type Needs, needsOf, noNeeds } from '../../spec/needs.ts';
import { type Load, type LoadedNode, NodeSet } from './node-set.ts';

/** Returns the node whose resources a task occupies, or undefined if it occupies none. */
export const loadedNodeOf = (nodes: NodeSet, task: Task): LoadedNode | undefined =>
  holdsPlace(task) ? nodes.host(task.nodeId) : undefined;

/** Returns what the task adds to its node's load. */
export const loadOf = (task: Task): Load => ({
  serviceId: task.serviceId,
  needs: needsKnown(task),
  active: isWanted(task.desired),
  priority: priorityOf(task.serviceLabels),
});

/** Returns all nodes with the load of the given tasks, by default that of all tasks. */
export function loadedNodes(view: View, tasks: Iterable<Task> = view.list('task')): NodeSet {
  const nodes = new NodeSet();
  for (const node of view.list('node')) nodes.put(node);
  for (const task of tasks) {
    const host = loadedNodeOf(nodes, task);
    if (host !== undefined) nodes.add(host, loadOf(task));
  }
  return nodes;
}

/** Returns the needs of a running task, or none if its spec cannot be read. */
function needsKnown(task: Task): Needs {
  try {
    return needsOf(task);
  } catch {
    return noNeeds;
  }
}
