// A stopped daemon cannot report on its containers, so tasks on other nodes probe whether those containers still respond.
import { limits } from '../../common/limits.ts';
import type { Node, Task } from '../../model/objects.ts';
import { proxyId } from '../../model/proxy.ts';
import { isLiveOnNode } from '../../model/task-phase.ts';
import { probePort } from '../network/swarm-ports.ts';
import { mayServe } from '../network/table.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import { isProxyNetwork } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { isDown, isInStopGrace, isUnresponsive } from '../../model/node-state.ts';

/** A connection to a task of the stopped node, from the network namespace of another node's task. */
export interface TaskProbe {
  readonly from: Task;
  readonly url: string;
}

export const probeUrlOf = (address: string): string => `http://${address}:${probePort}/`;

const servesElsewhere = (view: View, task: Task): boolean =>
  isLiveOnNode(task) && mayServe(task) && !isDown(view.node(task.nodeId));

/** Returns a probe for each of a task's addresses that `sibling`, a replica on another node, or the HTTPS proxy can connect to. */
function probeOf(view: View, { addresses = [] }: Task, sibling: Task): readonly TaskProbe[] {
  const proxies = view.tasksOfService(view.get('proxy', proxyId)?.serviceId ?? '');
  const proxy = [...proxies].find((task) => servesElsewhere(view, task));
  return addresses.flatMap(({ networkId, address }) => {
    // On a network of the proxy, only the proxy may connect to tasks.
    const from = isProxyNetwork(view, networkId) ? proxy : sibling;
    const isOnNetwork = from?.addresses?.some((one) => one.networkId === networkId) === true;
    return isOnNetwork ? { from, url: probeUrlOf(address) } : [];
  });
}

/**
 * Returns probes for some tasks of a node that is down, one per service. A task without a replica elsewhere needs none, because its
 * clients have no other choice.
 */
export function taskProbes(view: View, node: Node): readonly TaskProbe[] {
  const probes = new Map<string, TaskProbe>();
  for (const task of isDown(node) ? view.tasksOfNode(node.id) : []) {
    if (probes.size >= limits.stoppedTaskProbesMax) break;
    if (!isLiveOnNode(task) || !mayServe(task) || probes.has(task.serviceId)) continue;
    const sibling = [...view.tasksOfService(task.serviceId)].find((one) =>
      servesElsewhere(view, one),
    );
    const [probe] = sibling === undefined ? [] : probeOf(view, task, sibling);
    if (probe !== undefined) probes.set(task.serviceId, probe);
  }
  return [...probes.values()];
}

/** Reports whether the target of a failed probe responded, as with a refused connection. Returns `unknown` if the probe could not run. */
export function failedProbeResult({
  message,
  reason,
}: {
  readonly message: string;
  readonly reason?: string | undefined;
}): 'responded' | 'silent' | 'unknown' {
  if (message.includes('ECONNREFUSED')) return 'responded';
  return reason === 'no-answer' || message.includes('EHOSTUNREACH') ? 'silent' : 'unknown';
}

/** Records whether a stopped node responds to probes. While it does not, it keeps its tasks, but they get no clients. */
export function stoppedNodeProbed(
  view: View,
  { id, stoppedAt }: Node,
  responds: boolean,
  now: number,
): readonly Change[] {
  const node = view.node(id);
  const isSameStop = node !== undefined && node.stoppedAt === stoppedAt && isInStopGrace(node);
  if (!isSameStop) return [];
  const wasResponding = !isUnresponsive(node);
  const isChange = wasResponding !== responds;
  return isChange ? [patchNode(id, { unansweredAt: responds ? undefined : now })] : [];
}
