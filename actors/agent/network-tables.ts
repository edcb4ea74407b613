import {
  changeFrom,
  networkNewsFrom,
  rowsFrom,
  type TableApplied,
  type TableNews,
  type TablesAsk,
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
  readonly given: Set<string>;
}

/** Timeout of a request, ms; a growing pause is added. */
const answerMs = 2_000;
/** Interval at which the tables are compared with the leader's although nothing seems to be missing, ms. */
const compareEveryMs = 30_000;

/**
 * Keeps this node's copies of the network tables in sync with the leader, and passes them to the netplane, which configures the host.
 * A table holds one network's rows, such as its nodes and tasks. A digest mismatch reveals missing rows, which are then requested.
 */
export class NetworkTables {
  readonly #ports: NetworkTablesPorts;
  readonly #tables = new Map<string, LocalTable>();
  /** Tables with missing rows; the first one is requested. */
  readonly #wanted = new Set<string>();
  /** Whether the list of the node's networks should be requested. */
  #isListDue = false;
  /** Whether a leader responds: there is a session, or a message about a table came since the last one. */
  #isLed = false;
  /** Before its first session, this machine may be a clone, which would take the original's traffic with the same WireGuard key. */
  #hadSession = false;
  /** Runs until the timeout of a request, otherwise until the next comparison. */
  #timer: number | undefined;
  #isAsking = false;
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
      this.#hear(body),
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
    this.#isLed = isOpen;
    this.#hadSession ||= isOpen;
    this.#failures = 0;
    if (isOpen) this.#isListDue = true;
    this.#ask();
  }

  #hear(body: unknown): void {
    const news = networkNewsFrom(body);
    if (news === undefined) return this.#ports.log('tables_not_understood', {}, 'warn');
    if (!this.#hadSession || this.#ports.gate.isStale(news)) return;
    // Tables are accepted without a session, which needs a state log write, because other nodes wait until this one has them.
    this.#isLed = true;
    switch (news.about) {
      case 'tables':
        return this.#onTables(news.tables);
      case 'rows':
        return this.#onRows(news);
      case 'change':
        return this.#onChange(news);
    }
  }

  #onTables(told: Extract<TableNews, { about: 'tables' }>['tables']): void {
    this.#isListDue = false;
    const ids = new Set(told.map(({ networkId }) => networkId));
    for (const id of [...this.#tables.keys(), ...this.#ports.given])
      if (!ids.has(id)) this.#drop(id);
    for (const { networkId, index, digest } of told) {
      const table = this.#tables.get(networkId);
      if (table?.index !== undefined && table.digest === digest) table.index = index;
      else this.#want(networkId);
    }
    this.#answered();
  }

  #onRows({ networkId, index, buckets, rows, more }: Extract<TableNews, { about: 'rows' }>): void {
    const table = this.#tables.get(networkId);
    if (table === undefined || !this.#wanted.has(networkId)) return;
    table.replace(buckets, rowsFrom(rows));
    if (!more) {
      this.#wanted.delete(networkId);
      this.#give(networkId, table, index);
    }
    this.#answered();
  }

  #onChange(news: Extract<TableNews, { about: 'change' }>): void {
    const { networkId, since, index, digest, change } = news;
    const table = this.#tables.get(networkId);
    if (table === undefined) return this.#want(networkId);
    if (table.index === undefined) return; // the requested rows will include it
    if (index <= table.index) return this.#confirm(networkId, table, table.index);
    if (since === table.index) table.take(changeFrom(change));
    if (table.digest === digest) this.#give(networkId, table, index);
    else this.#want(networkId);
  }

  /** Passes a complete table, which corresponds to the record `index`, to the netplane and acknowledges it to the leader. */
  #give(networkId: string, table: LocalTable, index: number): void {
    const { netplane, given, nodeId } = this.#ports;
    table.index = index;
    const exists = networkId === nodesTableId || table.has({ kind: 'network', id: networkId });
    if (!exists || !table.has({ kind: 'node', id: nodeId }))
      this.#drop(networkId); // the network is gone, or this node has left it
    else {
      const change = table.news(networkId);
      if (change !== undefined) {
        given.add(networkId);
        // the result is dropped, because it would contain all earlier results
        table.applied = Promise.all([table.applied, netplane.apply(change)]).then(() => undefined);
      }
    }
    this.#confirm(networkId, table, index);
  }

  #confirm(networkId: string, { applied }: LocalTable, index: number): void {
    const { bus, nodeId } = this.#ports;
    const body: TableApplied = { networkId, index };
    applied.then(() => bus.publish(subjects.agent(nodeId, 'applied'), body), this.#fail);
  }

  #drop(networkId: string): void {
    const { netplane, given } = this.#ports;
    this.#tables.delete(networkId);
    this.#wanted.delete(networkId);
    if (given.delete(networkId)) netplane.forget(networkId);
  }

  #want(networkId: string): void {
    const table = this.#tables.get(networkId) ?? new LocalTable();
    table.index = undefined;
    this.#tables.set(networkId, table);
    this.#wanted.add(networkId);
    if (!this.#isAsking) this.#ask();
  }

  #answered(): void {
    this.#failures = 0;
    this.#ask();
  }

  /** Sends one request at a time, so that a node receives its tables no faster than it can apply them. */
  #ask(): void {
    const { clock, bus, nodeId, random } = this.#ports;
    clock.clearTimeout(this.#timer);
    this.#timer = undefined;
    const question = this.#isLed ? this.#question() : undefined;
    this.#isAsking = question !== undefined;
    if (!this.#isLed) return;
    if (question !== undefined) bus.publish(subjects.agent(nodeId, 'tables'), question);
    const waitMs = this.#isAsking
      ? answerMs + retryPauseMs(this.#failures, random())
      : compareEveryMs * (0.5 + random());
    this.#timer = clock.setTimeout(() => {
      if (this.#isAsking) this.#failures += 1;
      else this.#isListDue = true;
      this.#ask();
    }, waitMs);
  }

  #question(): TablesAsk | undefined {
    if (this.#isListDue) return {};
    for (const networkId of this.#wanted)
      return { networkId, digests: this.#tables.get(networkId)?.digests ?? [] };
    return undefined;
  }
}
