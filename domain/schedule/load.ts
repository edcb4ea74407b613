import type { Task } from '../model/objects.ts';
import { priorityOf } from '../spec/labels.ts';
import type { View } from '../store/view.ts';
import { isWanted } from '../task-state.ts';
import { holdsPlace } from './claims.ts';
import { type Needs, needsOf, noNeeds } from '../spec/needs.ts';
import { type Load, type LoadedNode, NodeSet } from './node-set.ts';

/** The node whose resources a task uses. */
export const loadedNodeOf = (nodes: NodeSet, task: Task): LoadedNode | undefined =>
  holdsPlace(task) ? nodes.host(task.nodeId) : undefined;

/** What the task uses there. */
export const loadOf = (task: Task): Load => ({
  serviceId: task.serviceId,
  needs: needsKnown(task),
  active: isWanted(task.desired),
  priority: priorityOf(task.serviceLabels),
});

/** All nodes, with the load of their tasks, or of some of them. */
export function loadedNodes(view: View, tasks: Iterable<Task> = view.list('task')): NodeSet {
  const nodes = new NodeSet();
  for (const node of view.list('node')) nodes.put(node);
  for (const task of tasks) {
    const host = loadedNodeOf(nodes, task);
    if (host !== undefined) nodes.add(host, loadOf(task));
  }
  return nodes;
}

/** The needs of a running task; none if its spec cannot be read. */
function needsKnown(task: Task): Needs {
  try {
    return needsOf(task);
  } catch {
    return noNeeds;
  }
}
