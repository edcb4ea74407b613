import * as v from 'valibot';
import { isPrintable, printableLine, printableText } from '../domain/common/printable.ts';

/**
 * Parts of the schemas of messages. Values are built from what a schema names, field by field: unknown fields are dropped, texts
 * are cut and safe to print to a terminal, lists are cut. A value of another type makes the whole body malformed.
 */

/** A text of one line or of several, cut after `lengthMax` characters. */
export const cutText = (lengthMax: number) =>
  v.pipe(
    v.string(),
    v.transform((value) => printableText(value.slice(0, lengthMax))),
  );

/** A single line of text, truncated after `lengthMax` characters, so that it fits one row of a table. */
export const cutLine = (lengthMax: number) =>
  v.pipe(
    v.string(),
    v.transform((value) => printableLine(value.slice(0, lengthMax))),
  );

/** A name or an ID. It is rejected if it is too long or not printable, because a truncated or sanitized one would be another name. */
export const name = (lengthMax: number) =>
  v.pipe(v.string(), v.maxLength(lengthMax), v.check(isPrintable));

/** A text that is made printable, but rejected instead of truncated if it is too long. Truncated PEM, for example, is useless. */
export const uncutText = (lengthMax: number) =>
  v.pipe(v.string(), v.maxLength(lengthMax), v.transform(printableText));

export const shortText = (lengthMax: number) => v.pipe(v.string(), v.maxLength(lengthMax));

export const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export const countWithin = (least: number, most: number) =>
  v.pipe(v.number(), v.safeInteger(), v.minValue(least), v.maxValue(most));

export const bytesWithin = (lengthMax: number) =>
  v.custom<Uint8Array>((value) => value instanceof Uint8Array && value.length <= lengthMax);

/** A list of at most `lengthMax` elements. A longer one is rejected before any element is checked. */
export const listWithin = <Schema extends v.GenericSchema>(schema: Schema, lengthMax: number) =>
  v.pipe(v.array(v.unknown()), v.maxLength(lengthMax), v.array(schema), v.readonly());

/** Checks the first `lengthMax` elements and drops the rest. */
export const cutList = <Schema extends v.GenericSchema>(schema: Schema, lengthMax: number) =>
  v.pipe(
    v.array(v.unknown()),
    v.transform((values) => values.slice(0, lengthMax)),
    v.array(schema),
    v.readonly(),
  );

/** Names and values with at most `lengthMax` characters together. */
export const cutLabels = (lengthMax: number) =>
  v.pipe(
    v.unknown(),
    v.check((given) => !Array.isArray(given)),
    v.record(v.string(), v.string()),
    v.transform((given) => {
      const entries: [string, string][] = [];
      let length = 0;
      for (const [key, value] of Object.entries(given)) {
        length += key.length + value.length;
        if (length > lengthMax) break;
        entries.push([printableLine(key), printableLine(value)]);
      }
      return Object.fromEntries(entries);
    }),
  );

/** A field that only helps its reader: a malformed value counts as absent. */
export const lenient = <Schema extends v.GenericSchema>(schema: Schema) =>
  v.exactOptional(v.fallback(schema, undefined as never));

/** A list that only managers send: its elements are not checked, nor copied. */
export const listOf = <T>() => v.custom<readonly T[]>(Array.isArray);

/** Parses a value with a schema, and returns undefined if it does not match. Never throws. */
export function readAs<Schema extends v.GenericSchema>(
  schema: Schema,
  value: unknown,
): v.InferOutput<Schema> | undefined {
  const read = v.safeParse(schema, value, { abortEarly: true });
  return read.success ? read.output : undefined;
}

/** Returns a function that parses a body with the schema, or returns undefined if it does not match. */
export const reader =
  <Schema extends v.GenericSchema>(schema: Schema) =>
  (body: unknown): v.InferOutput<Schema> | undefined =>
    readAs(schema, body);
