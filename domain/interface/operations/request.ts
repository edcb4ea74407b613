import * as v from 'valibot';
import { daemonFault } from '../../common/errors.ts';
import { nearest } from '../../common/nearest.ts';
import { type FieldSchemas, readFields } from '../../common/read-fields.ts';
import { plainFields } from '../../common/same-data.ts';
import { quote } from '../../spec/go-text.ts';
import { type Definition, takes, text } from './definition.ts';

export type Transport = 'bus' | 'http';
export type Given = Readonly<Record<string, unknown>>;

const warningsMax = 8;
const nameLengthMax = 64;
const idempotencyKey = takes(
  text,
  'a request with the same key and the same other fields is carried out once a day',
);

/** Reports whether the operation changes the swarm, and not only the calling client's own data. */
export const changesSwarm = ({ effect, permission }: Definition): boolean =>
  effect !== 'read' && permission !== 'any';

/** Returns the operation's request fields. On the bus, a change also takes `idempotencyKey`, which is a header over HTTP. */
export const fieldsOn = (transport: Transport, definition: Definition): FieldSchemas =>
  transport === 'bus' && changesSwarm(definition)
    ? { ...definition.request, idempotencyKey }
    : definition.request;

/** Returns a field's name as clients send it. Some HTTP routes capitalize all fields except `id`, as Docker's API does. */
export const nameOn = (transport: Transport, { http }: Definition, field: string): string =>
  transport === 'http' && http?.isCapitalized && field !== 'id' ? capitalized(field) : field;

export const capitalized = (name: string): string => name.charAt(0).toUpperCase() + name.slice(1);

/** Returns the schema inside a wrapper such as `v.optional`, or the schema itself if it has no wrapper. */
export const unwrapped = (schema: v.GenericSchema): v.GenericSchema =>
  'wrapped' in schema ? (schema.wrapped as v.GenericSchema) : schema;

/**
 * Validates a request, and returns its fields and warnings about unknown ones. Throws `InvalidArgument`.
 * @param inQuery the query parameters of a route whose fields are in the body
 */
export function readRequest(
  name: string,
  definition: Definition,
  transport: Transport,
  given: Given,
  inQuery: readonly string[] = [],
): { readonly request: Given; readonly warnings: readonly string[] } {
  const schemas = fieldsOn(transport, definition);
  const sentAs = (field: string): string => nameOn(transport, definition, field);
  const values: Record<string, unknown> = {};
  for (const [field, schema] of Object.entries(schemas)) {
    const value = given[sentAs(field)];
    // Go clients send null for an unset field. A destructive operation refuses that, because an omitted field could widen a deletion.
    const mayBeNull = definition.effect !== 'destroy' || unwrapped(schema).type === 'boolean';
    if (value !== null || !mayBeNull) values[field] = value;
  }
  const warnings = unknownFields(name, definition, transport, given, inQuery);
  const missing = (field: string, expected: string): Error => {
    const meaning = v.getDescription(unwrapped(schemas[field] ?? text) as typeof text);
    return daemonFault(
      'InvalidArgument',
      `${name} needs "${sentAs(field)}": ${meaning} (${expected})`,
    );
  };
  const request = readFields(schemas, values, missing);
  const { needsOneOf = [] } = definition;
  const [first] = needsOneOf;
  if (first !== undefined && !needsOneOf.some((field) => field in request))
    throw missing(first, 'string');
  return { request, warnings };
}

/** Returns warnings about the request's unknown fields. Throws instead if the operation is strict, or a typo could destroy other data. */
function unknownFields(
  name: string,
  definition: Definition,
  transport: Transport,
  given: Given,
  inQuery: readonly string[],
): readonly string[] {
  const { request, ignoresUnknown, effect } = definition;
  const fields = Object.keys(request).map((field) => nameOn(transport, definition, field));
  const isLenient = ignoresUnknown === 'everywhere' || ignoresUnknown === transport;
  const isDestructive = effect === 'destroy';
  const unsetFields = unsetAmong(fields, definition, given);
  // On the bus, the SDK sends an idempotency key with every request.
  const accepted = transport === 'bus' ? [...fields, 'idempotencyKey'] : fields;
  const unknownKeys: readonly UnknownKey[] = [
    ...Object.keys(given).flatMap((key) => (accepted.includes(key) ? [] : { key, place: '' })),
    ...inQuery.map((key) => ({ key, place: ' in the query' })),
    ...misplacedInBody(definition, given, unsetFields),
  ];
  // A destructive operation checks every unknown field, because any of them may be a typo.
  const checkedKeys = isDestructive ? unknownKeys : unknownKeys.slice(0, warningsMax);

  const warnings: string[] = [];
  for (const { key, place } of checkedKeys) {
    const unknown = key.slice(0, nameLengthMax);
    const suggested = suggestField(unknown, unsetFields);
    const hint = suggested && `; did you mean "${suggested}"${place && ', outside it'}?`;
    // Without the misspelt field, the operation could destroy other data than the client means.
    const isDangerousTypo = isDestructive && suggested !== undefined;
    if (!isLenient || isDangerousTypo) {
      const advice = hint ?? `; its fields are: ${fields.join(', ') || 'none'}`;
      throw daemonFault(
        'InvalidArgument',
        `${name} has no field ${quote(unknown)}${place}${advice}`,
      );
    }
    warnings.push(`the unknown field ${quote(unknown)}${place} was ignored${hint ?? ''}`);
  }
  return warnings.slice(0, warningsMax);
}

interface UnknownKey {
  readonly key: string;
  /** Where the client has put it, as a phrase for messages. It is empty for the top level of the request. */
  readonly place: string;
}

/** Returns the fields that an unknown name may have meant: those that are not set, unless one of their alternatives is. */
function unsetAmong(
  fields: readonly string[],
  { needsOneOf = [] }: Definition,
  given: Given,
): readonly string[] {
  const isSet = (field: string): boolean => given[field] !== undefined;
  const isAlternativeSet = (field: string): boolean =>
    needsOneOf.includes(field) && needsOneOf.some(isSet);
  return fields.filter((field) => !isSet(field) && !isAlternativeSet(field));
}

/** Finds request fields that a client has put inside the field that is the whole HTTP body, such as `noRoll` inside `spec`. */
function misplacedInBody(
  { http }: Definition,
  given: Given,
  unsetFields: readonly string[],
): readonly UnknownKey[] {
  const keys = Object.keys(plainFields(given[http?.body ?? '']) ?? {});
  return keys
    .filter((key) => nearest(key, unsetFields, 0))
    .map((key) => ({ key, place: ` in the ${http?.body}` }));
}

/** Finds the field that an unknown name probably means: with another case, one typo or a suffix, such as `Node` or `snapshotId`. */
const suggestField = (name: string, fields: readonly string[]): string | undefined =>
  nearest(name, fields, 1) ??
  fields.find((one) => one.length > 3 && name.toLowerCase().startsWith(one.toLowerCase()));
