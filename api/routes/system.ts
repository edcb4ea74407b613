import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { View } from '../../domain/store/view.ts';
import { oldestApiVersion, pingHeaders } from '../../engine/engine-facts.ts';
import { type Deps, ok, type Routes, type RouteCall, type RouteReply } from '../call.ts';
import { describeError, HttpError } from '../http/errors.ts';
import { EventStream } from '../events/stream.ts';
import { Filters } from '../http/filters.ts';
import { parseTimestamp } from '../http/query.ts';
import { disconnectSignal, Sink } from '../http/sink.ts';
import { cappedVersion, type EngineVersion } from '../http/version.ts';
import { mergeInfo, swarmHeader, swarmInfo } from '../view/info.ts';

/** Routes that concern both the swarm and the engine. */
export function systemRoutes(deps: Deps): Routes {
  return {
    'GET /_ping': (call) => ping(deps, call),
    'HEAD /_ping': (call) => ping(deps, call),
    'GET /version': (call) => version(deps, call),
    'GET /info': (call) => info(deps, call),
    'GET /events': (call) => events(deps, call),
  };
}

/** Updates the API's versions and headers from a ping of the engine. If the engine does not respond, nothing changes. */
export async function refreshEngineIdentity({ engine, identity }: Deps): Promise<void> {
  const signal = AbortSignal.timeout(limits.enginePingMs);
  try {
    const headers = await pingHeaders(engine, signal);
    const before = identity.headers['Server'];
    identity.learn(headers);
    // The minimum API version needs a second request, so it is read only the first time and when the engine's version has changed.
    if (identity.headers['Server'] === before && withKnownMinVersion.has(identity)) return;
    withKnownMinVersion.add(identity);
    identity.learnOldest(await oldestApiVersion(engine, signal));
  } catch {
    // the swarm's part of the API works without the engine
  }
}
const withKnownMinVersion = new WeakSet<object>();

async function ping(deps: Deps, { req, res }: RouteCall): Promise<undefined> {
  await refreshEngineIdentity(deps);
  const { identity, swarm } = deps;
  const body = req.method === 'HEAD' ? '' : 'OK';
  res.writeHead(200, {
    ...identity.headers,
    ...identity.pingHeaders,
    'Cache-Control': 'no-cache, no-store, must-revalidate',
    Pragma: 'no-cache',
    Swarm: swarmHeader(swarm.local()),
    'Content-Type': 'text/plain; charset=utf-8',
    'Content-Length': body.length,
  });
  res.end(body);
  return undefined;
}

/**
 * Returns the engine's version with a capped API version. Some clients read that here instead of from a ping, and use it for every request.
 */
async function version(deps: Deps, { raw, res }: RouteCall): Promise<RouteReply> {
  await refreshEngineIdentity(deps);
  const response = await deps.engine.forward(raw, disconnectSignal(res, deps.closing));
  return ok(cappedVersion(response as EngineVersion, deps.identity.maxVersion));
}

async function info(deps: Deps, { raw, res }: RouteCall): Promise<RouteReply> {
  const engine = await engineInfo(deps, raw, res);
  const view = deps.swarm.local().manager ? await viewOrError(deps) : undefined;
  const local = deps.swarm.local();
  return ok(mergeInfo(engine, swarmInfo(local, view, deps.readTlsInfo), local, deps.open));
}

/**
 * Returns the engine's /info. In a swarm, an unreachable engine is only a warning: `docker node ls` and others need just the swarm's part.
 */
async function engineInfo(deps: Deps, raw: string, res: RouteCall['res']): Promise<unknown> {
  try {
    return await deps.engine.forward(raw, disconnectSignal(res, deps.closing));
  } catch (error) {
    if (deps.swarm.local().state === 'inactive' || describeError(error).status !== 503) throw error;
    return { Warnings: [`WARNING: ${describeError(error).message}`] };
  }
}

async function viewOrError({ swarm }: Deps): Promise<View | { readonly error: string }> {
  try {
    return await swarm.read({ failFast: true });
  } catch (error) {
    return { error: describeError(error).message };
  }
}

async function events(deps: Deps, { query, res, raw }: RouteCall): Promise<undefined> {
  query.check();
  const since = timeOf(query.get('since'));
  const until = timeOf(query.get('until'));
  if (until !== undefined && until < (since ?? 0n))
    throw new HttpError(
      400,
      `\`since\` time (${query.get('since')}) cannot be after \`until\` time (${query.get('until')})`,
    );
  const filtersText = query.get('filters');
  const filters = Filters.parse(filtersText);
  deps.readers.open(res);
  const signal = disconnectSignal(res, deps.closing);
  res.writeHead(200, { ...deps.identity.headers, 'Content-Type': 'application/json' });
  res.flushHeaders();
  const { engine, recorder, wallNow } = deps;
  const stream = new EventStream({
    engine,
    recorder,
    sink: new Sink(res, deps.readers),
    filters,
    filtersText,
    path: raw.split('?')[0] ?? '',
    since,
    until,
    wallNow,
    signal,
    cutOff: () => {
      deps.log('client_cut_off', { path: raw, events: limits.eventsQueuedMax });
      res.destroy();
    },
  });
  await stream.run();
  res.end();
  return undefined;
}

function timeOf(text: string): bigint | undefined {
  try {
    return parseTimestamp(text);
  } catch (error) {
    throw new HttpError(500, errorText(error));
  }
}
