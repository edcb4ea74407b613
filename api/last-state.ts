import type { Socket } from 'node:net';
import { Fault } from '../domain/common/errors.ts';
import type { View } from '../domain/store/view.ts';
import type { Handler, RouteCall, RouteReply, Routes } from './call.ts';
import type { LocalSwarm } from './ports.ts';
import { fieldsOrNone } from './view/readable.ts';

/** How long a connection's further reads get the last known state without waiting for a leader, ms. One CLI command sends several. */
const skipLeaderWaitMs = 10_000;
const staleText = 'last known state: the swarm has no leader';

export const isNoLeader = (error: unknown): boolean =>
  error instanceof Fault && error.reason === 'no-leader';

/** Wraps the swarm so that `read` returns this manager's last known state instead of waiting for a leader. */
export const asLastKnown = (swarm: LocalSwarm): LocalSwarm =>
  new Proxy(swarm, {
    get(target, key) {
      if (key === 'read') return (): Promise<View> => target.lastState();
      const value: unknown = Reflect.get(target, key, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });

export function warnOfLastState({ res }: RouteCall): void {
  res.setHeader('Warning', `110 natswarm "${staleText}"`);
}

/** Marks an object as stale in a field that clients display: the state for `docker node ls`, the error for `docker service ps`. */
function markedStale(route: string, object: unknown): unknown {
  const { Status, ...rest } = fieldsOrNone(object);
  const status = fieldsOrNone(Status);
  if (route.startsWith('GET /nodes'))
    return { ...rest, Status: { ...status, State: 'unknown', Message: staleText } };
  if (route.startsWith('GET /tasks'))
    return { ...rest, Status: { ...status, Err: status['Err'] || staleText } };
  if (route === 'GET /services/{id}') {
    const { Reasons: reasons } = rest;
    const all = [staleText, ...(Array.isArray(reasons) ? reasons : [])];
    return { ...fieldsOrNone(object), Reasons: all };
  }
  return object;
}

/** Serves reads from this manager's last known state when no leader has responded. */
export class LastState {
  readonly #routes: Routes;
  /** For each connection that found no leader, until when its reads skip the wait for one. */
  readonly #until = new WeakMap<Socket, number>();

  /** @param routes the read routes to fall back to, built with `asLastKnown` */
  constructor(routes: Routes) {
    this.#routes = routes;
  }

  async reply(route: string, handle: Handler, call: RouteCall): Promise<RouteReply | undefined> {
    const fallback = route.startsWith('GET ') ? this.#routes[route as keyof Routes] : undefined;
    const { socket } = call.req;
    // a client should see its own change
    if (!route.startsWith('GET ')) this.#until.delete(socket);
    if (fallback === undefined) return handle(call);
    if ((this.#until.get(socket) ?? 0) > performance.now())
      return this.#replyFromLastState(route, fallback, call);
    try {
      return await handle(call);
    } catch (error) {
      if (!isNoLeader(error)) throw error;
      this.#until.set(socket, performance.now() + skipLeaderWaitMs);
      return this.#replyFromLastState(route, fallback, call);
    }
  }

  async #replyFromLastState(
    route: string,
    handle: Handler,
    call: RouteCall,
  ): Promise<RouteReply | undefined> {
    // "not found" may be out of date, too
    warnOfLastState(call);
    const reply = await handle(call);
    if (reply === undefined) return undefined;
    const { body, items } = reply;
    function* all(): Iterable<unknown> {
      for (const item of items ?? []) yield markedStale(route, item);
    }
    return {
      ...reply,
      ...(body !== undefined && { body: markedStale(route, body) }),
      ...(items !== undefined && { items: all() }),
    };
  }
}
