import { hasTasks } from '../../../../domain/orchestration/sessions/node-status.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { isSilent } from '../../../../domain/model/node-state.ts';
import type { Node, Task } from '../../../../domain/model/objects.ts';
import {
  type ProbeRound,
  respondsIn,
  soleWritersOn,
  writerProbes,
  writersProbed,
} from '../../../../domain/orchestration/planners/sole-writer.ts';
import {
  changesSilence,
  type HostProbePorts,
  isHostReachable,
  taskResponds,
} from './host-probes.ts';
import { type ClusterReconciler, commitPlan, type ReconcilerPorts } from './reconciler.ts';

/** Pause between probe rounds, ms. Each probe of a task starts a process, and an outage can last for days. */
const roundEveryMs = 5_000;

/**
 * Checks whether "sole writers" still run on nodes whose heartbeats have stopped. A sole writer is the only task that writes to some shared
 * storage. This runs apart from `silent-hosts`, whose rounds would delay a failover.
 */
export function soleWritersOf(ports: ReconcilerPorts & HostProbePorts): ClusterReconciler {
  const { view, now } = ports;
  const name = 'sole-writers';
  /** Since when the probes of each writer have failed, ms. A new leader counts anew. */
  let silentSince = new Map<string, number>();

  /** Probes a node's host and its writer tasks. Writers beyond the limit are judged by their host. */
  async function probe(node: Node, writers: readonly Task[]): Promise<ProbeRound> {
    const results = writers.slice(0, limits.stoppedTaskProbesMax).map(async (writer) => {
      const probes = writerProbes(view, writer).map((one) => taskResponds(ports, one));
      return [writer.id, await Promise.all(probes)] as const;
    });
    const [hostResponds, ...entries] = await Promise.all([
      isHostReachable(ports, node),
      ...results,
    ]);
    return { hostResponds, results: new Map(entries) };
  }

  /** Probes a node's writers and records the result. Resolves with the new entries of `silentSince` for this node. */
  async function check(node: Node): Promise<readonly (readonly [string, number])[]> {
    const startedAt = now();
    const writers = soleWritersOn(view, node);
    if (writers.length === 0) return [];
    const round = await probe(node, writers);
    const silent = new Map(
      writers
        .filter(({ id }) => !respondsIn(round, id))
        .map(({ id }) => [id, silentSince.get(id) ?? startedAt]),
    );
    // How long each writer has been failing its probes, or undefined for one that responds.
    const silentMs = new Map(
      writers.map(({ id }) => {
        const since = silent.get(id);
        return [id, since === undefined ? undefined : now() - since];
      }),
    );
    if (writersProbed(view, node, silentMs).length > 0)
      await commitPlan(ports, { part: name }, (state) => ({
        changes: writersProbed(state, node, silentMs),
      }));
    return [...silent];
  }

  return {
    name,
    observe: changesSilence,
    async plan() {
      const wakeAt = now() + roundEveryMs;
      // A new label or spec can turn any task on these nodes into a sole writer.
      const nodes = [...view.list('node')].filter(
        (node) => isSilent(node) && hasTasks(view, node.id),
      );
      silentSince = new Map((await Promise.all(nodes.map(check))).flat());
      return { gone: false, idle: true, ...(nodes.length > 0 && { wakeAt }) };
    },
  };
}
