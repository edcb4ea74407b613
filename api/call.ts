import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { EngineClient } from '../engine/engine-client.ts';
import { compareText } from '../domain/common/ids.ts';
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

/** The types and small helpers that all route handlers of the API share: a request, its reply, and the handlers' dependencies. */

/** The sender of a command, as fields of its body. */
export interface Caller {
  /** `client NAME`, or `node ID` for this node's Docker API. The state log records it with the changes. */
  readonly by: string;
  /** Who sent it to this node: `user NAME`; over TCP `certificate FINGERPRINT NAME` or `tcp ADDRESS`. */
  readonly via?: string;
  /** A command is carried out once for each key, however often it comes (draft-ietf-httpapi-idempotency-key-header). */
  readonly idempotencyKey?: string;
  /** The span of the request, if it is traced. */
  readonly traceparent?: string;
}

/** Returns the caller without its idempotency key, for commands that take none. */
export function withoutIdempotencyKey(caller: Caller): Omit<Caller, 'idempotencyKey'> {
  const { idempotencyKey: _, ...sender } = caller;
  return sender;
}

export interface RouteCall {
  readonly req: IncomingMessage;
  readonly res: ServerResponse;
  /** The value of `{id}` or `{name}` in the route's path. */
  readonly id: string;
  readonly query: Query;
  /** The requested API version, or the newest one. */
  readonly version: string;
  /** Path and query as they were sent, for the engine. */
  readonly raw: string;
  readonly caller: Caller;
}

export interface RouteReply {
  readonly status: number;
  /** Sent as JSON. */
  readonly body?: unknown;
  /** Headers to send in addition to the standard ones. */
  readonly headers?: HeaderMap;
  /** The elements of a JSON array to send instead of `body`. A long list is produced and sent in chunks. */
  readonly items?: Iterable<unknown>;
}

/** Handles one route. Returns the reply to send, or undefined if the handler has already written the response. */
export type Handler = (call: RouteCall) => Promise<RouteReply | undefined>;

/** Handlers by method and path, such as `GET /services/{id}/logs`. Those of Docker's API are specified in swarm-compat §2.3 and §2.4. */
export type Routes = Readonly<
  Record<`${'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE'} /${string}`, Handler>
>;

/** Reports execs and port forwards to the audit log, without delaying them. */
export interface AccessReporter {
  /** Reports a request for an engine if it creates an exec, once the engine has accepted it. */
  noteExec(req: IncomingMessage, res: ServerResponse, path: string): void;
  /** Begins to identify the client of a port forward. Call the result once the client is connected to the task. */
  beginForward(client: Socket): (taskId: string) => void;
}

/** The dependencies that all route handlers share. */
export interface Deps {
  readonly swarm: LocalSwarm;
  readonly engine: EngineClient;
  /** A private folder of the daemon, for its sockets. */
  readonly runDir: string;
  readonly identity: EngineIdentity;
  readonly recorder: Recorder;
  readonly readers: Readers;
  readonly cutStreams: CutStreams;
  readonly accessLog: AccessReporter;
  readonly turns: Turns;
  /** A queue like `turns`, only for opening task logs, so that other requests do not wait behind a thousand log reads. */
  readonly logTurns: Turns;
  readonly readTlsInfo: ReadTlsInfo;
  readonly signClient: SignClient;
  readonly userOf: UserOf;
  readonly trackImage: TrackImage;
  /** Starts the span of a request. If it is absent, no request is traced. */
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

/** Returns a reply that streams a list of any length. `show` is called for each element while the list is sent. */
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
  /** For paging: only objects whose IDs sort after this one are listed. */
  readonly after: string;
  /** Whether to include each service's task counts. */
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
  /** Whether the request comes from a scale command, which may set the current replica count again. */
  readonly byScaleCommand?: boolean;
  /** Whether the request comes from `docker stack deploy`. */
  readonly byStackDeploy?: boolean;
}

/** The actions on objects of one kind, shared by Docker API routes and bus operations. */
export interface ObjectActions {
  readonly list: (deps: Deps, request: ListRequest) => Promise<RouteReply>;
  readonly show: (
    deps: Deps,
    idOrName: string,
    options?: { readonly withDefaults?: boolean; readonly withStatus?: boolean },
  ) => Promise<RouteReply>;
  readonly create: (deps: Deps, caller: Caller, given: ObjectRequest) => Promise<RouteReply>;
  /** Updates an object. `signal` aborts when the caller stops waiting. */
  readonly update: (
    deps: Deps,
    caller: Caller,
    given: ObjectUpdate,
    signal: AbortSignal,
  ) => Promise<RouteReply>;
  readonly remove: (
    deps: Deps,
    caller: Caller,
    idOrName: string,
    signal: AbortSignal,
    force?: boolean,
  ) => Promise<RouteReply>;
}

/** Parses the filters and paging parameters of a list request. Throws `HttpError`s with Docker's messages. */
export function listRequest(query: Query): ListRequest {
  query.check();
  return {
    filters: Filters.parse(query.get('filters')),
    limit: Number.parseInt(query.get('natswarm-limit'), 10),
    after: query.get('natswarm-after'),
  };
}

/** Returns a reply with the requested page of the objects, sorted by ID. */
export function okObjects<T extends { readonly id: string }>(
  objects: Iterable<T>,
  { limit, after }: ListRequest,
  show: (object: T) => unknown,
): RouteReply {
  const found = [...objects].filter(({ id }) => id > after);
  found.sort((a, b) => compareText(a.id, b.id));
  return okList(limit > 0 ? found.slice(0, limit) : found, show);
}

/** Reports whether the docker CLI sent the request. */
export const isFromCli = ({ req }: RouteCall): boolean =>
  req.headers['user-agent']?.startsWith('Docker-Client/') === true;
