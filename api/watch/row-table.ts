import { sameData } from '../../domain/common/same-data.ts';
import { Numbers } from './numbers.ts';

/** A changed row. A number without a row means that the row was removed. */
export type RowChange<Row> = readonly [number: number, row?: Row];

/** The rows of one kind of object in the dashboard stream. Each has a small number, which is reused after its removal. */
export class RowTable<Row extends { readonly id: string }> {
  readonly #numbers = new Numbers();
  readonly #places = new Map<string, number>();
  readonly #rows: (Row | null)[] = [];

  get rows(): readonly (Row | null)[] {
    return this.#rows;
  }

  numberOf(id: string): number | undefined {
    return this.#places.get(id);
  }

  /** Adds or replaces a row. Returns the change, or undefined if the row is unchanged. */
  put(row: Row, key: string = row.id): RowChange<Row> | undefined {
    const known = this.#places.get(key);
    if (known !== undefined && sameData(this.#rows[known], row)) return undefined;
    const number = known ?? this.#numbers.take();
    this.#places.set(key, number);
    this.#rows[number] = row;
    return [number, row];
  }

  /** Removes a row. Returns the change, or undefined for an unknown object. */
  remove(id: string): readonly [number: number] | undefined {
    const number = this.#places.get(id);
    if (number === undefined) return undefined;
    this.#places.delete(id);
    this.#rows[number] = null;
    this.#numbers.release(number);
    return [number];
  }
}
