import { packedBytes } from '../../../../bus/codec.ts';
import {
  packRows,
  type RowsChange,
  type TableUpdate,
  type TableState,
} from '../../../../bus/network-bodies.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { nodesTableId, rowKey, type TableRow } from '../../../../domain/model/network-rows.ts';
import { TableDigest } from '../../../../domain/orchestration/network/table-digest.ts';
import { tableOf, tableRowOf } from '../../../../domain/orchestration/network/table.ts';
import type { View } from '../../../../domain/store/view.ts';
import { background, type Report } from '../../../../lib/report.ts';
import { AckRounds, type AckRoundsPorts } from './ack-rounds.ts';

type Update<About extends TableUpdate['about']> = Extract<TableUpdate, { readonly about: About }>;
export interface TableFeedPorts extends Pick<AckRoundsPorts, 'clock' | 'giveUp'> {
  readonly view: View;
  readonly send: (nodeIds: Iterable<string>, news: Update<'change'>) => void;
  /** Reports whether the node is up, and acknowledged the last state in time. */
  readonly isAwaited: (nodeId: string) => boolean;
  readonly report: Report;
}

/**
 * Delays that batch changes, ms. A change waits at least `gatherMs`. The interval between two messages is `gatherMsPerNode` times the
 * number of the network's nodes, and at most `gatherMsMax`.
 */
const gatherMs = 3;
const gatherMsPerNode = 0.1;
const gatherMsMax = 500;
/** Changes about nodes alone can wait longer: a new node has no tasks yet, and a thousand may join at once. */
const nodeChangeMsPerNode = 10;
const nodeChangeMsMax = 5_000;

/**
 * Sends the table of one network to its nodes. The table's rows describe the network, its nodes and its tasks. This class holds only
 * their digests, grouped into buckets, and builds the rows from the store when it sends them.
 */
export class TableFeed {
  readonly #networkId: string;
  readonly #ports: TableFeedPorts;
  readonly #digest = new TableDigest();
  readonly #nodes = new Set<string>();
  /** Tracks the nodes' acknowledgements, and resends the last change to the nodes that have not acknowledged it. */
  readonly #rounds: AckRounds;
  /** The index of the state log record that the digest corresponds to. */
  #index: number;
  /** Keys of the rows that may have changed since the last message. */
  #touched = new Set<string>();
  #timer: number | undefined;
  #dueAt = Number.POSITIVE_INFINITY;
  #sentAt = Number.NEGATIVE_INFINITY;
  /** The last change sent. While it is undefined, this feed does not know which state of the table the nodes have. */
  #sent: Update<'change'> | undefined;
  /** Callers that wait until the next change is applied. */
  #waiting: (() => void)[] = [];
  /** Cached responses of `rowsFor`, by the list of differing buckets. The cache is cleared when the table changes. */
  readonly #parts = new Map<string, Omit<Update<'rows'>, 'networkId' | 'index'>>();

  constructor(networkId: string, ports: TableFeedPorts) {
    this.#networkId = networkId;
    this.#ports = ports;
    this.#index = ports.view.index;
    for (const row of tableOf(ports.view, networkId)) this.#put(row);
    this.#rounds = new AckRounds({
      clock: ports.clock,
      resend: (nodeIds) => this.#sent && ports.send(nodeIds, this.#sent),
      giveUp: ports.giveUp,
    });
  }

  get state(): TableState {
    return { networkId: this.#networkId, index: this.#index, digest: this.#digest.total };
  }

  /** Reports whether the network was removed and its nodes have been notified. */
  get isOver(): boolean {
    if (this.#networkId === nodesTableId) return this.#nodes.size === 0;
    return !this.#digest.has(rowKey({ kind: 'network', id: this.#networkId }));
  }

  /** Marks rows as possibly changed, and schedules sending them. */
  touch(keys: Iterable<string>): void {
    let isUrgent = false;
    for (const key of keys) {
      this.#touched.add(key);
      isUrgent ||= !key.startsWith(nodePrefix);
    }
    this.#schedule(isUrgent);
  }

  /** Resolves when the awaited nodes (`isAwaited`) have applied the current state. Schedules a message if one is still to be sent. */
  settled(): Promise<void> {
    if (this.#timer === undefined && this.#sent !== undefined) return this.#rounds.last;
    this.#schedule(true);
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
    });
  }

  acknowledged(nodeId: string, index: number): void {
    this.#rounds.acknowledged(nodeId, index);
  }

  /** Returns the next rows that a node lacks, given the digests of the node's buckets. An up-to-date node gets no rows. */
  rowsFor(digests: readonly number[]): Update<'rows'> {
    const differingBuckets = this.#digest.sums.flatMap((sum, i) =>
      sum === (digests[i] ?? 0) ? [] : i,
    );
    const key = differingBuckets.join();
    let part = this.#parts.get(key);
    if (part === undefined) {
      if (this.#parts.size >= limits.tablePartsCached) this.#parts.clear();
      this.#parts.set(key, (part = this.#partOf(differingBuckets)));
    }
    return { networkId: this.#networkId, index: this.#index, ...part };
  }

  stop(): void {
    this.#ports.clock.clearTimeout(this.#timer);
    this.#rounds.stop();
  }

  /** Returns the rows of as many of the given buckets as fit into one message, but at least one bucket, however large. */
  #partOf(differingBuckets: readonly number[]): Omit<Update<'rows'>, 'networkId' | 'index'> {
    const buckets: number[] = [];
    const rows: TableRow[] = [];
    let bytes = 0;
    for (const bucket of differingBuckets) {
      const bucketRows = [...this.#digest.keysIn(bucket)].flatMap((key) => this.#rowOf(key) ?? []);
      bytes += packedBytes(bucketRows);
      if (buckets.length > 0 && bytes > limits.assignPartBytesMax) break;
      buckets.push(bucket);
      rows.push(...bucketRows);
    }
    return {
      about: 'rows',
      buckets,
      rows: packRows(rows),
      more: buckets.length < differingBuckets.length,
    };
  }

  #schedule(isUrgent: boolean): void {
    const { clock } = this.#ports;
    const now = clock.now();
    const { size } = this.#nodes;
    const paceMs = isUrgent
      ? Math.min(gatherMsMax, size * gatherMsPerNode)
      : Math.min(nodeChangeMsMax, size * nodeChangeMsPerNode);
    const dueAt = Math.max(now + gatherMs, this.#sentAt + paceMs);
    if (this.#timer !== undefined) {
      if (dueAt >= this.#dueAt) return;
      clock.clearTimeout(this.#timer);
    }
    this.#dueAt = dueAt;
    this.#timer = clock.setTimeout(() => this.#flush(), dueAt - now);
  }

  #flush(): void {
    this.#timer = undefined;
    const previousNodeIds = [...this.#nodes];
    const change = this.#takeChanges();
    const hasChanges = change.put.length + change.remove.length > 0;
    if (hasChanges || this.#sent === undefined) this.#send(change, hasChanges, previousNodeIds);
    const waiting = this.#waiting;
    this.#waiting = [];
    const settled = this.#rounds.last.then(() => waiting.forEach((resolve) => resolve()));
    background(settled, this.#ports.report, 'tables_not_settled');
  }

  /** Sends a change to the network's nodes, including those that have just left it. */
  #send(change: RowsChange, hasChanges: boolean, previousNodeIds: readonly string[]): void {
    const { view, clock, send, isAwaited } = this.#ports;
    const packed = packRows(change);
    const fitsInMessage = packed.length <= limits.assignPartBytesMax;
    const since = this.#index;
    if (hasChanges) {
      this.#index = view.index;
      this.#parts.clear();
    }
    // A change that is too large is sent empty. The node then finds that its digest differs, and requests the rows that it lacks.
    const follows = fitsInMessage
      ? { since, change: packed }
      : { since: this.#index, change: emptyChange };
    this.#sent = { about: 'change', ...this.state, ...follows };
    this.#sentAt = clock.now();
    send(new Set([...previousNodeIds, ...this.#nodes]), this.#sent);
    // nodes do not acknowledge the removal of their network
    if (this.isOver) this.#rounds.stop();
    else this.#rounds.begin(this.#index, [...this.#nodes].filter(isAwaited));
  }

  /** Returns the touched rows that have really changed. Updates the digest and clears `#touched`. */
  #takeChanges(): RowsChange {
    const put: TableRow[] = [];
    const remove: string[] = [];
    for (const key of this.#touched) {
      const row = this.#rowOf(key);
      if (row !== undefined && this.#put(row)) put.push(row);
      if (row === undefined && this.#remove(key)) remove.push(key);
    }
    this.#touched = new Set();
    return { put, remove };
  }

  #rowOf(key: string): TableRow | undefined {
    return tableRowOf(this.#ports.view, this.#networkId, key);
  }

  #put(row: TableRow): boolean {
    if (row.kind === 'node') this.#nodes.add(row.id);
    return this.#digest.put(row);
  }

  #remove(key: string): boolean {
    if (key.startsWith(nodePrefix)) this.#nodes.delete(key.slice(nodePrefix.length));
    return this.#digest.remove(key);
  }
}

const nodePrefix = rowKey({ kind: 'node', id: '' });
const emptyChange = packRows({ put: [], remove: [] } satisfies RowsChange);
