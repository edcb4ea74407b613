import * as v from 'valibot';

/** The messages with which a manager has another one write or check its SSH keys. Each manager takes the keys from its own state. */

export const keysRequest = v.strictObject({ isDry: v.boolean() });

export const keysReport = v.object({
  Missing: v.exactOptional(v.array(v.object({ Name: v.string(), Line: v.string() }))),
  Error: v.exactOptional(v.string()),
});
export type KeysReport = v.InferOutput<typeof keysReport>;
