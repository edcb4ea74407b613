import * as v from 'valibot';
import { serviceStatusSchema } from '../../model/api-service.ts';
import type { DependencyKind } from '../../model/dependency.ts';
import { healthSchema } from '../../model/service-health.ts';
import {
  changed,
  type Definitions,
  dockerObject,
  flag,
  id,
  list,
  needs,
  objectOf,
  lenientFor,
  takes,
  text,
  texts,
  time,
  unpagedList,
  whole,
} from './definition.ts';

/** Operations on the objects of Docker's API. */

// `needs` declares a required request field, and `takes` an optional one. `lenientFor` sets the permission, and allows unknown fields.
const spec = needs(objectOf(), 'Docker’s spec of the object');
const version = needs(whole, 'of the object, as it was when the client looked at it');
/** Docker's response, which may be empty. */
const done = v.looseObject({ Warnings: v.exactOptional(v.nullable(v.array(v.string()))) });
const network = v.looseObject({ Id: v.string() });
const forAdmin = lenientFor('admin');
const forReaders = lenientFor('read');
const forService = lenientFor('service');
const serviceChange = { ...forService, effect: 'change', response: changed } as const;

const get = (noun: string) =>
  ({
    summary: `one ${noun}, as Docker’s API shows it`,
    effect: 'read',
    request: { id },
    response: dockerObject,
  }) as const;
const create = (noun: string) =>
  ({
    summary: `create a ${noun}`,
    effect: 'change',
    request: { spec },
    response: v.looseObject({ ID: v.string(), ...done.entries }),
  }) as const;
const update = (noun: string) =>
  ({
    summary: `replace the spec of a ${noun}; refused if it has changed since \`version\``,
    effect: 'change',
    request: { id, version, spec },
    response: done,
  }) as const;
const remove = (noun: string) =>
  ({ summary: `remove a ${noun}`, effect: 'destroy', request: { id }, response: done }) as const;

const rotate = (kind: DependencyKind) =>
  ({
    summary: `replace the content of a ${kind}, and update the \`Services\` that use it`,
    permission: 'admin',
    isRoot: true,
    effect: 'destroy',
    ignoresUnknown: 'http',
    http: { route: `POST /natswarm/renew/${kind}`, body: 'spec' },
    request: {
      spec: needs(objectOf(), 'its `Name`, and the new `Data` in base64'),
      noRoll: takes(flag, 'do not update the services'),
      keep: takes(flag, 'retain the replaced version, even if it is unused'),
      restore: takes(text, 'ID of a retained version to use instead of `Data`'),
      deploy: takes(
        flag,
        'act as a deploy: a secret is `Kept` if an earlier call without this flag has replaced `Data`',
      ),
    },
    response: v.object({
      ...changed.entries,
      Services: v.exactOptional(v.array(v.string())),
      Kept: v.exactOptional(v.boolean()),
    }),
  }) as const;

const logOmission = v.object({
  reason: v.picklist(['no-answer', 'unreadable', 'gap', 'too-many-lines', 'too-many-tasks']),
  message: v.string(),
  task: v.exactOptional(v.string()),
});

const logLine = v.object({
  time: v.string(),
  stream: v.picklist(['stdout', 'stderr']),
  /** Lines longer than 16 KiB are split into several entries. */
  text: v.string(),
  /** The task ID. */
  task: v.string(),
  node: v.string(),
});

export const since = takes(time, 'a time, such as 2026-12-24T18:00:00Z; older items are left out');

export const objectOperations = {
  'service.list': { ...list('services', dockerObject), ...forReaders },
  'service.get': { ...get('service'), ...forService },
  'service.status': {
    summary:
      'whether a service runs: its `Reason` is a code such as `running`, `updating` or `restart-loop`',
    permission: 'service',
    partOf: ['service.get'],
    effect: 'read',
    http: { route: 'GET /natswarm/services/{id}/status' },
    request: { id },
    response: serviceStatusSchema,
  },
  'service.health': {
    summary: 'how well services and their replicas run, for programs that wait for them',
    permission: 'read',
    effect: 'read',
    http: { route: 'GET /natswarm/health' },
    request: {
      stack: takes(text, 'the services of this stack; by default, all services but jobs'),
      service: takes(text, 'the service with this ID or name, in place of a stack’s'),
      isRollback: takes(flag, 'a completed rollback counts as done'),
      release: takes(text, 'ID of a release; adds `Impact`, the present state of its stack'),
    },
    response: healthSchema,
  },
  'service.create': { ...create('service'), ...forService, isRoot: true },
  'service.update': { ...update('service'), ...forService, isRoot: true },
  'service.remove': { ...remove('service'), ...forService },
  'service.patch': {
    ...serviceChange,
    summary:
      'change a part of a service’s spec; concurrent changes are kept, and unknown fields are `Ignored`',
    isRoot: true,
    http: { route: 'POST /natswarm/services/{id}/patch', body: 'patch' },
    request: { id, patch: needs(objectOf(), 'changes of the spec: a JSON merge patch (RFC 7396)') },
    response: v.object({ ...changed.entries, Ignored: v.exactOptional(v.array(v.string())) }),
  },
  'service.scale': {
    ...serviceChange,
    summary: 'set the number of tasks of a service; a running or paused update stays as it is',
    request: { id, replicas: needs(whole, 'the number of tasks that the service should have') },
  },
  'service.load': {
    ...serviceChange,
    summary: 'report a service’s autoscaling metric; it is valid for one minute',
    request: {
      id,
      load: needs(
        v.pipe(v.number('number'), v.minValue(0, 'number')),
        'the value of the autoscaling metric',
      ),
    },
  },
  'service.rollback': {
    ...serviceChange,
    summary: 'restore the previous spec of a service',
    http: { route: 'POST /natswarm/services/{id}/rollback' },
    request: { id },
  },
  'service.logs': {
    ...lenientFor('logs'),
    forStack: 'view',
    partOf: ['container.run'],
    isForDispatchers: true,
    summary:
      'output of its newest 32 tasks: `lines` with `time`, `stream`, `text`, `task` and `node`; `places` and `marks` say where to continue',
    effect: 'read',
    request: {
      id,
      tail: takes(whole, 'only this many of the newest lines of each task; default: 100'),
      since,
      places: takes(
        objectOf<Record<string, string>>(),
        'from the previous response, to get only newer lines',
      ),
      marks: takes(
        objectOf<Record<string, string>>(),
        'from the previous response, together with `places`',
      ),
    },
    response: v.object({
      lines: v.array(logLine),
      places: v.record(v.string(), v.string()),
      marks: v.exactOptional(v.record(v.string(), v.string())),
      isMore: v.boolean(),
      omitted: v.exactOptional(v.array(logOmission)),
    }),
  },
  'service.rebalance': {
    summary: 'move tasks to better nodes; returns the `Moves`, and the services that `Refused`',
    permission: 'admin',
    effect: 'destroy',
    ignoresUnknown: 'http',
    http: { route: 'POST /natswarm/rebalance', isCapitalized: true },
    request: {
      services: takes(texts, 'IDs or names; default: all'),
      dryRun: takes(flag, 'only list the moves'),
    },
    response: v.object({
      Moves: v.array(v.object({ Task: v.string(), From: v.string(), To: v.string() })),
      Refused: v.array(v.object({ Service: v.string(), Reason: v.string() })),
    }),
  },
  'task.list': { ...list('tasks', dockerObject), ...forReaders },
  'task.get': { ...get('task'), ...forReaders },
  'node.list': { ...list('nodes', dockerObject), ...forReaders },
  'node.get': { ...get('node'), ...forReaders },
  'node.update': { ...update('node'), ...forAdmin, isRoot: true },
  'node.remove': { ...remove('node'), ...forAdmin },
  // This list has no pages, because Docker's API mixes the engine's networks with those of the cluster.
  'network.list': { ...unpagedList('networks', network), ...forAdmin },
  'network.get': { ...get('network'), ...forAdmin, response: network },
  'network.create': { ...create('network'), ...forAdmin, response: network },
  'network.remove': { ...remove('network'), ...forAdmin },
  'secret.list': { ...list('secrets', dockerObject), ...forAdmin },
  'secret.get': { ...get('secret'), ...forAdmin },
  'secret.create': { ...create('secret'), ...forAdmin },
  'secret.update': { ...update('secret'), ...forAdmin },
  'secret.remove': { ...remove('secret'), ...forAdmin },
  'secret.rotate': rotate('secret'),
  'config.list': { ...list('configs', dockerObject), ...forAdmin },
  'config.get': { ...get('config'), ...forAdmin },
  'config.create': { ...create('config'), ...forAdmin },
  'config.update': { ...update('config'), ...forAdmin },
  'config.remove': { ...remove('config'), ...forAdmin },
  'config.rotate': rotate('config'),
} satisfies Definitions;
