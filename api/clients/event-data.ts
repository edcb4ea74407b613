import * as v from 'valibot';
import { needs, objectOf, takes, whole } from '../../domain/operations/definition.ts';
import type { FieldSchemas } from '../../domain/read-fields.ts';
import { taskStates } from '../../domain/task-state.ts';

const text = v.string();
const named = { id: text, name: text } as const;
const error = v.optional(text);

/** For changes that were requested. */
const cause = {
  command: takes(text, 'that it comes of, such as `service.update`'),
  by: takes(text, 'who gave that: `client NAME`, or `node ID` for the API of a node'),
  via: takes(
    text,
    'who sent it to that node: `user NAME` on its socket; over TCP `certificate FINGERPRINT NAME`, or `tcp ADDRESS` without certificates',
  ),
  changed: takes(
    v.array(text),
    'names of the fields of the spec that changed, without their values',
  ),
} as const;
const eventOf = <Fields extends FieldSchemas>(fields: Fields) =>
  v.strictObject({ ...fields, ...cause });

/** The data of an event, by the kind of the changed object. */
export const eventSchemas = {
  service: eventOf({
    ...named,
    version: whole,
    image: text,
    mode: objectOf<{ readonly Replicated?: { readonly Replicas?: number } }>(),
    update: v.optional(objectOf<{ readonly state?: string }>()),
    previousImage: takes(text, 'where the change was of the image'),
    previousReplicas: takes(whole, 'where the change was of their number'),
  }),
  task: eventOf({
    id: text,
    service: v.strictObject(named),
    /** 0 for a global service, which has one task for each node. */
    slot: whole,
    image: text,
    state: v.pipe(text, v.values(taskStates)),
    desiredState: text,
    node: takes(text, 'ID of its node'),
    exitCode: v.optional(v.pipe(v.number(), v.integer())),
    error,
    previousState: v.optional(v.pipe(text, v.values(taskStates))),
  }),
  node: eventOf({
    id: text,
    hostname: text,
    role: text,
    state: text,
    availability: text,
    previousState: v.optional(text),
  }),
  volume: eventOf({ ...named, node: takes(text, 'ID of the node whose copy it concerns'), error }),
  proxy: eventOf(named),
  domain: eventOf({ ...named, error }),
  registry: eventOf(named),
  release: eventOf({
    ...named,
    number: whole,
    restores: takes(whole, 'the release that a rollback restores'),
    isRepeat: takes(v.boolean(), 'an unchanged deploy, which adds no release'),
  }),
  network: eventOf(named),
  secret: eventOf(named),
  config: eventOf(named),
  client: eventOf(named),
  cluster: eventOf({
    id: text,
    isRotatingRoot: needs(v.boolean(), 'nodes are being given certificates of another root'),
  }),
} as const;

type DataOf<Kind extends keyof typeof eventSchemas> = v.InferOutput<(typeof eventSchemas)[Kind]>;
/** Events of each kind have some of these fields. */
export type EventData = Readonly<Partial<DataOf<'service'> & DataOf<'task'> & DataOf<'node'>>>;
