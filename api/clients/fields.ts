import { daemonFault } from '../../domain/errors.ts';
import { isRecord } from '../../domain/same-data.ts';
import { isFigure } from '../../domain/spec/figure.ts';
import type { JsonSchema } from '../../domain/spec/json-schema.ts';

const whole = { type: 'integer', minimum: 0 } as const;

/** All fields of clients' requests; each operation uses some of them. */
const fields = {
  id: { type: 'string', description: 'ID or name of the object' },
  filters: {
    type: 'object',
    additionalProperties: { type: 'array', items: { type: 'string' } },
    description: 'as Docker’s API has them: {"name": ["web"]}',
  },
  fields: {
    type: 'array',
    items: { type: 'string' },
    description: 'show these of each object, beside its ID: ["Spec", "Status"]',
  },
  limit: {
    ...whole,
    description: 'at most this many; if there are more, the response has `next`',
  },
  next: { type: 'string', description: '`next` from the previous response' },
  spec: { type: 'object', description: 'Docker’s spec of the object' },
  patch: { type: 'object', description: 'changes of the spec: a JSON merge patch (RFC 7396)' },
  replicas: { ...whole, description: 'the number of tasks that the service should have' },
  load: { type: 'number', minimum: 0, description: 'the value of the autoscaling metric' },
  version: { ...whole, description: 'of the object, as it was when the client looked at it' },
  after: { ...whole, description: 'the index of a response, or the last event’s' },
  part: { ...whole, description: 'the last number of that event’s ID' },
  since: {
    type: 'string',
    format: 'date-time',
    description: 'a time, such as 2026-12-24T18:00:00Z; older items are left out',
  },
  tail: {
    ...whole,
    description: 'only this many of the newest lines of each task; default: 100',
  },
  places: {
    type: 'object',
    additionalProperties: { type: 'string', format: 'date-time' },
    description: 'from the previous response, to get only newer lines',
  },
  state: { type: 'object', description: 'the actor’s state' },
  request: { type: 'string', description: 'a certificate request (PKCS#10, PEM) for its key' },
  node: { type: 'string', description: 'ID or hostname of a node' },
  to: { type: 'string', description: 'the same as `node`' },
  copy: { type: 'string', description: 'the `Volume` of one copy, if the node has several' },
  expect: { type: 'string', description: 'the `State` in which the client has seen the copy' },
  from: { type: 'string', description: 'the node to move from, if the volume has several homes' },
  overwrite: { type: 'boolean', description: 'replace existing data' },
  source: { type: 'string', description: 'the volume whose backup to restore' },
  secret: { type: 'string', description: 'name of the secret with the settings of restic' },
  snapshot: { type: 'string', description: 'ID of a restic snapshot; default: the latest' },
  schedule: { type: 'string', description: 'a crontab pattern' },
  method: { type: 'string', description: 'stop, dump or dump-tar' },
  command: { type: 'string', description: 'the shell command that prints the dump' },
  service: { type: 'string', description: 'the service in whose container the dump runs' },
  keep: { type: 'string', description: 'the retention, such as daily=7,weekly=4' },
  maxDowntime: {
    type: 'string',
    description: 'how long the method stop may keep services stopped, such as 90s',
  },
  newHistory: {
    type: 'boolean',
    description: 'begin a backup history beside the snapshots of other data',
  },
  email: { type: 'string', description: 'the contact address for the certificate authority' },
  directory: { type: 'string', description: 'the URL of an ACME directory' },
  roots: { type: 'string', description: 'PEM roots for the connection to a private ACME server' },
  image: { type: 'string', description: 'an image of Traefik 3' },
  constraints: { type: 'array', items: { type: 'string' }, description: 'placement constraints' },
  publishLabels: {
    type: 'array',
    items: { type: 'string' },
    description: 'labels natswarm.publish.… of the proxy, as KEY=VALUE',
  },
  username: { type: 'string', description: 'the user of the registry' },
  password: { type: 'string', description: 'the password or access token' },
  idempotencyKey: {
    type: 'string',
    description: 'a request with the same key and the same other fields is carried out once a day',
  },
} as const satisfies Readonly<Record<string, JsonSchema>>;

type ValueOf<Schema> = Schema extends { readonly type: 'string' }
  ? string
  : Schema extends { readonly type: 'integer' | 'number' }
    ? number
    : Schema extends { readonly type: 'array' }
      ? readonly string[]
      : Schema extends { readonly additionalProperties: infer Value }
        ? Readonly<Record<string, ValueOf<Value>>>
        : Schema extends { readonly type: 'boolean' }
          ? boolean
          : object;
type RequestField = keyof typeof fields;
export type AskedFields = { readonly [Name in RequestField]?: ValueOf<(typeof fields)[Name]> };

export interface Wanted {
  readonly needs: readonly RequestField[];
  readonly takes?: readonly RequestField[];
  readonly spec?: JsonSchema;
}

export const schemaOf = ({ needs, takes = [], spec }: Wanted): JsonSchema => ({
  type: 'object',
  properties: Object.fromEntries(
    [...needs, ...takes].map((name) => [
      name,
      name === 'spec' ? { ...fields.spec, ...spec } : fields[name],
    ]),
  ),
  ...(needs.length > 0 && { required: needs }),
});

/** Throws `InvalidArgument` for a field that is missing or has another type. The API checks what is in a spec or a patch. */
export function requireFields(
  operation: string,
  { needs, takes = [] }: Wanted,
  asked: AskedFields,
): void {
  for (const name of [...needs, ...takes]) {
    const value = asked[name];
    if (value === undefined && !needs.includes(name)) continue;
    if (!isOf(fields[name], value))
      throw daemonFault(
        'InvalidArgument',
        `${operation} needs "${name}": ${fields[name].description} (${fields[name].type})`,
      );
  }
}

function isOf({ type, format }: JsonSchema, value: unknown): boolean {
  if (format === 'date-time') return !Number.isNaN(Date.parse(String(value)));
  if (type === 'string') return typeof value === 'string' && value !== '';
  if (type === 'integer') return Number.isSafeInteger(value) && Number(value) >= 0;
  if (type === 'number') return isFigure(value);
  if (type === 'boolean') return typeof value === 'boolean';
  if (type === 'array') return Array.isArray(value);
  return isRecord(value);
}
