import * as v from 'valibot';
import {
  type Definitions,
  flag,
  id,
  needs,
  objectOf,
  lenientFor,
  takes,
  text,
  texts,
  whole,
} from './definition.ts';
import { consumerView, holder, holderView } from './consumer.ts';
import { teamsLevel } from '../../store/format/levels.ts';
import { since } from './objects.ts';

const strings = v.array(v.string());
const spec = v.object({
  Name: v.string(),
  Labels: v.record(v.string(), v.string()),
  Allow: strings,
  /** Present for an SSH key. */
  PublicKey: v.exactOptional(v.string()),
});
const client = v.object({
  ID: v.string(),
  CreatedAt: v.string(),
  Spec: spec,
  /** The client is a service whose tasks have credentials. */
  IsService: v.exactOptional(v.boolean()),
});
/** What a bus client needs to connect: its certificate, the CA's roots, and the managers' addresses. */
const credentials = v.object({
  ID: v.string(),
  Certificate: v.string(),
  Roots: v.string(),
  Servers: strings,
});
const keyRequest = 'a certificate request (PKCS#10, PEM) for its key';
const onSocket = lenientFor('socket');
const forAnyClient = { ...lenientFor('any'), effect: 'read' } as const;

/** Operations that manage bus clients, and those that each client may call about itself. */
export const clientOperations = {
  'client.list': {
    ...onSocket,
    summary: 'all bus clients',
    effect: 'read',
    http: { route: 'GET /natswarm/clients' },
    request: {},
    response: v.array(client),
  },
  'client.get': {
    ...onSocket,
    summary:
      'one bus client, with the subjects of its `Events`, its `Consumers`, and the `Actors` that have a lease',
    effect: 'read',
    http: { route: 'GET /natswarm/clients/{id}' },
    request: { id },
    response: v.object({
      ...client.entries,
      Events: strings,
      Consumers: v.array(consumerView),
      Actors: v.array(v.object({ Name: v.string(), Holder: holderView })),
    }),
  },
  'client.create': {
    ...onSocket,
    summary:
      'create a bus client from `{Name, Labels, Allow, Request}`, where `Request` is a PKCS#10 CSR. Returns `{ID, Certificate, Roots, Servers}`',
    effect: 'change',
    http: { route: 'POST /natswarm/clients/create', body: 'spec', status: 201 },
    request: { spec: needs(objectOf<Record<string, unknown>>(), 'the client') },
    response: credentials,
  },
  'client.create-key': {
    summary: 'create an SSH key’s client. `client.authorize` then lets it log in',
    permission: 'socket',
    effect: 'change',
    feature: [teamsLevel, 'SSH keys'],
    http: { route: 'POST /natswarm/clients/create-key', status: 201 },
    request: {
      name: needs(text, 'name of the client'),
      allow: needs(texts, '`view:STACK`, and at most one `ship:STACK`'),
      publicKey: needs(text, '`ssh-ed25519 BASE64`'),
    },
    /** `Reach` describes what its holder can reach through the images that it ships. */
    response: v.object({ ID: v.string(), Reach: strings }),
  },
  'client.authorize': {
    summary:
      'have each manager add all SSH keys to root’s `authorized_keys`, and delete the removed ones there',
    permission: 'socket',
    effect: 'change',
    http: { route: 'POST /natswarm/clients/authorize' },
    request: { dryRun: takes(flag, 'only report the keys that each manager lacks') },
    response: v.array(
      v.object({
        ID: v.string(),
        Hostname: v.string(),
        /** The keys that it lacks, each with its line for `authorized_keys`. It is absent if the manager could not find out. */
        Missing: v.exactOptional(v.array(v.object({ Name: v.string(), Line: v.string() }))),
        Error: v.exactOptional(v.string()),
      }),
    ),
  },
  'client.certify': {
    ...onSocket,
    summary: 'renew the certificate of a bus client',
    effect: 'change',
    http: { route: 'POST /natswarm/clients/{id}/renew', isCapitalized: true },
    request: { id, request: needs(text, keyRequest) },
    response: credentials,
  },
  'client.remove': {
    ...onSocket,
    summary: 'revoke the access of a bus client',
    effect: 'destroy',
    http: { route: 'DELETE /natswarm/clients/{id}', status: 204 },
    request: { id },
    response: v.object({}),
  },
  'client.forget': {
    summary: 'delete a consumer of a bus client, and its position',
    permission: 'socket',
    effect: 'destroy',
    http: { route: 'DELETE /natswarm/clients/{id}/consumers', status: 204 },
    request: { id, name: needs(text, 'name of the consumer') },
    response: v.object({}),
  },
  'client.self': {
    ...forAnyClient,
    summary: 'the client’s own permissions, and the subjects that it may subscribe to',
    request: {},
    response: v.object({ ...spec.entries, Events: strings }),
  },
  'client.renew': {
    ...forAnyClient,
    summary:
      'a new `Certificate` for the client itself; without `request` only the managers’ `Roots` and `Servers`',
    effect: 'change',
    request: { request: takes(text, keyRequest) },
    response: v.partial(credentials),
  },
  'event.missed': {
    ...forAnyClient,
    summary: 'events after a log position or a time, oldest first',
    request: {
      after: takes(whole, 'the index of a response, or the last event’s'),
      part: takes(whole, 'the last number of that event’s ID'),
      since,
    },
    response: v.object({
      events: v.array(objectOf()),
      next: objectOf(),
      isMore: v.boolean(),
      isWhole: v.boolean(),
    }),
  },
  'actor.keep': {
    ...forAnyClient,
    summary: 'store the state of an actor that the client runs; without `state`, remove it',
    effect: 'change',
    request: { id, state: takes(objectOf(), 'the actor’s state'), holder: v.optional(holder) },
    response: v.object({}),
  },
  'actor.kept': {
    ...forAnyClient,
    summary: 'the stored state of this actor; null for none',
    request: { id },
    response: v.nullable(objectOf()),
  },
  'api.describe': {
    ...forAnyClient,
    summary: 'this description: an AsyncAPI document',
    request: {},
    response: objectOf(),
  },
} satisfies Definitions;
