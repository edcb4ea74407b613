import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { RecordPlace } from '../../domain/common/record-place.ts';
import type { View } from '../../domain/store/view.ts';
import { systemClock } from '../../lib/clock.ts';
import { readJson } from '../http/body.ts';
import { type Deps, type Handler, ok, type Routes, type RouteCall } from '../call.ts';
import { HttpError } from '../http/errors.ts';
import type { MetricsPorts, NodeMetrics } from '../metrics/ports.ts';
import { getTask } from '../resolve.ts';
import { disconnectSignal } from '../http/sink.ts';
import { Turns } from '../turns.ts';
import { fieldsOrNone, textOf } from '../view/readable.ts';
import { WatchFeed } from '../watch/feed.ts';
import { Lag } from '../watch/lag.ts';
import { type PastPage, type PastEventsQuery, past } from '../watch/past.ts';
import { rehearse } from '../watch/preview.ts';
import type { Place } from '../watch/recent-lines.ts';
import { historiesAround } from '../watch/rewind/history.ts';
import { stateAt } from '../watch/rewind/state.ts';
import { whyOf } from '../watch/why.ts';

/** A preview pauses this many times as long as it has worked, so that all previews together use at most a fifth of a CPU. */
const previewPauseFactor = 4;

/** Returns natswarm's own routes for what the dashboard needs beyond Docker's API. */
export function watchRoutes(deps: Deps, metrics?: MetricsPorts): Routes {
  const { swarm, turns, wallNow } = deps;
  const runPaced = pacedRunner(deps);
  const feed = feedOf(deps, metrics);
  return {
    'GET /natswarm/watch': (call) => watch(deps, feed, call),
    'GET /natswarm/events': async (call) => {
      await swarm.read();
      return ok(await readPast(pastQueryOf(call)));
    },
    // Reconstructs the state at an earlier time from the event history.
    'GET /natswarm/past': (call) => {
      const at = wholeNumber('at', call.query.get('at'));
      return runPaced(call, async (view, yieldCpu) => {
        const times = { at, now: wallNow() };
        const histories = await historiesAround(at, (query) =>
          yieldCpu().then(() => readPast(query)),
        );
        return stateAt(view, histories, times, yieldCpu);
      });
    },
    'GET /natswarm/tasks/{id}/why': async ({ id }) => {
      const view = await swarm.read();
      const task = getTask(view, id);
      await turns.next();
      return ok(whyOf(task, view, wallNow()));
    },
    // Shows what a command would do, by running it on a copy of the state.
    'POST /natswarm/preview': async (call) => {
      const { command, body } = fieldsOrNone(await readJson(call.req));
      return runPaced(call, (view, yieldCpu) => {
        const ports = {
          now: wallNow(),
          random: Math.random,
          realUse: swarm.realUse(),
          rest: yieldCpu,
        };
        return rehearse(view, textOf(command), body, ports);
      });
    },
  };
}

async function readPast(query: PastEventsQuery): Promise<PastPage> {
  const page = await past.read(query);
  if (page === undefined) throw new Fault('Unavailable', 'the manager is still starting');
  return page;
}

/** A computation on the state. It awaits `yieldCpu` regularly, which yields the CPU, and throws if the client has disconnected. */
type Work = (view: View, yieldCpu: () => Promise<void>) => Promise<object>;

/** Returns a function that runs previews and past-state reconstructions. It limits how many run at once, and paces their CPU use. */
function pacedRunner({
  swarm,
  closing,
}: Deps): (call: RouteCall, work: Work) => ReturnType<Handler> {
  const turns = new Turns(previewPauseFactor);
  let running = 0;
  return async ({ res }, work) => {
    const view = await swarm.read();
    if (running >= limits.previewsMax)
      throw new HttpError(
        429,
        `${limits.previewsMax} previews or past states are already in progress; try again`,
      );
    running += 1;
    const scope = disconnectSignal(res, closing);
    const yieldCpu = async (): Promise<void> => {
      await turns.next(scope);
      if (scope.aborted) throw new HttpError(499, 'the client hung up');
    };
    try {
      await yieldCpu();
      return ok(await work(view, yieldCpu));
    } finally {
      running -= 1;
    }
  };
}

function feedOf(
  { swarm, turns, wallNow, log, closing }: Deps,
  metrics: MetricsPorts | undefined,
): WatchFeed {
  const nodeMetrics = async (): Promise<NodeMetrics> => {
    try {
      return (await metrics?.node()) ?? {};
    } catch {
      return {};
    }
  };
  const newStream = (): string => randomBytes(8).toString('hex');
  const clock = systemClock;
  return new WatchFeed({ swarm, turns, clock, wallNow, newStream, nodeMetrics, log, closing });
}

/** Streams everything that the dashboard draws, and then its changes, as JSON lines (`api/watch/rows.ts`) until the client disconnects. */
async function watch(
  { swarm, readers, identity, log }: Deps,
  feed: WatchFeed,
  call: RouteCall,
): Promise<undefined> {
  const from = placeIn(call);
  // This throws the proper error if this node has no cluster state.
  await swarm.read();
  const { res } = call;
  readers.open(res);
  res.writeHead(200, { ...identity.headers, 'Content-Type': 'application/x-ndjson' });
  const lag = new Lag(() => systemClock.now(), limits.watchBehindMsMax);
  res.on('drain', () => lag.end());
  const write = (lines: string): void => {
    readers.write(res, lines);
    const isBehind = !res.destroyed && res.writableNeedDrain;
    if (!isBehind) return;
    // The first call after the client falls behind starts the timing.
    if (!lag.isTooLong()) return;
    log('client_cut_off', { path: call.raw });
    res.destroy();
  };
  const close = feed.open({ write, end: () => res.end() }, from);
  if (!res.destroyed) await once(res, 'close');
  close();
  return undefined;
}

const wholeNumber = (name: string, text: string): number => {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new HttpError(400, `invalid value for ${name}: "${text.slice(0, 100)}"`);
};

/** Returns the position from which a reconnecting client wants to continue, or undefined for a new client. */
function placeIn({ query }: RouteCall): Place | undefined {
  const after = query.get('after');
  if (after === '') return undefined;
  return { index: wholeNumber('after', after), stream: query.get('stream') };
}

/** Parses a query for past events. `only=service,task.failed` selects whole kinds, or single actions of a kind. */
function pastQueryOf({ query }: RouteCall): PastEventsQuery {
  const only = new Set(query.get('only').split(',').filter(Boolean));
  const since = wholeNumber('since', query.get('since') || '0');
  const after = recordPlaceIn(query.get('after'));
  return {
    since,
    ...(after && { after }),
    isWanted: (kind, action) => only.size === 0 || only.has(kind) || only.has(`${kind}.${action}`),
  };
}

/** Parses a position in the state log: a record's `INDEX`, or `INDEX.PART` for one of its changes. Returns undefined for ''. */
function recordPlaceIn(text: string): RecordPlace | undefined {
  const [index, part] = text.split('.', 2);
  if (!index) return undefined;
  const after = wholeNumber('after', index);
  return part ? { after, part: wholeNumber('after', part) } : { after };
}
