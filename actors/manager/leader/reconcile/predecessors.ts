import { Fault } from '../../../../domain/common/errors.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { isNodeUp } from '../../../../domain/store/lookups.ts';
import { stopsAmong } from '../../../../domain/orchestration/volume-placement/predecessors.ts';
import { backoffMs, Queue } from '../../../../lib/async.ts';
import { requestStorage } from '../../remote/storage.ts';
import type { ClusterReconciler } from './reconciler.ts';
import type { StoragePorts } from './volume-homes.ts';

/** The pause before another request to a node that has not responded, or whose containers are still stopping, ms. */
const retry = { firstMs: 1_000, maxMs: 60_000 } as const;
const atOnce = { at: 0, failures: 0 };

/** Has each node that becomes ready stop its "predecessors": this swarm's containers that still run there under an earlier node ID. */
export function predecessorsOf({
  bus,
  view,
  now,
  term,
}: Omit<StoragePorts, 'propose' | 'report'>): ClusterReconciler {
  /** For each node that needs a request, the earliest time for it, ms. */
  const due = new Map(Array.from(view.list('node'), ({ id }) => [id, atOnce]));
  const turns = new Queue(limits.imageNodesQueriedMax);

  async function stopPredecessors(nodeId: string): Promise<void> {
    const { services } = await requestStorage(bus, nodeId, { ask: 'predecessors' });
    const stops = stopsAmong(view, services);
    if (stops.length > 0)
      await requestStorage(bus, nodeId, { ask: 'stop-predecessors', term, stops });
  }

  async function attempt(nodeId: string): Promise<void> {
    const failures = (due.get(nodeId)?.failures ?? 0) + 1;
    due.delete(nodeId);
    await stopPredecessors(nodeId).catch((error: unknown) => {
      // A node with an earlier natswarm version does not know the request, so a retry would not help.
      const isEarlierVersion = error instanceof Fault && error.code === 'InvalidArgument';
      if (!isEarlierVersion) due.set(nodeId, { at: now() + backoffMs(retry, failures), failures });
    });
  }

  return {
    name: 'predecessors',
    observe(applied) {
      const returned = applied.filter(
        ({ kind, before, after }) =>
          kind === 'node' && after?.status.state === 'ready' && before?.status.state !== 'ready',
      );
      for (const { id } of returned) due.set(id, atOnce);
      return returned.length > 0;
    },
    async plan() {
      for (const id of due.keys()) if (!isNodeUp(view, id)) due.delete(id);
      const nodes = [...due].flatMap(([id, { at }]) => (at <= now() ? id : []));
      await Promise.all(nodes.map((id) => turns.run(() => attempt(id))));
      if (due.size === 0) return { gone: false, idle: true };
      const nextAt = Math.min(...Array.from(due.values(), ({ at }) => at));
      // Each pass visits all waiting nodes, so retries that are due within a second share one.
      return { gone: false, idle: true, wakeAt: Math.max(nextAt, now() + retry.firstMs) };
    },
  };
}
