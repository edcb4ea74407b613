import * as v from 'valibot';
import type { FieldSchemas } from '../../common/read-fields.ts';
import { isRecord } from '../../common/same-data.ts';
import { timestampIn } from '../../common/timestamp.ts';

/** The definition of an API operation. HTTP routes, bus handlers, permission checks, clients and the manual are derived from it. */
export interface Definition {
  readonly summary: string;
  /**
   * Who may call it, besides `admin` and clients with the operation's own name as their permission:
   * - `read`: clients that may view the swarm;
   * - `service`, `logs`: clients that may use the service in `id` or `spec`, or read its logs;
   * - `admin`: nobody else;
   * - `any`: every client, because it concerns only the client itself;
   * - `socket`: no client at all; it is not on the bus.
   */
  readonly permission: 'read' | 'service' | 'logs' | 'admin' | 'any' | 'socket';
  /** Other operations whose permission also allows this one. */
  readonly partOf?: readonly string[];
  /** The permission `view:STACK` or `ship:STACK` allows it too, for the stack in `id`, or for that of the service in `id`. */
  readonly forStack?: 'view' | 'ship';
  /** A client that may dispatch a template may also call it for that template's jobs. */
  readonly isForDispatchers?: true;
  /** The operation is root-equivalent: it lets a client run its own programs, or promote a node. */
  readonly isRoot?: true;
  /** `destroy` is a change that can delete or replace data or tasks. */
  readonly effect: 'read' | 'change' | 'destroy';
  readonly request: FieldSchemas;
  /** At least one of these optional fields is required. */
  readonly needsOneOf?: readonly string[];
  readonly response: v.GenericSchema;
  /** The operation takes Docker's filters, and returns objects by ID in pages. */
  readonly isList?: true;
  readonly http?: HttpBinding;
  /** The transports on which unknown fields are ignored, because earlier versions ignored them. Elsewhere they are refused. */
  readonly ignoresUnknown?: 'everywhere' | 'http';
  /** The feature level that the operation needs, and the feature's name in the plural. */
  readonly feature?: readonly [level: number, name: string];
}
export type Definitions = Readonly<Record<string, Definition>>;

/** An operation's HTTP route. `{id}` in it is the field `id`. The other fields are the JSON body of a POST, or else the query. */
export interface HttpBinding {
  readonly route: `${'GET' | 'POST' | 'DELETE'} /natswarm/${string}`;
  /** This field is the whole body. */
  readonly body?: string;
  /** The names of the fields begin with a capital letter, as in Docker's API. */
  readonly isCapitalized?: true;
  readonly status?: 201 | 204;
}

/** Returns the definition fields for an operation of earlier versions, which ignores unknown request fields. */
export const lenientFor = <Permission extends Definition['permission']>(permission: Permission) =>
  ({ ignoresUnknown: 'everywhere', permission }) as const;

/** Declares a required field of a request, with its description. */
export const needs = <Schema extends v.GenericSchema>(schema: Schema, description: string) =>
  v.pipe(schema, v.description(description));
/** Declares an optional field of a request, with its description. */
export const takes = <Schema extends v.GenericSchema>(schema: Schema, description: string) =>
  v.optional(needs(schema, description));

export const text = v.pipe(v.string('string'), v.nonEmpty('string'));
export const texts = v.array(v.string('array of strings'), 'array');
export const flag = v.boolean('boolean');
export const whole = v.pipe(
  v.number('integer'),
  v.safeInteger('integer'),
  v.minValue(0, 'integer'),
);
/** Returns the schema of a JSON object whose content is validated where it is used. */
export const objectOf = <T extends object = object>() =>
  v.pipe(v.custom<T>(isRecord, 'object'), v.metadata({ type: 'object' }));
export const time = v.pipe(
  v.custom<string>(
    (value) => typeof value === 'string' && timestampIn(value) !== undefined,
    'timestamp such as 2026-12-24T18:00:00Z',
  ),
  v.metadata({ type: 'string', format: 'date-time' }),
);

export const id = needs(text, 'ID or name of the object');

const warnings = v.exactOptional(v.array(v.string()));
/** The response to most changes. */
export const changed = v.object({ ID: v.string(), Warnings: warnings });
/** An object as Docker's API shows it. */
export const dockerObject = v.looseObject({
  ID: v.string(),
  Version: v.object({ Index: v.number() }),
});

const listFields = {
  filters: takes(objectOf(), 'as Docker’s API has them: {"name": ["web"]}'),
  fields: takes(texts, 'show these of each object, beside its ID: ["Spec", "Status"]'),
} as const;
const pageFields = {
  limit: takes(whole, 'at most this many; if there are more, the response has `next`'),
  next: takes(text, '`next` from the previous response'),
} as const;

/** Returns the definition fields for an operation that lists objects in one response. */
export const unpagedList = <Item extends v.GenericSchema>(plural: string, item: Item) =>
  ({
    summary: `all ${plural}, or those that match the filters`,
    effect: 'read',
    isList: true,
    request: listFields,
    response: v.array(item),
  }) as const;

/** Returns the definition fields for an operation that lists objects in pages. */
export const list = <Item extends v.GenericSchema>(plural: string, item: Item) =>
  ({ ...unpagedList(plural, item), request: { ...listFields, ...pageFields } }) as const;
