import {
  changeFrom,
  networkUpdateFrom,
  rowsFrom,
  type TableApplied,
  type TableUpdate,
  type TablesRequest,
} from '../../bus/network-bodies.ts';
import { subjects } from '../../bus/subjects.ts';
import { nodesTableId } from '../../domain/model/network-rows.ts';
import { aborted } from '../../lib/clock.ts';
import type { UplinkPorts } from './ports/agent.ts';
import type { Netplane } from './ports/networks.ts';
import { retryPauseMs } from './uplink.ts';
import { LocalTable } from './local-table.ts';
import type { TermGate } from './term-gate.ts';

export interface NetworkTablesPorts extends UplinkPorts {
  readonly gate: Pick<TermGate, 'isStale'>;
  readonly netplane: Pick<Netplane, 'apply' | 'forget'>;
  /** IDs of the networks whose tables the netplane has. The set survives restarts of this actor. */
  readonly appliedNetworkIds: Set<string>;
}

/** Timeout of a request, ms; a growing pause is added. */
const requestTimeoutMs = 2_000;
/** Interval at which the tables are compared with the leader's although nothing seems to be missing, ms. */
const compareEveryMs = 30_000;

/**
 * Keeps this node's copies of the network tables in sync with the leader, and passes them to the netplane, which configures the host.
 * A table holds one network's rows, such as its nodes and tasks. A digest mismatch reveals missing rows, which are then requested.
 * A table's `index` is the state log record that the table corresponds to. It is undefined while the table is incomplete.
 */
export class NetworkTables {
  readonly #ports: NetworkTablesPorts;
  readonly #tables = new Map<string, LocalTable>();
  /** IDs of the networks whose tables lack rows. Rows are requested for one table at a time, in this order. */
  readonly #incomplete = new Set<string>();
  /** Whether the list of the node's networks should be requested. */
  #isListDue = false;
  /** Whether a leader responds: a session is open, or a message about a table has arrived since the last session closed. */
  #hasLeader = false;
  /**
   * Whether a session has ever been open. Until then tables are ignored, because this machine may be a clone of another node. A clone has
   * the same WireGuard key, so it would take the original node's traffic.
   */
  #hadSession = false;
  /** While a request is pending, the timer of its timeout. Otherwise the timer of the next comparison with the leader's tables. */
  #timer: number | undefined;
  #isRequestPending = false;
  #failures = 0;
  #fail: (error: unknown) => void = () => undefined;

  constructor(ports: NetworkTablesPorts) {
    this.#ports = ports;
  }

  /** Runs until `scope` ends. Rejects when the netplane does. */
  async run(scope: AbortSignal): Promise<void> {
    const { bus, nodeId } = this.#ports;
    const failed = new Promise<never>((_, reject) => {
      this.#fail = reject;
    });
    const unsubscribe = bus.subscribe(subjects.node(nodeId, 'network'), ({ body }) =>
      this.#onMessage(body),
    );
    try {
      await Promise.race([aborted(scope), failed]);
    } finally {
      unsubscribe();
      this.setSession(false);
    }
  }

  /** Records that a session has opened or closed. A new session begins with a request for the list of networks. */
  setSession(isOpen: boolean): void {
    this.#hasLeader = isOpen;
    this.#hadSession ||= isOpen;
    this.#failures = 0;
    if (isOpen) this.#isListDue = true;
    this.#sendNextRequest();
  }

  #onMessage(body: unknown): void {
    const update = networkUpdateFrom(body);
    if (update === undefined) return this.#ports.log('tables_not_understood', {}, 'warn');
    if (!this.#hadSession || this.#ports.gate.isStale(update)) return;
    // Tables are accepted between two sessions too. A new session needs a state log write, and meanwhile other nodes would be waiting
    // for this node to apply the tables.
    this.#hasLeader = true;
    switch (update.about) {
      case 'tables':
        return this.#onTables(update.tables);
      case 'rows':
        return this.#onRows(update);
      case 'change':
        return this.#onChange(update);
    }
  }

  /** Handles the list of this node's networks: drops the tables of other networks, and requests those whose digests differ. */
  #onTables(reported: Extract<TableUpdate, { about: 'tables' }>['tables']): void {
    this.#isListDue = false;
    const ids = new Set(reported.map(({ networkId }) => networkId));
    for (const id of [...this.#tables.keys(), ...this.#ports.appliedNetworkIds])
      if (!ids.has(id)) this.#drop(id);
    for (const { networkId, index, digest } of reported) {
      const table = this.#tables.get(networkId);
      if (table?.index !== undefined && table.digest === digest) table.index = index;
      else this.#markIncomplete(networkId);
    }
    this.#onResponse();
  }

  /** Handles requested rows, which replace whole buckets (groups of rows with one digest). With `more`, another request is needed. */
  #onRows({
    networkId,
    index,
    buckets,
    rows,
    more,
  }: Extract<TableUpdate, { about: 'rows' }>): void {
    const table = this.#tables.get(networkId);
    if (table === undefined || !this.#incomplete.has(networkId)) return;
    table.replace(buckets, rowsFrom(rows));
    if (!more) {
      this.#incomplete.delete(networkId);
      this.#applyTable(networkId, table, index);
    }
    this.#onResponse();
  }

  /** Handles a change that takes a table from the state log record `since` to the record `index`, after which it should have `digest`. */
  #onChange(update: Extract<TableUpdate, { about: 'change' }>): void {
    const { networkId, since, index, digest, change } = update;
    const table = this.#tables.get(networkId);
    if (table === undefined) return this.#markIncomplete(networkId);
    if (table.index === undefined) return; // the requested rows will include this change
    // The leader repeats a change until it is acknowledged.
    if (index <= table.index) return this.#confirm(networkId, table, table.index);
    if (since === table.index) table.applyChange(changeFrom(change));
    if (table.digest === digest) this.#applyTable(networkId, table, index);
    else this.#markIncomplete(networkId);
  }

  /** Passes a complete table, which corresponds to the record `index`, to the netplane and acknowledges it to the leader. */
  #applyTable(networkId: string, table: LocalTable, index: number): void {
    const { netplane, appliedNetworkIds, nodeId } = this.#ports;
    table.index = index;
    // `nodesTableId` is an extra table of all nodes, which belongs to no network.
    const exists = networkId === nodesTableId || table.has({ kind: 'network', id: networkId });
    if (!exists || !table.has({ kind: 'node', id: nodeId }))
      this.#drop(networkId); // the network is gone, or this node has left it
    else {
      const change = table.takeChanges(networkId);
      if (change !== undefined) {
        appliedNetworkIds.add(networkId);
        // The array from `Promise.all` is discarded, because each array would keep all earlier arrays in memory.
        table.applied = Promise.all([table.applied, netplane.apply(change)]).then(() => undefined);
      }
    }
    this.#confirm(networkId, table, index);
  }

  /** Acknowledges the table to the leader once the netplane has applied it. */
  #confirm(networkId: string, { applied }: LocalTable, index: number): void {
    const { bus, nodeId } = this.#ports;
    const body: TableApplied = { networkId, index };
    applied.then(() => bus.publish(subjects.agent(nodeId, 'applied'), body), this.#fail);
  }

  #drop(networkId: string): void {
    const { netplane, appliedNetworkIds } = this.#ports;
    this.#tables.delete(networkId);
    this.#incomplete.delete(networkId);
    if (appliedNetworkIds.delete(networkId)) netplane.forget(networkId);
  }

  #markIncomplete(networkId: string): void {
    const table = this.#tables.get(networkId) ?? new LocalTable();
    table.index = undefined;
    this.#tables.set(networkId, table);
    this.#incomplete.add(networkId);
    if (!this.#isRequestPending) this.#sendNextRequest();
  }

  #onResponse(): void {
    this.#failures = 0;
    this.#sendNextRequest();
  }

  /** Sends one request at a time, so that a node receives its tables no faster than it can apply them. */
  #sendNextRequest(): void {
    const { clock, bus, nodeId, random } = this.#ports;
    clock.clearTimeout(this.#timer);
    this.#timer = undefined;
    const request = this.#hasLeader ? this.#nextRequest() : undefined;
    this.#isRequestPending = request !== undefined;
    if (!this.#hasLeader) return;
    if (request !== undefined) bus.publish(subjects.agent(nodeId, 'tables'), request);
    const waitMs = this.#isRequestPending
      ? requestTimeoutMs + retryPauseMs(this.#failures, random())
      : compareEveryMs * (0.5 + random());
    this.#timer = clock.setTimeout(() => {
      if (this.#isRequestPending) this.#failures += 1;
      else this.#isListDue = true;
      this.#sendNextRequest();
    }, waitMs);
  }

  /** Returns a request for the list of networks, which is an empty object, or else for the rows of the first incomplete table. */
  #nextRequest(): TablesRequest | undefined {
    if (this.#isListDue) return {};
    for (const networkId of this.#incomplete)
      return { networkId, digests: this.#tables.get(networkId)?.digests ?? [] };
    return undefined;
  }
}
