import { isGlobal } from '../../model/mode.ts';
import { placeholderTask } from '../../orchestration/planners/new-task.ts';
import { explainRefusal } from '../../orchestration/scheduler/explain.ts';
import { filtersOf } from '../../orchestration/scheduler/filter.ts';
import { loadedNodes, loadOf } from '../../orchestration/scheduler/load.ts';
import { hostOfNode } from '../../store/lookups.ts';
import type { View } from '../../store/view.ts';
import type { Claimant } from '../../orchestration/volume-placement/claims.ts';
import { bindObstacle, pinningPaths, repinned } from './pins.ts';

/**
 * Returns why the replicas that use a volume could not all start on the node, or undefined if they could.
 * @param movesPins whether their `node.id==` constraints will be changed to this node, as when a tracked directory moves
 */
export function fitObstacle(
  view: View,
  users: readonly Claimant[],
  nodeId: string,
  now: number,
  movesPins = false,
): string | undefined {
  const nodes = loadedNodes(view);
  const host = nodes.host(nodeId);
  for (const { serviceId, slot } of users) {
    const stored = view.service(serviceId);
    const service = stored && movesPins ? repinned(view, stored, nodeId) : stored;
    if (host === undefined || service === undefined || isGlobal(service)) continue;
    // Jobs can wait for each other, so it is enough that their template fits.
    if (service.dispatch !== undefined) continue;
    const task = placeholderTask(service, slot, now);
    const refusal = explainRefusal(filtersOf(task, view), host);
    // If the service is still pinned to another node because of bind mounts, those are a clearer reason than the failed constraint.
    const paths = repinned(view, service, nodeId) === service ? [] : pinningPaths(service);
    if (paths.length > 0) return bindObstacle(service, paths);
    if (refusal !== undefined)
      return `${service.spec.Name} could not run on node ${hostOfNode(view, nodeId)}: ${refusal}`;
    // The next replicas must fit beside this one.
    nodes.add(host, loadOf(task));
  }
  return undefined;
}
