import { isRecord } from '../same-data.ts';

const isZero = (value: unknown): boolean =>
  typeof value === 'object' && value !== null ? Object.values(value).every(isZero) : !value;

/**
 * The paths of the values in `given` that decoding has dropped. Like the decoder, it matches names in any case. Zero values are left
 * out, because the decoder drops those of known fields too.
 */
export function ignoredFields(given: unknown, decoded: unknown, path = ''): readonly string[] {
  if (isZero(given)) return [];
  if (decoded === undefined) return [path];
  if (!isRecord(given) && !Array.isArray(given)) return [];
  const known = new Map(Object.entries(decoded ?? {}).map(([k, one]) => [k.toLowerCase(), one]));
  return Object.entries(given).flatMap(([key, value]) =>
    ignoredFields(value, known.get(key.toLowerCase()), path === '' ? key : `${path}.${key}`),
  );
}
