import { toJsonSchema } from '@valibot/to-json-schema';
import * as v from 'valibot';
import { subjects } from '../../bus/subjects.ts';
import type { Definition } from '../../domain/operations/definition.ts';
import { busOperations } from '../../domain/operations/mod.ts';
import { fieldsOn } from '../../domain/operations/request.ts';
import { configType, secretType } from '../../domain/spec/dependency.ts';
import type { JsonSchema } from '../../domain/spec/json-schema.ts';
import { nodeType } from '../../domain/spec/node.ts';
import { serviceType } from '../../domain/spec/service.ts';
import { taskStates } from '../../domain/task-state.ts';

const text = { type: 'string' } as const;
const whole = { type: 'integer', minimum: 0 } as const;
const anything = { type: 'object' } as const;

const dataOf = (
  properties: Readonly<Record<string, JsonSchema>>,
  optional: Readonly<Record<string, JsonSchema>> = {},
): JsonSchema => ({
  type: 'object',
  properties: { ...properties, ...optional },
  required: Object.keys(properties),
  additionalProperties: false,
});

const named = { id: text, name: text };
const taskState = { type: 'string', enum: taskStates } as const;

/** For changes that were requested. */
const cause = {
  command: { ...text, description: 'that it comes of, such as `service.update`' },
  by: { ...text, description: 'who gave that: `client NAME`, or `node ID` for the API of a node' },
  via: {
    ...text,
    description:
      'who sent it to that node: `user NAME` on its socket; over TCP `certificate FINGERPRINT NAME`, or `tcp ADDRESS` without certificates',
  },
  changed: {
    type: 'array',
    items: text,
    description: 'names of the fields of the spec that changed, without their values',
  },
} as const;
const eventOf = (
  properties: Readonly<Record<string, JsonSchema>>,
  optional: Readonly<Record<string, JsonSchema>> = {},
): JsonSchema => dataOf(properties, { ...optional, ...cause });

/** The data of an event, by the kind of the changed object. */
export const eventSchemas = {
  service: eventOf(
    { id: text, name: text, version: whole, image: text, mode: anything },
    {
      update: anything,
      previousImage: { ...text, description: 'where the change was of the image' },
      previousReplicas: { ...whole, description: 'where the change was of their number' },
    },
  ),
  task: eventOf(
    {
      id: text,
      service: dataOf({ id: text, name: text }),
      slot: whole,
      image: text,
      state: taskState,
      desiredState: text,
    },
    {
      node: { ...text, description: 'ID of its node' },
      exitCode: { type: 'integer' },
      error: text,
      previousState: taskState,
    },
  ),
  node: eventOf(
    { id: text, hostname: text, role: text, state: text, availability: text },
    { previousState: text },
  ),
  volume: eventOf(named, {
    node: { ...text, description: 'ID of the node whose copy it concerns' },
    error: text,
  }),
  proxy: eventOf(named),
  domain: eventOf(named, { error: text }),
  registry: eventOf(named),
  network: eventOf(named),
  secret: eventOf(named),
  config: eventOf(named),
  client: eventOf(named),
  cluster: eventOf({
    id: text,
    isRotatingRoot: {
      type: 'boolean',
      description: 'nodes are being given certificates of another root',
    },
  }),
} as const satisfies Readonly<Record<string, JsonSchema>>;

const headers = dataOf({
  'ce-specversion': text,
  'ce-id': { ...text, description: 'generation.index.part: its place in the log' },
  'ce-source': text,
  'ce-type': text,
  'ce-subject': { ...text, description: 'ID of the object' },
  'ce-time': text,
  'content-type': text,
});

const answer = {
  type: 'object',
  properties: {
    ok: { type: 'boolean' },
    result: { description: 'where `ok` is true' },
    index: { ...whole, description: 'the state was at least this new' },
    warnings: { type: 'array', items: text, description: 'about fields that were ignored' },
    error: { ...dataOf({ code: text, message: text }), additionalProperties: true },
  },
  required: ['ok'],
} as const satisfies JsonSchema;

const ref = (...path: readonly string[]) => ({ $ref: `#/${path.join('/')}` });
const parameters = (names: Readonly<Record<string, string>>) =>
  Object.fromEntries(Object.entries(names).map(([name, description]) => [name, { description }]));

/** Docker's specs are described by their decoders. */
const specs: Readonly<Record<string, JsonSchema>> = {
  service: serviceType.schema,
  node: nodeType.schema,
  secret: secretType.schema,
  config: configType.schema,
};

function jsonSchemaOf(schema: v.GenericSchema): JsonSchema {
  // a custom schema has its JSON Schema as metadata
  const { $schema: _, ...converted } = toJsonSchema(schema, { errorMode: 'ignore' });
  return converted as JsonSchema;
}

function requestSchema(name: string, definition: Definition): object {
  const { needsOneOf, released } = definition;
  const fields = fieldsOn('bus', definition);
  const request = released === 'everywhere' ? v.object(fields) : v.strictObject(fields);
  const { properties = {}, ...schema } = jsonSchemaOf(request);
  const { spec } = properties;
  return {
    ...schema,
    properties: {
      ...properties,
      ...(spec && { spec: { ...specs[name.replace(/\..*/, '')], ...spec } }),
    },
    ...(needsOneOf && { anyOf: needsOneOf.map((field) => ({ required: [field] })) }),
  };
}

const requests = () =>
  [...busOperations].map(([name, wanted]) => ({
    name,
    channel: {
      address: subjects.client('{client}', name),
      parameters: parameters({ client: 'the client’s ID' }),
      messages: {
        request: {
          summary: wanted.summary,
          payload: requestSchema(name, wanted),
          'x-result': jsonSchemaOf(wanted.response),
        },
      },
    },
    operation: {
      action: 'receive',
      summary: wanted.summary,
      channel: ref('channels', name),
      reply: {
        address: { location: '$message.header#/reply' },
        channel: ref('channels', 'inbox'),
      },
    },
  }));

const events = () =>
  Object.entries(eventSchemas).map(([kind, payload]) => {
    const name = `event.${kind}`;
    return {
      name,
      channel: {
        address: subjects.event(kind, '{stack}', '{name}', '{action}'),
        parameters: parameters({
          stack: '`-` for none',
          name: 'the service’s name; of what belongs to no service the object’s ID',
          action: 'what has happened; of a task its new state',
        }),
        messages: { event: { headers, payload } },
      },
      operation: {
        action: 'send',
        summary: `a ${kind} has changed`,
        channel: ref('channels', name),
      },
    };
  });

/** An AsyncAPI 3 document of the requests and events, made from the tables that the managers work with. */
export function describeApi(): object {
  const all = [...requests(), ...events()];
  return {
    asyncapi: '3.0.0',
    info: {
      title: 'natswarm',
      version: '1.0.0',
      description:
        'Requests that programs can send to a swarm over its bus, and events that they receive.',
    },
    defaultContentType: 'application/json',
    channels: {
      ...Object.fromEntries(all.map(({ name, channel }) => [name, channel])),
      inbox: {
        address: null,
        description: 'reply subject of the request: below `_INBOX_` and the client’s ID',
        messages: { answer: { payload: answer } },
      },
    },
    operations: Object.fromEntries(all.map(({ name, operation }) => [name, operation])),
  };
}
