import { credentialsFor } from '../images/credentials.ts';
import type { Task } from '../../model/objects.ts';
import { proxyId } from '../../model/proxy.ts';
import { logLimitIn } from '../../spec/labels/cluster.ts';
import { isDrill, isProxyNetwork } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { taskStateRank } from '../../common/task-state.ts';

/** Returns a task as it is sent to its node, with the fields that the node needs and that are not stored with the task. */
export function withNodeFields(view: View, stored: Task): Task {
  let task = stored;
  // The log limit and the registry credentials are needed only until the container runs.
  const hasYetToRun = taskStateRank[stored.status.state] < taskStateRank.running;
  const logLimit = hasYetToRun ? logLimitIn(view.cluster()?.spec.Labels ?? {}) : undefined;
  if (logLimit) task = { ...task, logLimit };
  if (isDrill(view)) task = { ...task, isDrill: true };
  const credentials = hasYetToRun ? credentialsFor(view, task) : {};
  if (Object.keys(credentials).length > 0) task = { ...task, ...credentials };
  // A task on a network of the HTTPS proxy is either the proxy itself, or one of its backends.
  const isOnProxyNetwork = task.addresses?.some(({ networkId }) => isProxyNetwork(view, networkId));
  if (!isOnProxyNetwork) return task;
  const isProxy = task.serviceId === view.get('proxy', proxyId)?.serviceId;
  return { ...task, proxyRole: isProxy ? 'proxy' : 'backend' };
}
