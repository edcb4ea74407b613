import { Fault } from '../errors.ts';
import type { Client } from '../model/client.ts';
import type { Labels, ServiceSpec } from '../model/spec.ts';
import { didYouMean } from '../nearest.ts';

/**
 * Rights of clients of the bus:
 * - `read`: view services, tasks, nodes, volumes and domains, and receive all events;
 * - `service:NAME`, `stack:NAME`: all operations on that service, or on the services of that stack, and their events;
 * - `services`: all operations on all services, and `read`;
 * - `logs`: read the logs of all services;
 * - `actors`: send events to the actors that other programs run, and follow their states;
 * - `service.scale` or another operation: this operation on all objects; `service.scale:NAME`: on that service;
 * - `events:KIND`: receive events of this kind of object;
 * - `admin`: everything that the bus has for clients.
 * Clients that may change the spec of any one service are root on the nodes.
 */
const wide = ['read', 'services', 'admin'] as const;
const narrow = /^(service(?:\.[a-z]+)?|stack):[a-zA-Z0-9][a-zA-Z0-9_-]{0,62}$/;

export const rightsThereAre =
  'read, logs, services, actors, admin, service:NAME, stack:NAME, events:KIND, and operations such as service.scale or service.scale:NAME';

/** `docker stack deploy` sets it on each service. */
const stackLabel = 'com.docker.stack.namespace';
const stackForm = /^[\w-]{1,63}$/;
/** Ignores labels that are not valid names. */
export function stackOf(labels: Labels | undefined): string | undefined {
  const stack = labels?.[stackLabel];
  return stack !== undefined && stackForm.test(stack) ? stack : undefined;
}

const actors = 'actors';
const logs = 'logs';

/** Operations for clients of the bus, each of which is also a right. `api/clients/operations.ts` implements them. */
export const operationNames: ReadonlySet<string> = new Set([
  ...verbsOf('service', 'list get create update remove patch scale load rollback logs'),
  ...verbsOf('task', 'list get'),
  ...verbsOf('node', 'list get update remove'),
  ...verbsOf('network', 'list get create remove'),
  ...verbsOf('secret', 'list get create update remove'),
  ...verbsOf('config', 'list get create update remove'),
  ...verbsOf('volume', 'list get move restore cancel adopt release prune backup snapshots'),
  ...verbsOf('proxy', 'list enable disable retry'),
  ...verbsOf('registry', 'list login logout'),
]);

function verbsOf(noun: string, verbs: string): readonly string[] {
  return verbs.split(' ').map((verb) => `${noun}.${verb}`);
}

const words: ReadonlySet<string> = new Set([
  ...wide,
  actors,
  logs,
  ...operationNames,
  ...'service task node network secret config client cluster volume proxy domain registry'
    .split(' ')
    .map((kind) => `events:${kind}`),
]);

/** Suggests a right for an unknown word. */
export const rightMeant = (word: string): string => didYouMean(word, [...words]);

export function isRight(word: string): boolean {
  const about = narrow.exec(word)?.[1] ?? '';
  return words.has(word) || ['service', 'stack'].includes(about) || operationNames.has(about);
}

/** Operations that take a service's spec, or its image or a command, from the client, and the one that promotes a node. */
const powerful = [
  'service.create',
  'service.update',
  'service.patch',
  'volume.backup',
  'proxy.enable',
  'node.update',
];

/** The rights with which a client can run its own programs, or make a node a manager. */
export const rootRightsIn = (allow: readonly string[]): readonly string[] =>
  allow.filter((word) =>
    ['admin', 'services', 'service', 'stack', ...powerful].includes(word.split(':')[0] ?? ''),
  );

export const mayReachActors = ({ spec: { Allow } }: Client): boolean =>
  Allow.includes(actors) || Allow.includes('admin');

/** The operation that a client requests. */
export interface Question {
  /** Its name, such as `service.scale`. */
  readonly operation: string;
  readonly noun:
    | 'service'
    | 'task'
    | 'node'
    | 'network'
    | 'secret'
    | 'config'
    | 'cluster'
    | 'volume'
    | 'proxy'
    | 'registry';
  /** Whether it changes something. */
  readonly isChange: boolean;
  /** Whether it reads logs, for which the right to view a service is not enough. */
  readonly isLog?: boolean;
  /** The service that it concerns or creates. */
  readonly service?: Pick<ServiceSpec, 'Name' | 'Labels'>;
}

const readable: ReadonlySet<string> = new Set(['service', 'task', 'node', 'volume', 'proxy']);

/** Throws `PermissionDenied` with the missing right. */
export function requireRight({ spec: { Name, Allow } }: Client, asked: Question): void {
  if (Allow.includes('admin') || Allow.includes(asked.operation)) return;
  const { noun, isChange, isLog = false } = asked;
  if (isLog && Allow.includes(logs)) return;
  if (
    !isChange &&
    !isLog &&
    readable.has(noun) &&
    (Allow.includes('read') || Allow.includes('services'))
  )
    return;
  if (noun === 'service' && (Allow.includes('services') || mayTouch(Allow, asked))) return;
  const needed = isLog ? logs : isChange ? (noun === 'service' ? 'services' : 'admin') : 'read';
  const lacks = readable.has(noun) ? needed : 'admin';
  throw new Fault(
    'PermissionDenied',
    `client ${Name} may not do this: it needs the permission "${lacks}", and has ${Allow.map((word) => `"${word}"`).join(', ') || 'none'}`,
  );
}

function mayTouch(allow: readonly string[], { service, operation }: Question): boolean {
  if (service === undefined) return false;
  const stack = stackOf(service.Labels);
  return (
    allow.includes(`service:${service.Name}`) ||
    allow.includes(`${operation}:${service.Name}`) ||
    (stack !== undefined && allow.includes(`stack:${stack}`))
  );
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
