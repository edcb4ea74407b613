import type { ClusterNames } from '../../domain/orchestration/network/names.ts';
import {
  type NetworkRow,
  type NodeRow,
  nodesTableId,
  rowKey,
  type TableChange,
  type TableRow,
  type TaskRow,
} from '../../domain/model/network-rows.ts';
import type { TableFiles } from './table-files.ts';

type RowOf<K extends TableRow['kind']> = Extract<TableRow, { readonly kind: K }>;
type Rows = { readonly [K in TableRow['kind']]: Map<string, RowOf<K>> };

/** What a change of a table has affected. */
export interface Touched {
  /** Keys of changed rows, and of rows that depend on them. */
  readonly keys: ReadonlySet<string>;
  /** Addresses of ended tasks and of tasks on lost nodes, which no longer respond. */
  readonly dead: ReadonlySet<string>;
  /** Addresses of tasks that have stopped serving. A client whose connection attempt is still unanswered should go to another task. */
  readonly leaving: ReadonlySet<string>;
}
/** A mutable `Touched`, used while it is being filled. */
type Touching = { readonly [K in keyof Touched]: Set<string> };

const isServing = (row: TableRow | undefined): boolean => row?.kind === 'task' && row.isServing;

/** The fields of a node's row from which the routes to its tasks follow. */
const routeFields = ['addr', 'mesh', 'encryptsTraffic'] as const;

/** This node's copy of one network's table, which the leader sends: rows for the network and for its nodes, services and tasks. */
export class Table {
  readonly id: string;
  /** Whether the leader has stopped sending this table. The table then keeps its last state. */
  isForgotten = false;
  readonly #rows: Rows = {
    network: new Map(),
    node: new Map(),
    service: new Map(),
    task: new Map(),
  };
  /** IDs of tasks by the key of their service, and by that of their node. */
  readonly #tasks = new Map<string, Set<string>>();

  constructor(id: string) {
    this.id = id;
  }

  get network(): NetworkRow | undefined {
    return this.#rows.network.get(this.id);
  }

  get size(): number {
    return Object.values(this.#rows).reduce((sum, { size }) => sum + size, 0);
  }

  get<K extends TableRow['kind']>(kind: K, id: string): RowOf<K> | undefined {
    return this.#rows[kind].get(id);
  }
  all<K extends TableRow['kind']>(kind: K): Iterable<RowOf<K>> {
    return this.#rows[kind].values();
  }

  count(kind: TableRow['kind']): number {
    return this.#rows[kind].size;
  }

  hasNo(kind: TableRow['kind']): boolean {
    return this.count(kind) === 0;
  }

  /** Returns the tasks of a service or a node, in the order of their arrival. */
  tasksOf(owner: Pick<TableRow, 'id'> & { readonly kind: 'service' | 'node' }): readonly TaskRow[] {
    return [...(this.#tasks.get(rowKey(owner)) ?? [])].flatMap((id) => this.get('task', id) ?? []);
  }

  /** Returns all rows, as a change that replaces a whole table. */
  whole(): TableChange {
    const put = Object.values(this.#rows).flatMap((rows): TableRow[] => [...rows.values()]);
    return { networkId: this.id, isWhole: true, put, remove: [] };
  }

  /** Applies a change, and returns what it affected. With `isWhole`, every row that `put` lacks is removed. */
  apply({ isWhole, put, remove }: TableChange): Touched {
    const touched: Touching = { keys: new Set(), dead: new Set(), leaving: new Set() };
    const putKeys = new Set(put.map(rowKey));
    const gone = isWhole
      ? this.whole()
          .put.map(rowKey)
          .filter((key) => !putKeys.has(key))
      : remove;
    for (const key of gone) {
      const [kind, id] = key.split('/') as [TableRow['kind'], string];
      const row = this.get(kind, id);
      if (row === undefined) continue;
      this.#touch(row, undefined, touched);
      this.#rows[kind].delete(id);
    }
    for (const row of put) {
      this.#touch(this.get(row.kind, row.id), row, touched);
      (this.#rows[row.kind] as Map<string, TableRow>).set(row.id, row);
    }
    return touched;
  }

  #touch(before: TableRow | undefined, after: TableRow | undefined, touched: Touching): void {
    const row = after ?? before;
    if (row === undefined) return;
    touched.keys.add(rowKey(row));
    if (row.kind === 'task') {
      touched.keys.add(rowKey({ kind: 'service', id: row.serviceId }));
      this.#index(row, after !== undefined);
      if (after === undefined) touched.dead.add(row.address);
      else if (isServing(before) && !isServing(after)) touched.leaving.add(row.address);
    }
    if (row.kind === 'node') this.#touchNode(before as NodeRow, after as NodeRow, touched);
  }

  /** Marks the rows that depend on a changed node. A node's row has the destination of its tasks' packets, and this node's gateway. */
  #touchNode(
    before: NodeRow | undefined,
    after: NodeRow | undefined,
    { keys, dead }: Touching,
  ): void {
    keys.add(rowKey({ kind: 'network', id: this.id }));
    const isLost = after === undefined || (after.isDown === true && before?.isDown !== true);
    const isSameRoute = routeFields.every((field) => before?.[field] === after?.[field]);
    if (isSameRoute && !isLost) return;
    for (const task of this.tasksOf({ kind: 'node', id: (after ?? before)?.id ?? '' })) {
      keys.add(rowKey(task));
      keys.add(rowKey({ kind: 'service', id: task.serviceId }));
      if (isLost) dead.add(task.address);
    }
  }

  #index({ id, serviceId, nodeId }: TaskRow, exists: boolean): void {
    for (const owner of [`service/${serviceId}`, `node/${nodeId}`]) {
      const ids = this.#tasks.get(owner) ?? new Set();
      if (exists) ids.add(id);
      else ids.delete(id);
      if (ids.size > 0) this.#tasks.set(owner, ids);
      else this.#tasks.delete(owner);
    }
  }
}

type NameTables = Pick<ClusterNames, 'apply' | 'forget'>;

/** The last known tables. They survive a restart, so that names and addresses work without a leader. */
export class TableStore {
  readonly #tables = new Map<string, Table>();
  readonly #files: TableFiles;
  /** The cluster's names, which follow from these tables. */
  readonly #names: NameTables;

  constructor(files: TableFiles, names: NameTables) {
    this.#files = files;
    this.#names = names;
    for (const change of files.read()) {
      this.#open(change.networkId).apply(change);
      names.apply(change);
    }
  }

  get(networkId: string): Table | undefined {
    return this.#tables.get(networkId);
  }
  all(): Iterable<Table> {
    return this.#tables.values();
  }

  /** Returns the table that has a row for every node. */
  nodes(): Table | undefined {
    return (
      this.get(nodesTableId) ??
      [...this.all()].find(({ network, isForgotten }) => network?.isIngress && !isForgotten)
    );
  }

  /** Applies and stores a change, and returns what it affected. Returns undefined for an incremental change of an unknown table. */
  apply(change: TableChange): Touched | undefined {
    const { networkId, isWhole } = change;
    if (!isWhole && !this.#tables.has(networkId)) return undefined;
    const table = this.#open(networkId);
    const touched = table.apply(change);
    this.#names.apply(change);
    table.isForgotten = false;
    this.#files.add(change, table);
    return touched;
  }

  drop(networkId: string): void {
    this.#tables.delete(networkId);
    this.#names.forget(networkId);
    this.#files.remove(networkId);
  }

  dropAll(): void {
    for (const id of this.#tables.keys()) this.#names.forget(id);
    this.#tables.clear();
    this.#files.removeAll();
  }

  #open(networkId: string): Table {
    const table = this.#tables.get(networkId) ?? new Table(networkId);
    this.#tables.set(networkId, table);
    return table;
  }
}
