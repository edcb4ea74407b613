import { isRecord } from '../same-data.ts';
import type { JsonSchema } from '../model/json-schema.ts';

/**
 * The document with the changes of a JSON merge patch (RFC 7396): null removes a field, objects are merged, all else is replaced. As in
 * Docker's API, a field of the schema may be named in any case.
 * @param keepsNulls for a document that is a patch itself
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
