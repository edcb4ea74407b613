import type { Stored } from '../../domain/model/objects.ts';
import { type Reason, reasonText } from '../../domain/model/reason.ts';
import type { Labels } from '../../domain/model/spec.ts';
import { fieldsOrNone, textOf, unsignedOf } from './readable.ts';

/** Go's zero time, for values that RFC 3339 cannot represent. */
const noTime = '0001-01-01T00:00:00Z';
const firstMs = Date.parse(noTime);
const lastMs = Date.UTC(9999, 11, 31);

/** A cache of formatted times, because objects that were written together have the same times. */
const texts = new Map<number, string>();
const textsMax = 1_000;

/** Formats a time as Go does: RFC 3339 in UTC, without trailing zeros. */
export function goTime(ms: unknown): string {
  if (typeof ms !== 'number' || !(ms >= firstMs && ms <= lastMs)) return noTime;
  const known = texts.get(ms);
  if (known !== undefined) return known;
  // oxlint-disable-next-line regex/linear-time -- an ISO date has at most 27 characters
  const text = new Date(ms).toISOString().replace(/\.?0*Z$/, 'Z');
  if (texts.size === textsMax) texts.clear();
  texts.set(ms, text);
  return text;
}

/** Returns the fields that every API object begins with: ID, version and times. */
export function metaOf({ id, meta }: Stored) {
  const { version, createdAt, updatedAt } = fieldsOrNone(meta);
  return {
    ID: textOf(id),
    Version: { Index: unsignedOf(version) },
    CreatedAt: goTime(createdAt),
    UpdatedAt: goTime(updatedAt),
  };
}

/** Returns `{ [key]: value }`, or `{}` if the value is empty or zero, like Go's `omitempty`. */
export const omitEmptyField = <K extends string, V extends string | number | object>(
  key: K,
  value: V | undefined,
): { readonly [P in K]?: V } =>
  (value === undefined || isEmpty(value) ? {} : { [key]: value }) as { readonly [P in K]?: V };
const isEmpty = (value: string | number | object): boolean =>
  typeof value === 'object' ? Object.keys(value).length === 0 : value === '' || value === 0;

/** Sorts by key, as Go prints maps. */
export const sorted = (labels: Labels): Labels =>
  Object.fromEntries(
    Object.keys(labels)
      .sort()
      .map((key) => [key, labels[key] ?? '']),
  );

/** Formats an object's reasons. If computing them throws, the error becomes the reason, so that an unreadable record is still shown. */
export function reasonsOr(reasons: () => readonly Reason[]): readonly string[] {
  try {
    return reasons().map(reasonText);
  } catch (error) {
    return [`the record cannot be read: ${String(error)}`];
  }
}
