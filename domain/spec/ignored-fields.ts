import { decode, type GoType } from '../model/decode.ts';

type Path = readonly (string | number)[];

const listedMax = 20;

/** Returns the paths of the fields in `given` that the decoder silently ignores, at most `listedMax` of them. */
export function ignoredFields(type: GoType<unknown>, given: object): readonly string[] {
  const ignored: string[] = [];
  for (const path of leavesOf(given)) {
    if (isKnown(type, path)) continue;
    ignored.push(path.join('.'));
    if (ignored.length === listedMax) break;
  }
  return ignored;
}

/** Yields the path of each scalar, empty list and empty object in a JSON value. */
function* leavesOf(value: unknown, path: Path = []): Generator<Path> {
  const entries = typeof value === 'object' && value !== null ? Object.entries(value) : [];
  if (entries.length === 0) yield path;
  for (const [key, one] of entries)
    yield* leavesOf(one, [...path, Array.isArray(value) ? Number(key) : key]);
}

/**
 * Reports whether the decoder knows the field at this path. It decodes a marker there, because the decoder also drops the zero values
 * of known fields. A known field either keeps the marker or refuses its type.
 */
function isKnown(type: GoType<unknown>, path: Path): boolean {
  const marker = '<marker>';
  // For the path `Mounts.0.Source`, the probe is `{ Mounts: [{ Source: marker }] }`.
  const probe = path.reduceRight<unknown>(
    (inner, key) => (typeof key === 'number' ? [inner] : { [key]: inner }),
    marker,
  );
  try {
    return JSON.stringify(decode(type, probe)).includes(marker);
  } catch {
    return true;
  }
}
