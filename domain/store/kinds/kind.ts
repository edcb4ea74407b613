import type { Stored } from '../../model/objects.ts';

/** The keys of an object in an index: one, several or none. */
export type Keys = string | readonly string[] | undefined;

/** Describes a kind of stored object for the store. Each kind has one in `table.ts`. */
export interface KindRow<T extends Stored, Index extends string> {
  /** Whether the spec, which users write, has its own version (`Meta.versionOfSpec`), because natswarm changes the other fields. */
  readonly hasVersionOfSpec: boolean;
  /** The secondary indexes by name. Each function returns the keys under which an object is found. */
  readonly indexes: Readonly<Record<Index, (object: T) => Keys>>;
}

/** Creates the row for objects of type T; the names of its indexes are inferred. */
export const kindRow =
  <T extends Stored>() =>
  <Index extends string = never>(row: KindRow<T, Index>): KindRow<T, Index> =>
    row;

/** Reads a stored list; earlier versions may have stored something else, and their state must open. */
export const listIn = <T>(value: unknown): readonly T[] =>
  Array.isArray(value) ? (value as readonly (T | null)[]).filter((one): one is T => !!one) : [];
