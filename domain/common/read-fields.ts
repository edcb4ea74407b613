import * as v from 'valibot';

/** The schemas of an object's fields, by name. */
export type FieldSchemas = Readonly<Record<string, v.GenericSchema>>;
export type FieldsOf<Schemas extends FieldSchemas> = Readonly<
  v.InferOutput<v.ObjectSchema<Schemas, undefined>>
>;

/**
 * Reads the fields that have a schema, and drops the others.
 * @param refusal makes the error for an invalid field; `expected` is the message of its schema
 */
export function readFields<Schemas extends FieldSchemas>(
  schemas: Schemas,
  given: Readonly<Record<string, unknown>>,
  refusal: (name: string, expected: string) => Error,
): FieldsOf<Schemas> {
  const fields: Record<string, unknown> = {};
  for (const [name, schema] of Object.entries(schemas)) {
    const read = v.safeParse(schema, Object.hasOwn(given, name) ? given[name] : undefined, {
      abortEarly: true,
    });
    if (!read.success) throw refusal(name, read.issues[0].message);
    if (read.output !== undefined) fields[name] = read.output;
  }
  return fields as FieldsOf<Schemas>;
}
