import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { Client } from '../../model/client.ts';
import type { ServiceSpec } from '../../model/spec.ts';
import { didYouMean } from '../../common/nearest.ts';
import type { Definition } from '../operations/definition.ts';
import { busOperations } from '../operations/mod.ts';
import { invalid } from '../../spec/faults.ts';
import { quote } from '../../spec/go-text.ts';
import { runLabel } from '../../spec/labels/run.ts';
import { stackOf } from '../../spec/labels/stack.ts';

/**
 * The permissions of bus clients:
 * - `read`: view services, tasks, nodes, volumes and domains, and receive all events;
 * - `service:NAME`, `stack:NAME`: all operations on that service, or on the services of that stack, and their events;
 * - `view:STACK`: the status and the logs of that stack; `ship:STACK`: also new images for its marked services;
 * - `services`: all operations on all services, and `read`;
 * - `logs`: read the logs of all services;
 * - `actors`: send events to the actors that other programs run, and follow their states;
 * - `service.scale` or another operation: this operation on all objects; `service.scale:NAME`: on that service;
 * - `service.dispatch:NAME`: dispatch jobs from that template, wait for them, read their logs and cancel them;
 * - `events:KIND`: receive events of this kind of object;
 * - `admin`: everything that the bus has for clients.
 * Clients that may change the spec of any one service are root on the nodes.
 */
const widePermissions = ['read', 'services', 'admin'] as const;
const scopedPermissionForm =
  /^(service(?:\.[a-z]+)?|stack|view|ship):[a-zA-Z0-9][a-zA-Z0-9_-]{0,62}$/;

export const validPermissionsText =
  'read, logs, services, actors, admin, service:NAME, stack:NAME, view:STACK, ship:STACK, events:KIND, and operations such as service.scale or service.scale:NAME';

const actors = 'actors';
const logs = 'logs';
const dispatch = 'service.dispatch';

const operationsWhere = (
  test: (definition: Definition, name: string) => boolean,
): readonly string[] =>
  [...busOperations].flatMap(([name, definition]) => (test(definition, name) ? name : []));

/** Each operation is also a permission, unless every client may call it. */
const operationPermissions = operationsWhere(({ permission }) => permission !== 'any');
/** The operations whose permission can be restricted to one service, as in `service.scale:NAME`. */
const servicePermissions = operationsWhere(
  ({ permission }, name) => name.startsWith('service.') && permission !== 'admin',
);
const scopedPrefixes = ['service', 'stack', 'view', 'ship', ...servicePermissions];
/** The root-equivalent permissions, without their `:NAME` part. */
export const rootPermissions: readonly string[] = [
  'admin',
  'services',
  'service',
  'stack',
  ...operationsWhere(({ isRoot }) => isRoot === true),
];

const fixedPermissions: ReadonlySet<string> = new Set([
  ...widePermissions,
  actors,
  logs,
  ...operationPermissions,
  ...'service task node network secret config client cluster volume proxy domain registry release access'
    .split(' ')
    .map((kind) => `events:${kind}`),
]);

/** Returns a "did you mean" hint for an unknown permission. */
export const suggestPermission = (word: string): string => didYouMean(word, [...fixedPermissions]);

/** Reports whether the word is a valid permission. A service or stack that it names need not exist. */
export function isPermission(word: string): boolean {
  const prefix = scopedPermissionForm.exec(word)?.[1] ?? '';
  return fixedPermissions.has(word) || scopedPrefixes.includes(prefix);
}

/**
 * Throws `InvalidArgument` if the list has too many permissions, or an unknown one.
 * @param context A prefix for the error's text.
 */
export function checkPermissions(allow: readonly string[], context = ''): void {
  if (allow.length > limits.clientPermissionsMax)
    throw invalid(`${context}a client can have at most ${limits.clientPermissionsMax} permissions`);
  const unknown = allow.find((word) => !isPermission(word));
  if (unknown !== undefined)
    throw invalid(
      `${context}unknown right ${quote(unknown)}; valid: ${validPermissionsText}${suggestPermission(unknown)}`,
    );
}

/** Returns the root-equivalent permissions in the list: those that let a client run its own programs, or make a node a manager. */
export const rootPermissionsIn = (allow: readonly string[]): readonly string[] =>
  allow.filter((word) => rootPermissions.includes(word.split(':')[0] ?? ''));

export const mayReachActors = ({ spec: { Allow } }: Client): boolean =>
  Allow.includes(actors) || Allow.includes('admin');

/**
 * Checks that the client may call the operation. Otherwise throws `PermissionDenied`, which names the missing permission.
 * @param service the service that the operation concerns or creates
 * @param template the name of the template, if the operation concerns one of its jobs
 */
export function requirePermission(
  client: Client,
  operation: string,
  definition: Definition,
  service?: Pick<ServiceSpec, 'Name' | 'Labels'>,
  template?: string,
): void {
  if (definition.permission === 'any') return;
  const ofTemplate =
    definition.isForDispatchers && template !== undefined
      ? [dispatch, `${dispatch}:${template}`, `service:${template}`]
      : [];
  // The output of an administrator's command can show secrets, so it is not among the logs of its stack.
  const isRun = service?.Labels[runLabel] !== undefined;
  const ofStack = isRun ? [] : stackPermissionsFor(definition, stackOf(service?.Labels));
  requireAny(client, [
    ...permissionsFor(operation, definition, service),
    ...ofTemplate,
    ...ofStack,
  ]);
}

/** Checks an operation on the stack `id`. A client that takes images `from` another stack must be allowed to view that stack. */
export function requireStackPermission(
  client: Client,
  operation: string,
  { id, from }: { readonly id?: unknown; readonly from?: unknown },
): void {
  const definition = busOperations.get(operation) as Definition;
  const ofStack = stackPermissionsFor(definition, String(id));
  requireAny(client, [...ofStack, ...permissionsFor(operation, definition)]);
  if (from !== undefined) requireStackPermission(client, 'stack.status', { id: from });
}

/** Returns the permissions of keys that allow the operation on this stack. */
function stackPermissionsFor(
  { forStack }: Definition,
  stack: string | undefined,
): readonly string[] {
  if (forStack === undefined || stack === undefined) return [];
  return forStack === 'view' ? [`view:${stack}`, `ship:${stack}`] : [`ship:${stack}`];
}

/** Throws unless the client has one of these permissions. The refusal suggests the first. */
function requireAny(
  { spec: { Name, Allow } }: Client,
  granting: readonly (string | undefined)[],
): void {
  if (Allow.some((word) => granting.includes(word))) return;
  throw new Fault(
    'PermissionDenied',
    `client ${Name} may not do this: it needs the permission "${granting[0]}", and has ${Allow.map((word) => `"${word}"`).join(', ') || 'none'}`,
  );
}

/**
 * Returns the permissions that allow the operation. Any one of them suffices. They are:
 * - the wide permissions that cover the definition's `permission` category, and `admin`;
 * - the operation's own name, and the names in `partOf`: other operations whose permission includes this operation;
 * - with a `service`, those names restricted to the service (`service.scale:NAME`), and `service:NAME` and `stack:NAME`.
 */
function permissionsFor(
  operation: string,
  { permission, effect, partOf = [] }: Definition,
  service?: Pick<ServiceSpec, 'Name' | 'Labels'>,
): readonly (string | undefined)[] {
  const sufficient = {
    read: ['read', 'services'],
    service: effect === 'read' ? ['read', 'services'] : ['services'],
    logs: [logs, 'services'],
    admin: [],
    socket: [],
    any: [],
  }[permission];
  const stack = stackOf(service?.Labels);
  const ofService = service && [
    `service:${service.Name}`,
    ...[operation, ...partOf].map((one) => `${one}:${service.Name}`),
    stack && `stack:${stack}`,
  ];
  // A refusal suggests the first permission of the list. For a dispatch, that is the narrowest one, not the root-equivalent `services`.
  const narrowest = operation === dispatch && service ? [`${dispatch}:${service.Name}`] : [];
  return [...narrowest, ...sufficient, 'admin', operation, ...partOf, ...(ofService ?? [])];
}

/** For each permission that is not an operation, the wider permissions that include it, besides `admin`. */
const includedIn: Readonly<Record<string, readonly string[]>> = {
  events: ['read', 'services'],
  read: ['services'],
  logs: ['services'],
  service: ['services'],
  stack: ['services'],
  view: ['services'],
};

/** Reports whether the client has this permission, or one that includes it. */
export function holdsPermission({ spec: { Allow } }: Client, word: string): boolean {
  const [prefix = '', Name] = word.split(':');
  const definition = busOperations.get(prefix);
  const wider = definition
    ? permissionsFor(prefix, definition, Name === undefined ? undefined : { Name, Labels: {} })
    : [...(includedIn[prefix] ?? []), ...(prefix === 'view' ? [`ship:${Name}`] : [])];
  return Allow.some((own) => own === word || own === 'admin' || wider.includes(own));
}

/** Reports whether the client may take proxy routes from a service, which requires the permission to change that service. */
export function mayRouteTo({ spec: { Allow } }: Client, { Name, Labels }: ServiceSpec): boolean {
  const changing = ['service.create', 'service.update', 'service.patch'];
  const granting = [
    'admin',
    'services',
    `service:${Name}`,
    `stack:${stackOf(Labels) ?? ''}`,
    ...changing.flatMap((operation) => [operation, `${operation}:${Name}`]),
  ];
  return Allow.some((word) => granting.includes(word));
}

/** Reports whether the client may be told that no service has this name. It may if a permission names that service or its stack. */
export const mayLearnOfAbsence = ({ spec: { Allow } }: Client, name: string): boolean =>
  Allow.some(
    (word) => isOfStack(word, name) || (/^service\b/.test(word) && word.endsWith(`:${name}`)),
  );

/** Reports whether `word` is a `stack:NAME` permission that covers the service, by the prefix that `docker stack deploy` gives it. */
const isOfStack = (word: string, name: string): boolean =>
  word.startsWith('stack:') && name.startsWith(`${word.slice('stack:'.length)}_`);

/** A pattern for the events that a client receives. `*` matches every value. */
export interface EventPattern {
  readonly kind: string;
  readonly stack: string;
  readonly name: string;
}

/** Returns the patterns of the events that the client's permissions let it receive. */
export function eventPatternsOf({ spec: { Allow } }: Client): readonly EventPattern[] {
  const all: EventPattern = { kind: '*', stack: '*', name: '*' };
  if (Allow.some((word) => widePermissions.some((one) => one === word))) return [all];
  return Allow.flatMap((word): readonly EventPattern[] => {
    const [prefix, name = ''] = word.split(':');
    if (prefix === 'events') return [{ ...all, kind: name }];
    if (prefix === 'service') return [{ ...all, name }];
    return prefix === 'stack' ? [{ ...all, stack: name }] : [];
  });
}
