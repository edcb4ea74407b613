import { servesWhileStopped } from '../../../../domain/assign/node-state.ts';
import { hostLost } from '../../../../domain/assign/node-status.ts';
import type { Node } from '../../../../domain/model/objects.ts';
import type { ProbeHost } from '../../ports.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

interface StoppedHostsPorts extends ReconcilerPorts {
  readonly probeHost: ProbeHost;
  /** The log's time, ms. */
  readonly now: () => number;
}

const probeEveryMs = 1_000;
/** A host that misses this many probes in a row is lost. */
const missedMax = 3;

/** Watches the hosts of stopped daemons. Their containers get clients during the stop grace, but only while the host answers. */
export function stoppedHostsOf(ports: StoppedHostsPorts): ClusterReconciler {
  const { view, probeHost, now } = ports;
  const name = 'stopped-hosts';
  /** Probes that each watched node has missed in a row. */
  let missed = new Map<string, number>();
  const probe = async ({ id, status }: Node): Promise<readonly [string, number]> => [
    id,
    (await probeHost(status.addr)) === 'nothing' ? (missed.get(id) ?? 0) + 1 : 0,
  ];
  return {
    name,
    observe: (applied) =>
      applied.some(
        ({ kind, id, after }) =>
          kind === 'node' && after && servesWhileStopped(after) && !missed.has(id),
      ),
    async plan() {
      const wakeAt = now() + probeEveryMs;
      const nodes = [...view.list('node')].filter(servesWhileStopped);
      missed = new Map(await Promise.all(nodes.map(probe)));
      const lost = nodes.filter(({ id }) => (missed.get(id) ?? 0) >= missedMax);
      if (lost.length > 0)
        await commitPlan(ports, { part: name }, (state, ctx) => ({
          changes: lost.flatMap((node) => hostLost(state, node, ctx.now)),
        }));
      return { gone: false, idle: true, ...(nodes.length > 0 && { wakeAt }) };
    },
  };
}
