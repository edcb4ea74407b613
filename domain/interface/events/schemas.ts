import * as v from 'valibot';
import { jobOutcomes } from '../../model/job-end.ts';
import type { UpdateStatus } from '../../model/objects.ts';
import { outcomes } from '../../model/release.ts';
import { needs, objectOf, takes, whole } from '../operations/definition.ts';
import type { FieldSchemas } from '../../common/read-fields.ts';
import type { TypeOf } from '../../model/decode.ts';
import type { serviceType } from '../../spec/service.ts';
import { taskStates } from '../../common/task-state.ts';
import { accessActions } from '../../model/access.ts';

/** The same structure without the names of the decoder's types, which the SDK would otherwise have to export. */
type Plain<T> = T extends object ? { [Key in keyof T]: Plain<T[Key]> } : T;

const text = v.string();
const taskState = v.picklist(taskStates);
const nodeStates = ['unknown', 'down', 'ready', 'disconnected'] as const;
const lifecycle = ['created', 'updated', 'removed'] as const;

// `needs` declares a required field with its description, and `takes` an optional field.
const id = needs(text, 'ID of the object');
const named = { id, name: needs(text, 'name of the object') } as const;
const stack = takes(text, 'name of the stack, or empty');
const hostname = takes(text, 'hostname of that node, unless it was removed');
const error = takes(text, 'the error message');

/** Fields of every kind, for changes that a command caused. */
export const causeFields = {
  command: takes(text, 'the command that caused the change, such as `service.update`'),
  by: takes(text, 'the caller: `client NAME`, or `node ID` for a node’s Docker API'),
  via: takes(
    text,
    'the client of that API: `user NAME` on its socket, `certificate FINGERPRINT NAME` over TLS, or `tcp ADDRESS`',
  ),
  changed: takes(v.array(text), 'names of the changed spec fields, without values'),
} as const;

const kind = <const Action extends string, Fields extends FieldSchemas>(
  actions: readonly Action[],
  fields: Fields,
) => ({ actions, data: v.strictObject({ ...fields, ...causeFields }) });

/** The actions and the data of events, by the kind of the changed object. An event's type is `natswarm.KIND.ACTION`. */
export const eventKinds = {
  service: kind(lifecycle, {
    ...named,
    stack,
    version: needs(whole, 'version of the spec'),
    image: needs(text, 'the image in the spec'),
    mode: needs(objectOf<Plain<TypeOf<typeof serviceType>['Mode']>>(), 'the `Mode` in the spec'),
    update: takes(objectOf<UpdateStatus>(), '`state` and `message` of the latest update'),
    previousImage: takes(text, 'set if the image changed'),
    previousReplicas: takes(whole, 'set if the replica count changed'),
    run: takes(
      v.picklist(['started', ...jobOutcomes]),
      '`started` if a job runs again, or the recorded outcome of a scheduled job’s run',
    ),
    exitCode: takes(v.pipe(v.number(), v.integer()), 'exit code of the run that has ended'),
  }),
  task: kind([...taskStates, 'lost', 'removed'], {
    id,
    service: needs(v.strictObject({ id: text, name: text }), '`id` and `name` of its service'),
    stack,
    slot: needs(whole, 'the replica number; 0 for a global service'),
    image: needs(text, 'the task’s image'),
    state: needs(taskState, 'the last reported state'),
    desiredState: needs(text, '`ready`, `running`, `complete`, `shutdown` or `remove`'),
    isNewState: needs(
      v.boolean(),
      'the task has just entered `state`. False for a shutdown request, and for `lost` and `removed`',
    ),
    previousState: takes(taskState, 'the state before this event'),
    node: takes(text, 'ID of its node'),
    hostname,
    isCommand: takes(v.boolean(), 'it belongs to a `natswarm run`'),
    isScheduled: takes(v.boolean(), 'it belongs to a run of a scheduled job'),
    exitCode: takes(v.pipe(v.number(), v.integer()), 'exit code of its container'),
    error,
  }),
  node: kind([...lifecycle, ...nodeStates], {
    id,
    hostname: needs(text, 'empty until the node has reported it'),
    role: needs(text, '`manager` or `worker`'),
    state: needs(v.picklist(nodeStates), 'the node’s state'),
    availability: needs(text, '`active`, `pause` or `drain`'),
    previousState: takes(v.picklist(nodeStates), 'the state before this event'),
    previousRole: takes(text, 'set if `role` changed'),
    desiredRole: takes(text, 'set if the node was promoted or demoted; `role` may follow later'),
  }),
  volume: kind(['updated', 'transferred', 'failed', 'abandoned'], {
    ...named,
    node: takes(text, 'ID of the node with the affected copy'),
    error,
  }),
  proxy: kind(lifecycle, named),
  domain: kind(['issued', 'failed', 'updated'], { ...named, error }),
  registry: kind(lifecycle, named),
  release: kind(outcomes, {
    id,
    name: needs(text, 'name of the stack'),
    number: needs(whole, 'the release number'),
    restores: takes(whole, 'the release that a rollback restores'),
    isRepeat: takes(v.boolean(), 'an unchanged deploy, which adds no release'),
    author: takes(text, 'the author that the client has stated, or else the sender'),
    commit: takes(text, 'the Git commit that the client has stated'),
    error: takes(text, 'the services that have failed, and how'),
  }),
  network: kind(lifecycle, named),
  secret: kind(lifecycle, named),
  config: kind(lifecycle, named),
  client: kind(lifecycle, named),
  access: kind(accessActions, {
    id: needs(text, 'ID of the service, or empty if the container has none'),
    name: needs(text, 'name of that service, or else of the container'),
    container: needs(text, 'name of the task, of the job of a run, or of the container'),
    node: takes(text, 'ID of the container’s node; absent for a run'),
    hostname,
  }),
  cluster: kind(['updated'], {
    id,
    isRotatingRoot: needs(v.boolean(), 'a root CA rotation is in progress'),
  }),
} as const;

export type EventKind = keyof typeof eventKinds;
export type ActionOf<Kind extends EventKind> = (typeof eventKinds)[Kind]['actions'][number];
export type DataOf<Kind extends EventKind> = Readonly<
  v.InferOutput<(typeof eventKinds)[Kind]['data']>
>;
export type EventType = { [Kind in EventKind]: `natswarm.${Kind}.${ActionOf<Kind>}` }[EventKind];

export const eventTypes = Object.entries(eventKinds).flatMap(([name, { actions }]) =>
  actions.map((action) => `natswarm.${name}.${action}`),
) as readonly EventType[];

/** For readers that treat all kinds alike: an event has some of these fields. */
export type EventData = Partial<
  Omit<DataOf<'service'> & DataOf<'task'>, 'state' | 'previousState'> &
    Pick<DataOf<'node'>, 'hostname' | 'availability' | 'role' | 'previousRole' | 'desiredRole'> &
    Pick<DataOf<'access'>, 'container'> &
    Pick<DataOf<'release'>, 'number' | 'restores' | 'isRepeat' | 'author' | 'commit'> &
    Readonly<Record<'state' | 'previousState', string>>
>;
