import type { RowsChange } from '../../bus/network-bodies.ts';
import { rowKey, type TableChange, type TableRow } from '../../domain/model/network-rows.ts';
import { TableDigest } from '../../domain/orchestration/network/table-digest.ts';

/**
 * This node's copy of one network's table, whose rows describe the network, its nodes and its tasks. It keeps only the rows' digests,
 * grouped into buckets for comparison with the leader, and the changes that the netplane (the host's networking) has not received yet.
 */
export class LocalTable {
  readonly #digest = new TableDigest();
  readonly #put = new Map<string, TableRow>();
  readonly #remove = new Set<string>();
  /** Whether no changes have been taken yet. The first ones are the whole table. */
  #isNew = true;
  /** The index of the state log record that the table corresponds to. Undefined while rows are missing. */
  index: number | undefined;
  /** Resolves when the netplane has applied all changes that it received. */
  applied: Promise<void> = Promise.resolve();

  get digest(): number {
    return this.#digest.total;
  }

  /** Returns the digest of each bucket of rows, or an empty list for an empty table. */
  get digests(): readonly number[] {
    return this.#digest.total === 0 ? [] : this.#digest.sums;
  }

  has(row: Pick<TableRow, 'kind' | 'id'>): boolean {
    return this.#digest.has(rowKey(row));
  }

  applyChange({ put, remove }: RowsChange): void {
    for (const row of put) {
      if (!this.#digest.put(row)) continue;
      this.#put.set(rowKey(row), row);
      this.#remove.delete(rowKey(row));
    }
    for (const key of remove) {
      if (!this.#digest.remove(key)) continue;
      this.#put.delete(key);
      this.#remove.add(key);
    }
  }

  /** Replaces all rows in `buckets` with `rows`. */
  replace(buckets: readonly number[], rows: readonly TableRow[]): void {
    const keys = new Set(rows.map(rowKey));
    const storedKeys = buckets.flatMap((bucket) => [...this.#digest.keysIn(bucket)]);
    this.applyChange({ put: rows, remove: storedKeys.filter((key) => !keys.has(key)) });
  }

  /** Returns the changes since the last call; undefined without any. */
  takeChanges(networkId: string): TableChange | undefined {
    if (this.#put.size + this.#remove.size === 0) return undefined;
    const put = [...this.#put.values()];
    const remove = this.#isNew ? [] : [...this.#remove];
    const change = { networkId, isWhole: this.#isNew, put, remove };
    this.#isNew = false;
    this.#put.clear();
    this.#remove.clear();
    return change;
  }
}
