/**
 * A task on a node that is down keeps its clients if they have no other replica. If its host is dead, their connections would hang,
 * so they are refused after the task's grace period. A wrong verdict would cause an outage, so these rules apply:
 *
 * - One response, to the leader or to a task on another node, proves that the host is reachable.
 * - A probe that could not run changes nothing.
 * - The verdict only directs new connections. It never stops or replaces a task.
 */
import { limits } from '../../common/limits.ts';
import { absenceOf, isSilent, isUnreachable } from '../../model/node-state.ts';
import type { Node, Task } from '../../model/objects.ts';
import { proxyId } from '../../model/proxy.ts';
import { isAttachment } from '../network/attachable.ts';
import { isLastResort, isServingHere } from '../network/table.ts';
import { type Change, patchNode } from '../../store/changes.ts';
import { isProxyNetwork } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import { probeUrlOf, type TaskProbe } from './stopped-node.ts';

/** Returns the tasks of a silent node that serve on a swarm network, according to its last report. */
export function silentTasksOf(view: View, node: Node): readonly Task[] {
  if (!isSilent(node)) return [];
  return [...view.tasksOfNode(node.id)].filter(
    (task) => isServingHere(task) && (task.addresses ?? []).length > 0,
  );
}

/** Returns the tasks of a silent node whose clients have no other replica. */
export const lastResortsOn = (view: View, node: Node): readonly Task[] =>
  silentTasksOf(view, node).filter((task) => isLastResort(view, task));

/** Yields a probe from each task that may connect to the target, and whose node can run it. */
export function* probesTo(view: View, target: Task): Iterable<TaskProbe> {
  const proxyServiceId = view.get('proxy', proxyId)?.serviceId;
  for (const { networkId, address } of target.addresses ?? []) {
    const needsProxy = isProxyNetwork(view, networkId) && target.serviceId !== proxyServiceId;
    for (const from of view.where('task', 'network', networkId)) {
      if (!isServingHere(from) || isAttachment(from)) continue;
      if (view.node(from.nodeId)?.status.state !== 'ready') continue;
      if (needsProxy && from.serviceId !== proxyServiceId) continue;
      yield { from, url: probeUrlOf(address) };
    }
  }
}

/** Returns a few probes that take the path of the node's clients. They cover as many different nodes and targets as possible. */
export function clientProbes(view: View, node: Node): readonly TaskProbe[] {
  const targets = lastResortsOn(view, node);
  const probes: TaskProbe[] = [];
  const covered = new Set<string>();
  // The first pass takes probes whose node and target are both new, and the second those for which one is.
  for (const newEndsMin of [2, 1])
    for (const target of targets)
      for (const probe of probesTo(view, target)) {
        const newEnds = [probe.from.nodeId, target.id].filter((id) => !covered.has(id));
        if (newEnds.length < newEndsMin) continue;
        for (const id of newEnds) covered.add(id);
        probes.push(probe);
        if (probes.length === limits.stoppedTaskProbesMax) return probes;
      }
  return probes;
}

/** Records whether a node's host is reachable, unless the node has returned since it was probed. */
export function hostProbed(
  view: View,
  probed: Node,
  isReachable: boolean,
  now: number,
): readonly Change[] {
  const node = view.node(probed.id);
  if (node === undefined || !isSilent(node)) return [];
  const isSameOutage = absenceOf(node)?.since === absenceOf(probed)?.since;
  const wasReachable = !isUnreachable(node);
  const isChange = isSameOutage && wasReachable !== isReachable;
  return isChange ? [patchNode(node.id, { unreachableAt: isReachable ? undefined : now })] : [];
}
