import { isDown } from '../../../domain/model/node-state.ts';
import type { Task } from '../../../domain/model/objects.ts';
import { rowKey, type TaskRow } from '../../../domain/model/network-rows.ts';
import { tablesOfNode, tableOf, tableRowOf } from '../../../domain/orchestration/network/table.ts';
import { isWanted } from '../../../domain/common/task-state.ts';
import type { Cluster } from '../world/cluster.ts';
import type { SimHost } from '../world/daemon.ts';
import type { RecordCheck } from './audit.ts';
import { Violation } from './violation.ts';

/** A node that is heard compares its tables at least this often, and asks again for what got lost, ms. */
const toldWithinMs = 90_000;
/** A node that missed an answer is waited for again when it has compared its tables, ms. */
const awaitedAfterMs = 50_000;

/** What nodes know of the cluster's networks against the state. */
export class NetworkCheck {
  readonly #cluster: () => Cluster;
  /** Since when a node that the leader hears has had something other in a table. */
  readonly #other = new Map<string, number>();
  readonly #heardSince = new Map<SimHost, number>();

  constructor(cluster: () => Cluster) {
    this.#cluster = cluster;
  }

  /** Now and then: no table contradicts the state for long, and no node has one that it has no task on. */
  look(): void {
    const { hosts, clock } = this.#cluster();
    const now = clock.now();
    const found = new Set<string>();
    for (const host of hosts) {
      if (!host.isHeard) this.#heardSince.delete(host);
      else if (!this.#heardSince.has(host)) this.#heardSince.set(host, now);
      if (host.isHeard) for (const what of this.#otherOn(host)) found.add(`${host.id} ${what}`);
    }
    for (const what of this.#other.keys()) if (!found.has(what)) this.#other.delete(what);
    for (const what of found) {
      const since = this.#other.get(what) ?? now;
      this.#other.set(what, since);
      if (now - Math.max(since, this.#cluster().leadingSince) > toldWithinMs)
        throw new Violation('tables', `since ${since}: ${what}`);
    }
  }

  /** A task that is shown as running is known as serving by all nodes on its networks at that moment. */
  readonly record: RecordCheck = ({ applied }) => {
    for (const { kind, before, after } of applied)
      if (
        kind === 'task' &&
        after?.status.state === 'running' &&
        before?.status.state !== 'running'
      )
        for (const host of this.#cluster().hosts) this.#checkKnown(after, host);
  };

  #otherOn({ id, netplane }: SimHost): readonly string[] {
    const { store } = this.#cluster().audit;
    const networks = tablesOfNode(store, id);
    const strange = [...netplane.tables.keys()].filter((networkId) => !networks.has(networkId));
    const missing = [...networks].flatMap((networkId) => {
      const table = netplane.tables.get(networkId);
      return tableOf(store, networkId).flatMap((row) => {
        const text = JSON.stringify(row);
        return JSON.stringify(table?.get(rowKey(row))) === text ? [] : `lacks ${networkId} ${text}`;
      });
    });
    const ended = [...networks].flatMap((networkId) =>
      [...(netplane.tables.get(networkId)?.keys() ?? [])]
        .filter((key) => tableRowOf(store, networkId, key) === undefined)
        .map((key) => `still has ${networkId} ${key}`),
    );
    return [...strange.map((networkId) => `still has ${networkId}`), ...missing, ...ended];
  }

  #checkKnown({ id, nodeId, desired, addresses = [] }: Task, host: SimHost): void {
    const { clock, network, audit } = this.#cluster();
    const heardMs = clock.now() - (this.#heardSince.get(host) ?? clock.now());
    const isAwaited = host.isHeard && audit.store.node(host.id)?.status.state === 'ready';
    if (!isAwaited || heardMs < awaitedAfterMs || network.lossRate > 0) return;
    const container = this.#cluster().host(nodeId)?.engine.get(id);
    const isWell = container?.state === 'running' && container.health !== 'unhealthy';
    if (!isWell || !isWanted(desired) || isDown(audit.store.node(nodeId))) return;
    // one that has just left a network has no clients on it
    const networks = tablesOfNode(audit.store, host.id);
    for (const { networkId } of addresses) {
      if (!networks.has(networkId)) continue;
      const table = host.netplane.tables.get(networkId);
      const known = table?.get(rowKey({ kind: 'task', id })) as TaskRow | undefined;
      if (table !== undefined && known?.isServing !== true)
        throw new Violation('serving', `${host.id} does not know that task ${id} runs`);
    }
  }
}
