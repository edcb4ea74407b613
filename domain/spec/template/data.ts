import { containerName, type Task } from '../../model/objects.ts';
import type { TemplateData } from './template.ts';
import { asOriginal } from '../../model/service-copy.ts';

/** Data about the node for templates. */
export type TemplateNode = Omit<TemplateData['Node'], 'ID'>;

/** Returns the data that the Go templates in a task's spec can refer to, such as `{{.Task.Slot}}`. */
export function templateDataOf(
  given: Omit<Task, 'meta' | 'status' | 'desired'>,
  node: TemplateNode,
): TemplateData {
  const task = asOriginal(given);
  return {
    Service: { ID: task.serviceId, Name: task.serviceName, Labels: task.serviceLabels },
    Node: { ...node, ID: task.nodeId },
    Task: {
      ID: task.id,
      Name: containerName(given),
      Slot: task.slot > 0 ? String(task.slot) : task.nodeId,
    },
  };
}
