import { Fault } from '../errors.ts';
import { limits } from '../limits.ts';
import type { Client } from '../model/client.ts';
import type { ServiceSpec } from '../model/spec.ts';
import { didYouMean } from '../nearest.ts';
import type { Definition } from '../operations/definition.ts';
import { busOperations } from '../operations/mod.ts';
import { invalid } from '../spec/faults.ts';
import { quote } from '../spec/go-text.ts';
import { stackOf } from '../spec/stack-label.ts';

/**
 * Rights of clients of the bus:
 * - `read`: view services, tasks, nodes, volumes and domains, and receive all events;
 * - `service:NAME`, `stack:NAME`: all operations on that service, or on the services of that stack, and their events;
 * - `services`: the same for all services, and `read`;
 * - `logs`: read the logs of all services;
 * - `actors`: send events to the actors that other programs run, and follow their states;
 * - `service.scale` or another operation: this operation on all objects; `service.scale:NAME`: on that service;
 * - `service.dispatch:NAME`: dispatch jobs from that template, wait for them, read their logs and cancel them;
 * - `events:KIND`: receive events of this kind of object;
 * - `admin`: everything that the bus has for clients.
 * Clients that may change the spec of any one service are root on the nodes.
 */
const wide = ['read', 'services', 'admin'] as const;
const narrow = /^(service(?:\.[a-z]+)?|stack):[a-zA-Z0-9][a-zA-Z0-9_-]{0,62}$/;

export const rightsThereAre =
  'read, logs, services, actors, admin, service:NAME, stack:NAME, events:KIND, and operations such as service.scale or service.scale:NAME';

const actors = 'actors';
const logs = 'logs';
const dispatch = 'service.dispatch';

const operationsWhere = (
  test: (definition: Definition, name: string) => boolean,
): readonly string[] =>
  [...busOperations].flatMap(([name, definition]) => (test(definition, name) ? name : []));

/** Each operation is also a permission, unless every client may call it. */
const operationRights = operationsWhere(({ permission }) => permission !== 'any');
/** Those that a name can restrict to one service. */
const serviceRights = operationsWhere(
  ({ permission }, name) => name.startsWith('service.') && permission !== 'admin',
);
export const rootRights: readonly string[] = [
  'admin',
  'services',
  'service',
  'stack',
  ...operationsWhere(({ isRoot }) => isRoot === true),
];

const words: ReadonlySet<string> = new Set([
  ...wide,
  actors,
  logs,
  ...operationRights,
  ...'service task node network secret config client cluster volume proxy domain registry release'
    .split(' ')
    .map((kind) => `events:${kind}`),
]);

/** Suggests a right for an unknown word. */
export const rightMeant = (word: string): string => didYouMean(word, [...words]);

export function isRight(word: string): boolean {
  const about = narrow.exec(word)?.[1] ?? '';
  return words.has(word) || ['service', 'stack', ...serviceRights].includes(about);
}

/** @param context precedes the error's text */
export function checkRights(allow: readonly string[], context = ''): void {
  if (allow.length > limits.clientRightsMax)
    throw invalid(`${context}a client can have at most ${limits.clientRightsMax} permissions`);
  const unknown = allow.find((word) => !isRight(word));
  if (unknown !== undefined)
    throw invalid(
      `${context}unknown right ${quote(unknown)}; valid: ${rightsThereAre}${rightMeant(unknown)}`,
    );
}

/** The rights with which a client can run its own programs, or make a node a manager. */
export const rootRightsIn = (allow: readonly string[]): readonly string[] =>
  allow.filter((word) => rootRights.includes(word.split(':')[0] ?? ''));

export const mayReachActors = ({ spec: { Allow } }: Client): boolean =>
  Allow.includes(actors) || Allow.includes('admin');

/**
 * Throws `PermissionDenied` with the missing permission.
 * @param service the one that the operation concerns or creates
 * @param template the name of the template, if the operation concerns one of its jobs
 */
export function requireRight(
  { spec: { Name, Allow } }: Client,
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
  const granting = [...rightsFor(operation, definition, service), ...ofTemplate];
  if (Allow.some((word) => granting.includes(word))) return;
  throw new Fault(
    'PermissionDenied',
    `client ${Name} may not do this: it needs the permission "${granting[0]}", and has ${Allow.map((word) => `"${word}"`).join(', ') || 'none'}`,
  );
}

/** The permissions of which each allows the operation. */
function rightsFor(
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
  // A refusal names the first one, which should not be root-equivalent here.
  const least = operation === dispatch && service ? [`${dispatch}:${service.Name}`] : [];
  return [...least, ...sufficient, 'admin', operation, ...partOf, ...(ofService ?? [])];
}

/** The wider permissions that include one which is not an operation, beside `admin`. */
const includedIn: Readonly<Record<string, readonly string[]>> = {
  events: ['read', 'services'],
  read: ['services'],
  logs: ['services'],
  service: ['services'],
  stack: ['services'],
};

/** Whether the client has this permission, or one that includes it. */
export function holdsRight({ spec: { Allow } }: Client, word: string): boolean {
  const [right = '', Name] = word.split(':');
  const definition = busOperations.get(right);
  const wider = definition
    ? rightsFor(right, definition, Name === undefined ? undefined : { Name, Labels: {} })
    : (includedIn[right] ?? []);
  return Allow.some((own) => own === word || own === 'admin' || wider.includes(own));
}

/** Whether the client may take routes from a service: it may change that service, or is not limited to some. */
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

/** Whether a client without rights to all services may learn that this one does not exist, because it was its own. */
export const mayMiss = ({ spec: { Allow } }: Client, name: string): boolean =>
  Allow.some(
    (word) => isOfStack(word, name) || (/^service\b/.test(word) && word.endsWith(`:${name}`)),
  );

/** Service names as `docker stack deploy` builds them. */
const isOfStack = (word: string, name: string): boolean =>
  word.startsWith('stack:') && name.startsWith(`${word.slice('stack:'.length)}_`);

/** The kinds of events that a client receives; `*` for all. */
export interface Hearing {
  readonly kind: string;
  readonly stack: string;
  readonly name: string;
}

export function heardBy({ spec: { Allow } }: Client): readonly Hearing[] {
  const all: Hearing = { kind: '*', stack: '*', name: '*' };
  if (Allow.some((word) => wide.some((one) => one === word))) return [all];
  return Allow.flatMap((word): readonly Hearing[] => {
    const [right, name = ''] = word.split(':');
    if (right === 'events') return [{ ...all, kind: name }];
    if (right === 'service') return [{ ...all, name }];
    return right === 'stack' ? [{ ...all, stack: name }] : [];
  });
}
