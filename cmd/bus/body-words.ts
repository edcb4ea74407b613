import { readFileSync } from 'node:fs';
import { errorText } from '../../domain/common/errors.ts';
import type { JsonSchema } from '../../domain/model/json-schema.ts';
import { truthIn } from '../../domain/common/truth.ts';
import { readText } from '../../daemon/read-text.ts';
import { parseJson } from '../../lib/parse-json.ts';

/** Makes a body from arguments like `id=web` and `spec=@web.json`. Throws for invalid ones. */
export function bodyFrom(
  words: readonly string[],
  { properties = {}, required = [] }: JsonSchema,
): Readonly<Record<string, unknown>> {
  const body = Object.fromEntries(
    words.map((word) => {
      const [, name = word, value = ''] = /^([^=]*)=(.*)$/s.exec(word) ?? [];
      const schema = properties[name];
      if (schema === undefined || !word.includes('='))
        throw new Error(`"${word}" is not FIELD=VALUE; fields are ${describeFields(properties)}`);
      return [name, valueFrom(name, value, schema)];
    }),
  );
  const missing = required.filter((name) => !(name in body));
  if (missing.length === 0) return body;
  throw new Error(`${missing.join(' and ')} missing; fields are ${describeFields(properties)}`);
}

const describeFields = (properties: NonNullable<JsonSchema['properties']>): string =>
  Object.entries(properties)
    .map(([name, { type = '', description = '' }]) => `\n  ${name} (${type}): ${description}`)
    .join('') || 'none';

function valueFrom(name: string, value: string, { type }: JsonSchema): unknown {
  const file = value.startsWith('@') ? value.slice(1) : undefined;
  // Strings are passed unchanged, because they may be secrets.
  if (type === 'string') return file === undefined ? value : readFileSync(file, 'utf8');
  const text = file === undefined ? value : readText(file);
  const booleanValue = type === 'boolean' ? truthIn(text) : undefined;
  if (booleanValue !== undefined) return booleanValue;
  try {
    return parseJson(text);
  } catch (error) {
    throw new Error(`"${name}" must be JSON (${type}): ${errorText(error)}`, { cause: error });
  }
}
