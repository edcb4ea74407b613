import type { Task } from '../model/objects.ts';
import { proxyId } from '../model/proxy.ts';
import { isProxyNetwork } from '../proxy/service.ts';
import { registryHostOf } from '../spec/image.ts';
import type { View } from '../store/view.ts';
import { taskStateRank } from '../task-state.ts';

/** Adds the fields that a task's node needs, and that are not stored with the task. */
export function withNodeFields(view: View, task: Task): Task {
  const mayPull =
    view.count('registry') > 0 && taskStateRank[task.status.state] < taskStateRank.running;
  const login = mayPull && view.get('registry', registryHostOf(task.spec.ContainerSpec.Image));
  const isProxied = task.addresses?.some(({ networkId }) => isProxyNetwork(view, networkId));
  if (!login && !isProxied) return task;
  const proxyRole = task.serviceId === view.get('proxy', proxyId)?.serviceId ? 'proxy' : 'backend';
  return { ...task, ...(login && { registryAuth: login.auth }), ...(isProxied && { proxyRole }) };
}
