import {
  stoppedNodeProbed,
  taskProbes,
} from '../../../../domain/orchestration/sessions/stopped-node.ts';
import { isInStopGrace, isUnresponsive } from '../../../../domain/model/node-state.ts';
import type { Node } from '../../../../domain/model/objects.ts';
import { isHostReachable, type HostProbePorts, probeEveryMs, taskResponds } from './host-probes.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

/** Probes nodes whose daemon was stopped. During the stop grace period, their tasks keep getting clients only while they respond. */
export function stoppedHostsOf(ports: ReconcilerPorts & HostProbePorts): ClusterReconciler {
  const { view, now } = ports;
  const name = 'stopped-hosts';
  const check = async (node: Node): Promise<void> => {
    // Each result tells whether a task responds, or is undefined if the probe itself failed. An unreachable host counts as one failure.
    const results = (await isHostReachable(ports, node))
      ? await Promise.all(taskProbes(view, node).map((probe) => taskResponds(ports, probe)))
      : [false];
    const responds = !results.includes(false);
    const isInconclusive = responds && results.includes(undefined);
    const wasResponding = !isUnresponsive(node);
    if (isInconclusive || responds === wasResponding) return;
    await commitPlan(ports, { part: name }, (state, ctx) => ({
      changes: stoppedNodeProbed(state, node, responds, ctx.now),
    }));
  };
  return {
    name,
    observe: (applied) =>
      applied.some(
        ({ kind, before, after }) => kind === 'node' && after?.stoppedAt !== before?.stoppedAt,
      ),
    async plan() {
      const wakeAt = now() + probeEveryMs;
      const nodes = [...view.list('node')].filter(isInStopGrace);
      await Promise.all(nodes.map(check));
      return { gone: false, idle: true, ...(nodes.length > 0 && { wakeAt }) };
    },
  };
}
