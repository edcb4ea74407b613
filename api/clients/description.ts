import { toJsonSchema } from '@valibot/to-json-schema';
import * as v from 'valibot';
import { subjects } from '../../bus/subjects.ts';
import { eventKinds } from '../../domain/interface/events/schemas.ts';
import {
  type Definition,
  needs,
  takes,
  whole,
} from '../../domain/interface/operations/definition.ts';
import { busOperations } from '../../domain/interface/operations/mod.ts';
import { fieldsOn } from '../../domain/interface/operations/request.ts';
import { configType, secretType } from '../../domain/spec/dependency.ts';
import type { JsonSchema } from '../../domain/model/json-schema.ts';
import { nodeType } from '../../domain/spec/node.ts';
import { serviceType } from '../../domain/spec/service.ts';

/** Generates the AsyncAPI description of the bus API, which the `api.describe` operation returns. */

const text = v.string();
const headers = v.strictObject({
  'ce-specversion': text,
  'ce-id': needs(text, 'generation.index.part: its place in the log'),
  'ce-source': text,
  'ce-type': text,
  'ce-subject': needs(text, 'ID of the object'),
  'ce-time': text,
  'content-type': text,
});

const responseSchema = v.object({
  ok: v.boolean(),
  result: takes(v.unknown(), 'where `ok` is true'),
  index: takes(whole, 'the state was at least this new'),
  warnings: takes(v.array(text), 'about fields that were ignored'),
  error: v.optional(v.looseObject({ code: text, message: text })),
});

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
  const { needsOneOf, ignoresUnknown } = definition;
  const fields = fieldsOn('bus', definition);
  const request = ignoresUnknown === 'everywhere' ? v.object(fields) : v.strictObject(fields);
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
  [...busOperations].map(([name, definition]) => ({
    name,
    channel: {
      address: subjects.client('{client}', name),
      parameters: parameters({ client: 'the client’s ID' }),
      messages: {
        request: {
          summary: definition.summary,
          payload: requestSchema(name, definition),
          'x-result': jsonSchemaOf(definition.response),
        },
      },
    },
    operation: {
      action: 'receive',
      summary: definition.summary,
      channel: ref('channels', name),
      reply: {
        address: { location: '$message.header#/reply' },
        channel: ref('channels', 'inbox'),
      },
    },
  }));

const events = () =>
  Object.entries(eventKinds).map(([kind, { actions, data }]) => {
    const name = `event.${kind}`;
    return {
      name,
      channel: {
        address: subjects.event(kind, '{stack}', '{name}', '{action}'),
        parameters: parameters({
          stack: '`-` for none',
          name: 'the service’s name; of what belongs to no service the object’s ID',
          action: `what has happened: ${actions.join(', ')}`,
        }),
        messages: { event: { headers: jsonSchemaOf(headers), payload: jsonSchemaOf(data) } },
      },
      operation: {
        action: 'send',
        summary: `a ${kind} has changed`,
        channel: ref('channels', name),
      },
    };
  });

/** Returns an AsyncAPI 3 document of all requests and events, built from the same tables that the managers use. */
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
        messages: { answer: { payload: jsonSchemaOf(responseSchema) } },
      },
    },
    operations: Object.fromEntries(all.map(({ name, operation }) => [name, operation])),
  };
}
