import { credentialsFor } from '../images/credentials.ts';
import type { Task } from '../../model/objects.ts';
import { proxyId } from '../../model/proxy.ts';
import { logLimitIn } from '../../spec/labels/cluster.ts';
import { isDrill, isProxyNetwork } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { taskStateRank } from '../../common/task-state.ts';

/** Adds the fields that a task's node needs, and that are not stored with the task. */
export function withNodeFields(view: View, stored: Task): Task {
  const mayPull = taskStateRank[stored.status.state] < taskStateRank.running;
  const logLimit = mayPull ? logLimitIn(view.cluster()?.spec.Labels ?? {}) : undefined;
  const limited = logLimit ? { ...stored, logLimit } : stored;
  const task: Task = isDrill(view) ? { ...limited, isDrill: true } : limited;
  const credentials = mayPull ? credentialsFor(view, task) : {};
  const isProxied = task.addresses?.some(({ networkId }) => isProxyNetwork(view, networkId));
  if (Object.keys(credentials).length === 0 && !isProxied) return task;
  const proxyRole = task.serviceId === view.get('proxy', proxyId)?.serviceId ? 'proxy' : 'backend';
  return { ...task, ...credentials, ...(isProxied && { proxyRole }) };
}
