/** The values that templates compute with, and what Go would call their types. */
import type { Labels } from '../../model/spec.ts';

export interface Struct {
  readonly kind: 'struct';
  /** The type's name in Go's messages. */
  readonly type: string;
  readonly fields: ReadonlyMap<string, Value>;
}
export type Value =
  | { readonly kind: 'string'; readonly value: string }
  | { readonly kind: 'bool'; readonly value: boolean }
  /** A byte of a string is a uint8, every other integer an int. */
  | { readonly kind: 'int'; readonly type: 'int' | 'uint8'; readonly value: bigint }
  | { readonly kind: 'float'; readonly value: number }
  | { readonly kind: 'map'; readonly value: Labels }
  | Struct
  /** Pointers lead only to the data of the template itself. */
  | { readonly kind: 'pointer'; readonly to: Struct };
/** Nil has no type and no kind. */
export type Nil = undefined;
export type Any = Value | Nil;

export const string = (value: string): Value => ({ kind: 'string', value });
export const bool = (value: boolean): Value => ({ kind: 'bool', value });
export const int = (value: number | bigint): Value => ({
  kind: 'int',
  type: 'int',
  value: BigInt(value),
});

export const indirect = (value: Any): Any => (value?.kind === 'pointer' ? value.to : value);

export function typeOf(value: Value): string {
  if (value.kind === 'int' || value.kind === 'struct') return value.type;
  if (value.kind === 'float') return 'float64';
  if (value.kind === 'map') return 'map[string]string';
  if (value.kind === 'pointer') return `*${value.to.type}`;
  return value.kind;
}

/** Reports whether a value is true in a condition: it is neither nil nor the zero value of its type. Structs are always true. */
export function isTrue(value: Value | Nil): boolean {
  if (value === undefined) return false;
  if (value.kind === 'map') return Object.keys(value.value).length > 0;
  return value.kind === 'struct' || value.kind === 'pointer' || Boolean(value.value);
}

export const utf8Bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Splits a text into its code points, which Go calls runes. */
export const charactersOf = (text: string): string[] => Array.from(text);

/** Compares strings as Go does: by their UTF-8 bytes, which gives the order of their code points. */
export function compareStrings(a: string, b: string): number {
  const [left, right] = [charactersOf(a), charactersOf(b)];
  for (const [i, character] of left.entries()) {
    const other = right[i];
    if (other === undefined) return 1;
    const difference = (character.codePointAt(0) ?? 0) - (other.codePointAt(0) ?? 0);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

/** Returns a map's entries in the order in which Go prints them and ranges over them. */
export const sortedEntries = (map: Labels): readonly [string, string][] =>
  Object.entries(map).sort(([a], [b]) => compareStrings(a, b));
