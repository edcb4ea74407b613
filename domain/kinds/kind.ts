import type { Stored } from '../model/objects.ts';

/** The keys of an object in an index: one, several or none. */
export type Keys = string | readonly string[] | undefined;

/** Describes a kind of stored object for the store. Each kind has one in `table.ts`. */
export interface KindRow<T extends Stored, Index extends string> {
  /** The spec, which users write, has its own version (`Meta.versionOfSpec`), since natswarm changes the other fields. */
  readonly hasVersionOfSpec: boolean;
  /** By the index's name: the keys of an object. */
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
