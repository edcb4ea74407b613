import type { IncomingMessage, ServerResponse } from 'node:http';
import type { EngineClient } from '../engine/engine-client.ts';
import { compareText } from '../domain/ids.ts';
import type { Report } from '../lib/report.ts';
import type { Recorder } from './events/recorder.ts';
import { Filters } from './http/filters.ts';
import type { EngineIdentity, HeaderMap } from './identity.ts';
import type { LocalSwarm, SignClient, TraceRequest, TrackImage, UserOf } from './ports.ts';
import type { Query } from './http/query.ts';
import type { CutStreams } from './proxy/cut-streams.ts';
import type { Readers } from './http/readers.ts';
import type { Turns } from './turns.ts';
import type { ReadTlsInfo } from './view/cluster.ts';

/** The sender of a command, as fields of its body. */
export interface Caller {
  /** `client NAME`, or `node ID` for the Docker API of this node: the log has it beside the changes. */
  readonly by: string;
  /** Who sent it to this node: `user NAME`; over TCP `certificate FINGERPRINT NAME` or `tcp ADDRESS`. */
  readonly via?: string;
  /** A command is carried out once for each key, however often it comes (draft-ietf-httpapi-idempotency-key-header). */
  readonly idempotencyKey?: string;
  /** The span of the request, if it is traced. */
  readonly traceparent?: string;
}

/** The sender alone, for commands without idempotency keys. */
export function senderIn(caller: Caller): Omit<Caller, 'idempotencyKey'> {
  const { idempotencyKey: _, ...sender } = caller;
  return sender;
}

export interface RouteCall {
  readonly req: IncomingMessage;
  readonly res: ServerResponse;
  /** What stands for `{id}` or `{name}` in the route's path. */
  readonly id: string;
  readonly query: Query;
  /** The API version asked for, or the newest. */
  readonly version: string;
  /** Path and query as they were sent, for the engine. */
  readonly raw: string;
  readonly caller: Caller;
}

export interface RouteReply {
  readonly status: number;
  /** Sent as JSON. */
  readonly body?: unknown;
  /** Besides those of every reply. */
  readonly headers?: HeaderMap;
  /** Instead of a body: the elements of a JSON array, made and sent bit by bit where there are many. */
  readonly items?: Iterable<unknown>;
}

/** Returns a reply to send, or undefined if the handler has sent it itself. */
export type Handler = (call: RouteCall) => Promise<RouteReply | undefined>;

/** Handlers by method and path, such as `GET /services/{id}/logs`. Those of Docker's API are specified in swarm-compat §2.3 and §2.4. */
export type Routes = Readonly<
  Record<`${'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE'} /${string}`, Handler>
>;

export interface Deps {
  readonly swarm: LocalSwarm;
  readonly engine: EngineClient;
  /** A private folder of the daemon, for its sockets. */
  readonly runDir: string;
  readonly identity: EngineIdentity;
  readonly recorder: Recorder;
  readonly readers: Readers;
  readonly cutStreams: CutStreams;
  readonly turns: Turns;
  /** A separate queue for the logs of tasks: other requests do not wait behind a thousand of them. */
  readonly logTurns: Turns;
  readonly readTlsInfo: ReadTlsInfo;
  readonly signClient: SignClient;
  readonly userOf: UserOf;
  readonly trackImage: TrackImage;
  /** Without it no request is traced. */
  readonly trace?: TraceRequest;
  readonly wallNow: () => number;
  readonly log: Report;
  /** Addresses where the API is served over TCP without certificates. */
  readonly open: readonly string[];
  /** Aborts when the API closes: streams end then. */
  readonly closing: AbortSignal;
}

export const ok = (body?: unknown): RouteReply =>
  body === undefined ? { status: 200 } : { status: 200, body };

/** A list of any length: `show` is called while the elements are sent. */
export function okList<T>(objects: readonly T[], show: (object: T) => unknown): RouteReply {
  function* items(): Iterable<unknown> {
    for (const object of objects) yield show(object);
  }
  return { status: 200, items: items() };
}

export interface ListRequest {
  readonly filters: Filters;
  /** The maximum number of objects; 0: all. */
  readonly limit: number;
  /** Only objects with IDs behind this one. */
  readonly after: string;
  /** With the counts of a service's tasks. */
  readonly withStatus?: boolean;
}

export interface ObjectRequest {
  readonly spec: unknown;
  readonly apiVersion: string;
  readonly registryAuth?: string;
}
export interface ObjectUpdate extends ObjectRequest {
  readonly id: string;
  readonly version: number;
  readonly rollback?: string;
  readonly registryAuthFrom?: string;
  /** Its sender scales a service, possibly to its present count. */
  readonly byScaleCommand?: boolean;
}

/** What clients do with the objects of one kind: by routes of Docker's API, and by operations of the bus. Objects are found by ID or name. */
export interface ObjectActions {
  readonly list: (deps: Deps, asked: ListRequest) => Promise<RouteReply>;
  readonly show: (
    deps: Deps,
    word: string,
    options?: { readonly withDefaults?: boolean; readonly withStatus?: boolean },
  ) => Promise<RouteReply>;
  readonly create: (deps: Deps, caller: Caller, given: ObjectRequest) => Promise<RouteReply>;
  /** `signal` aborts when the caller no longer waits. */
  readonly update: (
    deps: Deps,
    caller: Caller,
    given: ObjectUpdate,
    signal: AbortSignal,
  ) => Promise<RouteReply>;
  readonly remove: (
    deps: Deps,
    caller: Caller,
    word: string,
    signal: AbortSignal,
    force?: boolean,
  ) => Promise<RouteReply>;
}

/** Throws `HttpError`s with Docker's texts. */
export function listRequest(query: Query): ListRequest {
  query.check();
  return {
    filters: Filters.parse(query.get('filters')),
    limit: Number.parseInt(query.get('natswarm-limit'), 10),
    after: query.get('natswarm-after'),
  };
}

/** Objects of the swarm, sorted by ID. */
export function okObjects<T extends { readonly id: string }>(
  objects: Iterable<T>,
  { limit, after }: ListRequest,
  show: (object: T) => unknown,
): RouteReply {
  const found = [...objects].filter(({ id }) => id > after);
  found.sort((a, b) => compareText(a.id, b.id));
  return okList(limit > 0 ? found.slice(0, limit) : found, show);
}

/** Whether the docker CLI has sent the request. */
export const isFromCli = ({ req }: RouteCall): boolean =>
  req.headers['user-agent']?.startsWith('Docker-Client/') === true;
