/**
 * A small declarative decoder for parsed JSON with the meaning and the error texts of Go's encoding/json (checked
 * against dockerd 28.5.2): field names match without regard to case, unknown fields are ignored, null is the zero
 * value, and what is left out of Go's output (`omitempty`) is left out of the result. The result is a fresh object
 * with its fields in declared order, so a decoded spec can be stored as it is.
 * One difference: numbers like `1.0` or `1e3` are integers after JSON.parse, so they pass where Go refuses them.
 *
 * A caller describes a Go type with the builders in this file, and then decodes a value with that description:
 *
 *     const portType = struct('swarm.PortConfig', { Name: omitEmpty(textType()), TargetPort: always(uint32()) });
 *     decode(portType, { name: '', targetport: 80 }); // { TargetPort: 80 }
 *
 * There are two entry points. `decode` is strict, and reads requests. `readerOf` is lenient, and reads stored values.
 * The builders follow them: scalars, lists and maps, the declarations of fields, and structs.
 */
import { daemonFault, Fault } from '../common/errors.ts';
import { limits } from '../common/limits.ts';
import { isRecord } from '../common/same-data.ts';
import type { JsonSchema } from './json-schema.ts';

/** The state of one decoding run. */
interface DecodeState {
  /** Minor number of the client's API version; fields newer than it are dropped after their type check. */
  readonly minor: number;
  /** Upper estimate of the stored size of everything decoded so far, bytes. */
  bytes: number;
  /** The number of parts omitted for a wrong type; absent if a wrong type is an error. */
  skipped?: number;
}

/** One Go type. `read` gets a JSON value other than null. */
export interface GoType<T> {
  /** As Go prints it, e.g. `[]mount.Mount`. */
  readonly name: string;
  readonly zero: T;
  readonly schema: JsonSchema;
  read(value: unknown, reading: DecodeState): T;
}

/** One field of a struct. If `IsAlwaysPresent` is true, the field is always in the result. */
export interface StructField<T, IsAlwaysPresent extends boolean = boolean> {
  readonly type: GoType<T>;
  /**
   * When the field is in the result. `always`: in any case. `given`: if the input has it and it is not null, like a Go pointer.
   * `nonEmpty`: if its value is not empty, like Go's `omitempty`.
   */
  readonly keep: 'always' | 'given' | 'nonEmpty';
  /** The value of an `always` field that the input lacks. */
  readonly absent: T | undefined;
  /** The first minor API version with this field: 41 for 1.41, and 0 for all versions. */
  readonly since: number;
  /** Carries the type parameter for the compiler. It is never set at run time. */
  readonly isAlwaysPresent?: IsAlwaysPresent;
}

type Fields = Readonly<Record<string, StructField<unknown>>>;
type Value<F> = F extends StructField<infer T> ? T : never;
/** The decoded type of a struct: fields that are always present are required, and all other fields are optional. */
export type Decoded<F extends Fields> = {
  readonly [K in keyof F as F[K] extends StructField<unknown, true> ? K : never]: Value<F[K]>;
} & {
  readonly [K in keyof F as F[K] extends StructField<unknown, true> ? never : K]?: Value<F[K]>;
};
/** The TypeScript type of the values that a `GoType` decodes. */
export type TypeOf<G> = G extends GoType<infer T> ? T : never;

/**
 * Decodes a request body. `apiVersion` is like `1.51`, or '' for the newest.
 * Throws the daemon's `invalid JSON: …` on wrong types, and Swarm's text for an object that is too large to store.
 */
export function decode<T>(type: GoType<T>, input: unknown, apiVersion = ''): T {
  if (input === null || input === undefined) return type.zero;
  try {
    return type.read(input, { minor: minorOf(apiVersion), bytes: 0 });
  } catch (error) {
    if (!(error instanceof Mismatch)) throw error;
    const where = mismatchPlace(type.name, error);
    throw daemonFault(
      'InvalidArgument',
      `invalid JSON: json: cannot unmarshal ${error.got} into ${where} of type ${error.wanted}`,
    );
  }
}

/** Returns how Go's error text names the place of a mismatch, such as `Go struct field ServiceSpec.Name`. */
function mismatchPlace(rootTypeName: string, { path, inList }: Mismatch): string {
  if (path.length === 0) return 'Go value';
  const nameWithoutPackage = rootTypeName.slice(rootTypeName.indexOf('.') + 1);
  const fullPath = [nameWithoutPackage, ...path].join('.');
  return inList ? fullPath : `Go struct field ${fullPath}`;
}

/** Returns the minor number of an API version. A missing version counts as newer than all others. */
const minorOf = (apiVersion: string): number => {
  const minor = Number(apiVersion.split('.')[1]);
  return Number.isInteger(minor) ? minor : Number.POSITIVE_INFINITY;
};

/** Returns a lenient reader for stored values, which drops the parts of a wrong type. A valid value is returned unchanged, and cached. */
export function readerOf<T extends object>(type: GoType<T>): (value: unknown) => T {
  const validValues = new WeakSet<object>();
  return (value) => {
    if (typeof value !== 'object' || value === null) return type.zero;
    if (validValues.has(value)) return value as T;
    // Stored values keep the fields of all API versions, and the size limit does not apply to them.
    const reading = {
      minor: Number.POSITIVE_INFINITY,
      bytes: Number.NEGATIVE_INFINITY,
      skipped: 0,
    };
    try {
      const read = type.read(value, reading);
      if (reading.skipped > 0 || !equalsDecoded(value, read)) return read;
      validValues.add(value);
      return value as T;
    } catch (error) {
      if (error instanceof Mismatch) return type.zero;
      throw error;
    }
  };
}

/** Reports whether the value equals the decoded one, which means that nothing was null, missing or spelled differently. */
function equalsDecoded(value: unknown, read: unknown): boolean {
  if (typeof read !== 'object' || read === null) return value === read;
  if (typeof value !== 'object' || value === null) return false;
  const original = value as Readonly<Record<string, unknown>>;
  const parts = read as typeof original;
  return Object.keys(parts).every(
    (key) => Object.hasOwn(original, key) && equalsDecoded(original[key], parts[key]),
  );
}

/** A value of the wrong type; each level on the way out adds its part of the path. */
class Mismatch extends Error {
  readonly path: string[] = [];
  readonly got: string;
  readonly wanted: string;
  /** The value is an element of a list, for which Go has another text. */
  inList = false;
  constructor(got: string, wanted: string) {
    super(got);
    this.got = got;
    this.wanted = wanted;
  }
}

/** Prepends a field name or list index to the path of a `Mismatch`, and returns the error for rethrowing. */
function withPathPart(part: string, inList: boolean, error: unknown): unknown {
  if (error instanceof Mismatch) {
    if (error.path.length === 0) error.inList = inList;
    error.path.unshift(part);
  }
  return error;
}

/** In a lenient run, counts a value of the wrong type as skipped. Returns false if the error must fail the run instead. */
function trySkipMismatch(reading: DecodeState, error: unknown): boolean {
  if (reading.skipped === undefined || !(error instanceof Mismatch)) return false;
  reading.skipped += 1;
  return true;
}

const bytesPerValue = 8;
const beyondAscii = /[^\0-\x7f]/;

/** Adds a value to the estimated size, and throws once the object is too large to store. */
function addSize(reading: DecodeState, bytes: number): void {
  reading.bytes += bytes + bytesPerValue;
  if (reading.bytes > limits.specBytesMax)
    // Swarm's error for an object that does not fit into a transaction.
    throw new Fault(
      'Unknown',
      "raft: raft message is too large and can't be sent",
      'manager',
      'too-large',
    );
}

function kindOf(value: unknown): string {
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'boolean') return 'bool';
  return typeof value === 'bigint' ? 'number' : typeof value;
}

function goType<T>(name: string, zero: T, schema: JsonSchema, read: GoType<T>['read']): GoType<T> {
  return { name, zero, schema, read };
}

/** Returns a string type. Pass `name` if Go has a separate name for it. */
export const textType = (name = 'string'): GoType<string> =>
  goType(name, '', { type: 'string' }, (value, reading) => {
    if (typeof value !== 'string') throw new Mismatch(kindOf(value), name);
    // A UTF-16 code unit takes at most three bytes in UTF-8.
    addSize(reading, beyondAscii.test(value) ? value.length * 3 : value.length);
    return value;
  });

export const boolType: GoType<boolean> = goType(
  'bool',
  false,
  { type: 'boolean' },
  (value, reading) => {
    if (typeof value !== 'boolean') throw new Mismatch(kindOf(value), 'bool');
    addSize(reading, 0);
    return value;
  },
);

/**
 * Returns an integer type with this range. Integers are doubles here: exact up to 2^53, and for whole seconds in nanoseconds over all
 * of int64. `most` may be one too many, since a client's MaxInt64 arrives as 2^63; it becomes the largest double that fits.
 */
function integer(name: string, least: number, most: number): GoType<number> {
  const largest = most > Number.MAX_SAFE_INTEGER ? most * (1 - 2 ** -53) : most;
  const schema = { type: 'integer', ...(least === 0 && { minimum: 0 }) } as const;
  return goType(name, 0, schema, (value, reading) => {
    if (typeof value !== 'number' && typeof value !== 'bigint')
      throw new Mismatch(kindOf(value), name);
    const n = Number(value);
    if (!Number.isInteger(n) || n < least || n > most)
      throw new Mismatch(`number ${numberText(n)}`, name);
    addSize(reading, 0);
    // Adding 0 turns -0 into 0.
    return Math.min(n, largest) + 0;
  });
}
const numberText = (n: number): string => String(n).replace('e+', 'e');

export const int64 = (name = 'int64'): GoType<number> => integer(name, -(2 ** 63), 2 ** 63);
export const uint64: GoType<number> = integer('uint64', 0, 2 ** 64);
export const uint32 = (name = 'uint32'): GoType<number> => integer(name, 0, 2 ** 32 - 1);
export const duration: GoType<number> = int64('time.Duration');

export const float32: GoType<number> = goType(
  'float32',
  0,
  { type: 'number' },
  (value, reading) => {
    if (typeof value !== 'number') throw new Mismatch(kindOf(value), 'float32');
    if (!Number.isFinite(Math.fround(value)))
      throw new Mismatch(`number ${numberText(value)}`, 'float32');
    addSize(reading, 0);
    return value;
  },
);

const base64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
/** Matches characters outside of base64. */
const nonBase64 = /[^A-Za-z0-9+/=\r\n]/;
/** Go's []byte: base64 text, kept as text. */
const base64Schema = { type: 'string', contentEncoding: 'base64' } as const;
export const base64Bytes: GoType<string> = goType('[]uint8', '', base64Schema, (value, reading) => {
  if (typeof value !== 'string') throw new Mismatch(kindOf(value), '[]uint8');
  const withoutLineBreaks = value.replaceAll(/[\r\n]/g, '');
  if (!base64.test(withoutLineBreaks))
    throw new Mismatch(
      'string',
      `[]uint8: illegal base64 data at input byte ${Math.max(0, value.search(nonBase64))}`,
    );
  addSize(reading, withoutLineBreaks.length);
  return withoutLineBreaks;
});

/** Returns a slice type. Nulls are dropped from a slice of pointers (`name` starts with `[]*`), and otherwise become zero values. */
export function listType<T>(item: GoType<T>, name = `[]${item.name}`): GoType<readonly T[]> {
  const isOfPointers = name.startsWith('[]*');
  return goType<readonly T[]>(name, [], { type: 'array', items: item.schema }, (value, reading) => {
    if (!Array.isArray(value)) throw new Mismatch(kindOf(value), name);
    const out: T[] = [];
    for (let i = 0; i < value.length; i++) {
      const element: unknown = value[i];
      addSize(reading, 0);
      try {
        if (element !== null && element !== undefined) out.push(item.read(element, reading));
        else if (!isOfPointers) out.push(item.zero);
      } catch (error) {
        if (trySkipMismatch(reading, error)) continue;
        throw withPathPart(String(i), true, error);
      }
    }
    return out;
  });
}

const mapName = 'map[string]string';
const mapItem = textType();
/** `map[string]string`, sorted by key as Go prints it. */
export const stringMap: GoType<Readonly<Record<string, string>>> = goType(
  mapName,
  {},
  { type: 'object', additionalProperties: mapItem.schema },
  (value, reading) => {
    const source = objectOf(value, mapName);
    const entries: [string, string][] = [];
    for (const key of Object.keys(source).sort()) {
      const item = source[key] ?? '';
      addSize(reading, key.length * 3);
      try {
        entries.push([key, mapItem.read(item, reading)]);
      } catch (error) {
        if (trySkipMismatch(reading, error)) continue;
        throw withPathPart(key, false, error);
      }
    }
    // a plain assignment to `__proto__` would change the object instead of adding the key
    return Object.fromEntries(entries);
  },
);

function objectOf(value: unknown, name: string): Readonly<Record<string, unknown>> {
  if (!isRecord(value)) throw new Mismatch(kindOf(value), name);
  return value;
}

/** Declares a field that is always in the result, with its zero value if it was absent. `since` is its first minor API version. */
export const always = <T>(type: GoType<T>, since = 0): StructField<T, true> => ({
  type,
  keep: 'always',
  absent: type.zero,
  since,
});
/** Declares a pointer field that Go prints as null if it is absent. */
export const nullable = <T>(type: GoType<T>): StructField<T | null, true> => ({
  type,
  keep: 'always',
  absent: null,
  since: 0,
});
/** Declares a pointer field that is left out if it is absent or null. A zero value is kept. */
export const pointer = <T>(type: GoType<T>, since = 0): StructField<T, false> => ({
  type,
  keep: 'given',
  absent: undefined,
  since,
});
/** Declares a field that is left out if it is absent, zero or empty. */
export const omitEmpty = <T>(type: GoType<T>, since = 0): StructField<T, false> => ({
  type,
  keep: 'nonEmpty',
  absent: undefined,
  since,
});

function isEmpty(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return !value;
  if (Array.isArray(value)) return value.length === 0;
  for (const _ in value) return false;
  return true;
}

/** Returns the type of a Go struct. `name` includes its package, e.g. `swarm.TaskSpec`. */
export function struct<const F extends Fields>(name: string, fields: F): GoType<Decoded<F>> {
  const declaredFields = Object.entries(fields).map(([key, field]) => ({ key, field }));
  // Each field's position is found by its exact name, and by its name in lower case.
  const positions = new Map<string, number>();
  for (const [i, { key }] of declaredFields.entries()) {
    positions.set(key.toLowerCase(), i);
    positions.set(key, i);
  }

  function read(value: unknown, reading: DecodeState): Decoded<F> {
    const source = objectOf(value, name);
    const valuesByPosition: unknown[] = [];
    for (const key of Object.keys(source)) {
      const i = positions.get(key) ?? positions.get(key.toLowerCase());
      const item = source[key];
      if (i === undefined || item === undefined) continue;
      const field = declaredFields[i]?.field as StructField<unknown>;
      if (item === null) {
        // For `readerOf`, a null in a field that is not nullable counts as a skipped part, so that it returns the cleaned copy.
        if (reading.skipped !== undefined && field.absent !== null) reading.skipped += 1;
        continue;
      }
      addSize(reading, key.length);
      try {
        const decoded = field.type.read(item, reading);
        if (field.since <= reading.minor) valuesByPosition[i] = decoded;
      } catch (error) {
        if (!trySkipMismatch(reading, error)) throw withPathPart(key, false, error);
      }
    }
    return assemble(valuesByPosition);
  }

  /** Builds the result with its fields in declared order, and applies each field's `keep` rule. */
  function assemble(valuesByPosition: readonly unknown[]): Decoded<F> {
    const out: Record<string, unknown> = {};
    for (let i = 0; i < declaredFields.length; i++) {
      const { key, field } = declaredFields[i] as (typeof declaredFields)[number];
      const value = valuesByPosition[i];
      if (value === undefined) {
        if (field.keep === 'always') out[key] = field.absent;
      } else if (field.keep !== 'nonEmpty' || !isEmpty(value)) out[key] = value;
    }
    return out as Decoded<F>;
  }

  const properties = Object.fromEntries(
    declaredFields.map(({ key, field }) => [key, field.type.schema]),
  );
  const schema = { type: 'object', title: name, properties } as const;
  return { name, zero: assemble([]), schema, read };
}
