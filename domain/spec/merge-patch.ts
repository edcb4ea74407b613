import { isRecord } from '../common/same-data.ts';
import type { JsonSchema } from '../model/json-schema.ts';

/**
 * Applies a JSON merge patch (RFC 7396) to a document: null removes a field, objects are merged, and all else is replaced. As in
 * Docker's API, the names of the schema's fields are case-insensitive.
 * @param keepsNulls whether nulls are stored instead of removing fields, for a document that is itself a patch
 */
export function mergePatch(
  schema: JsonSchema | undefined,
  document: unknown,
  patch: unknown,
  keepsNulls = false,
): unknown {
  if (!isRecord(patch)) return patch;
  const fields = Object.entries(schema?.properties ?? {});
  const merged = new Map(Object.entries(isRecord(document) ? document : {}));
  for (const [given, value] of Object.entries(patch)) {
    const [key = given, part] =
      fields.find(([name]) => name.toLowerCase() === given.toLowerCase()) ?? [];
    if (value === null && !keepsNulls) merged.delete(key);
    else if (value !== undefined)
      merged.set(key, mergePatch(part, merged.get(key), value, keepsNulls));
  }
  return Object.fromEntries(merged);
}
