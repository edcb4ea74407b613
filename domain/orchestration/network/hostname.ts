import { nodeNameOf } from '../../model/node-names.ts';
import type { Node, Task } from '../../model/objects.ts';
import { templateDataOf } from '../../spec/template/data.ts';
import { expandTemplate } from '../../spec/template/template.ts';
import { isWanted } from '../../common/task-state.ts';
import type { TaskRow } from '../../model/network-rows.ts';

const dnsName = /^[\w][\w.-]{0,252}$/;

/**
 * Returns the hostname fields of a task's network table row. A task that is to stop has none, so that its replacement gets the name.
 * `hostnameYields` means that an external DNS name has priority over this one.
 */
export function hostnameOf(
  task: Task,
  node: Node | undefined,
): Pick<TaskRow, 'hostname' | 'hostnameYields'> {
  const source = task.spec.ContainerSpec.Hostname;
  if (!source || node === undefined || !isWanted(task.desired)) return {};
  const hostname = expanded(source, task, node);
  if (!dnsName.test(hostname)) return {};
  // A name with a dot may be a real domain, and the node's hostname may be in the site's DNS. A task must not take over either.
  const yields = hostname.includes('.') || hostname === nodeNameOf(node, 'hostname');
  return { hostname: hostname.toLowerCase(), ...(yields && { hostnameYields: true }) };
}

/** Expands a hostname template. Returns '' for a template that the node will reject. */
function expanded(source: string, task: Task, node: Node): string {
  const { architecture: Architecture = '', os: OS = '' } = node.description?.platform ?? {};
  const data = { Hostname: nodeNameOf(node, 'hostname'), Platform: { Architecture, OS } };
  try {
    return expandTemplate(source, templateDataOf(task, data));
  } catch {
    return '';
  }
}
