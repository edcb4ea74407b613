import type { IncomingMessage } from 'node:http';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { limits } from '../../domain/common/limits.ts';
import { backoffMs } from '../../lib/async.ts';
import { aborted, pause, systemClock, timeoutSignal } from '../../lib/clock.ts';
import { firstToEnd } from '../../lib/scopes.ts';
import type { Deps } from '../call.ts';
import type { Filters } from '../http/filters.ts';
import { eventsWithClusterIds } from '../networks/network-ids.ts';
import type { Sink } from '../http/sink.ts';
import { eventJson, eventNanos, type SwarmEvent } from './event.ts';
import { includesEvent, isInScope } from './filter.ts';

export interface EventStreamOptions extends Pick<Deps, 'engine' | 'recorder' | 'wallNow'> {
  readonly sink: Sink;
  readonly filters: Filters;
  /** The `filters` parameter as sent, for the engine. */
  readonly filtersText: string;
  /** Path of the engine's events, e.g. `/v1.51/events`. */
  readonly path: string;
  /** Nanoseconds since 1970. */
  readonly since: bigint | undefined;
  readonly until: bigint | undefined;
  readonly signal: AbortSignal;
  /** Disconnects a client that does not read. */
  readonly cutOff: () => void;
}

const reconnect = { firstMs: 100, maxMs: 5_000 } as const;

/**
 * One client's `docker events` stream, which merges the engine's own events (scope `local`) with the swarm's. It has two phases:
 * 1. If the client gave `since` or `until`, the past events of both sources are sent in the order of time. New swarm events are queued.
 * 2. Live events are sent as they arrive, until the time `until` or until the client disconnects.
 *
 * If the engine is unreachable, the swarm's events are still sent.
 */
export class EventStream {
  readonly #options: EventStreamOptions;
  /** The engine's events were sent up to this time, nanoseconds. */
  #engineSentUpTo: bigint;
  /** Swarm events that arrived while past ones were being sent, then those that wait for a slow client. */
  #queue: SwarmEvent[] = [];
  /** Whether the second phase has begun. */
  #isLive = false;
  /** Whether `#drain` is running. */
  #isDraining = false;

  constructor(options: EventStreamOptions) {
    this.#options = options;
    this.#engineSentUpTo = BigInt(options.wallNow()) * 1_000_000n;
  }

  /** Sends past and then live events. Resolves at the end of the requested time range, or on abort. Never rejects. */
  async run(): Promise<void> {
    const { recorder, filters, signal, since, until } = this.#options;
    const now = this.#engineSentUpTo;
    const past = this.#wantsPast ? this.#pastSwarmEvents(since ?? 0n, now) : [];
    const unlisten = recorder.listen((event) => {
      if (includesEvent(filters, event)) this.#push(event);
    });
    try {
      await this.#sendPast(past, since ?? 0n, now);
      if (until !== undefined && until < now) return;
      this.#isLive = true;
      this.#startDraining();
      const remainingMs = until === undefined ? undefined : Number((until - now) / 1_000_000n);
      await this.#live(remainingMs, signal);
      if (this.#queue.length > 0) await this.#flush();
    } finally {
      unlisten();
    }
  }

  get #wantsPast(): boolean {
    return this.#options.since !== undefined || this.#options.until !== undefined;
  }

  #pastSwarmEvents(since: bigint, now: bigint): readonly SwarmEvent[] {
    const { recorder, filters, until } = this.#options;
    return recorder.between(since, until ?? now).filter((event) => includesEvent(filters, event));
  }

  async #sendPast(past: readonly SwarmEvent[], since: bigint, now: bigint): Promise<void> {
    const { until, filters, sink } = this.#options;
    const end = until !== undefined && until < now ? until : now;
    const includesEngine = this.#wantsPast && isInScope(filters, 'local');
    const engineLines = includesEngine ? await this.#enginePast(since, end) : [];
    const swarmLines = past.map((event) => ({ at: eventNanos(event), line: eventJson(event) }));
    const merged = [...engineLines, ...swarmLines].sort(byTime);
    for (const { line } of merged) await sink.write(line);
  }

  async #enginePast(since: bigint, until: bigint): Promise<readonly Line[]> {
    const { engine, signal } = this.#options;
    try {
      const response = await engine.fetch({
        method: 'GET',
        path: this.#enginePath(since, until),
        signal,
      });
      const text = (await engine.read(response)).toString();
      return response.statusCode === 200 ? linesOf(await eventsWithClusterIds(engine, text)) : [];
    } catch {
      // The engine is unreachable. The swarm's own past events are still sent.
      return [];
    }
  }

  #enginePath(since: bigint, until?: bigint): string {
    const query = new URLSearchParams({ since: stamp(since) });
    if (until !== undefined) query.set('until', stamp(until));
    if (this.#options.filtersText !== '') query.set('filters', this.#options.filtersText);
    return `${this.#options.path}?${query.toString()}`;
  }

  /** Relays the engine's live events for `forMs`, or until abort. The swarm's live events arrive meanwhile through `#push`. */
  async #live(forMs: number | undefined, signal: AbortSignal): Promise<void> {
    const { filters } = this.#options;
    const scope = forMs === undefined ? signal : firstToEnd([signal, timeoutSignal(forMs)]);
    const ended = aborted(scope);
    if (isInScope(filters, 'local')) await Promise.race([ended, this.#followEngine(scope)]);
    await ended;
  }

  /** Relays the engine's live events until abort. After a disconnect it reconnects with backoff, and resumes after the last event sent. */
  async #followEngine(signal: AbortSignal): Promise<void> {
    const { engine } = this.#options;
    for (let failures = 1; !signal.aborted; failures++) {
      try {
        const path = this.#enginePath(this.#engineSentUpTo + 1n);
        const response = await engine.fetch({ method: 'GET', path, signal });
        if (response.statusCode === 200) failures = 1;
        await this.#relay(response);
      } catch {
        // The engine is unreachable or has disconnected. The next request continues where this one stopped.
      }
      await pause(systemClock, backoffMs(reconnect, failures), signal);
    }
  }

  async #relay(response: IncomingMessage): Promise<void> {
    if (response.statusCode !== 200) {
      response.resume();
      return;
    }
    let partialLine = '';
    response.setEncoding('utf8');
    for await (const chunk of response as AsyncIterable<string>) {
      const text = partialLine + chunk;
      const end = text.lastIndexOf('\n') + 1;
      partialLine = text.slice(end);
      if (partialLine.length > limits.engineResponseBytesMax) return;
      const lines = await eventsWithClusterIds(this.#options.engine, text.slice(0, end));
      for (const { at, line } of linesOf(lines)) {
        if (at > this.#engineSentUpTo) this.#engineSentUpTo = at;
        await this.#options.sink.write(line);
      }
    }
  }

  #push(event: SwarmEvent): void {
    if (this.#queue.push(event) > limits.eventsQueuedMax) this.#options.cutOff();
    else if (this.#isLive) this.#startDraining();
  }

  #startDraining(): void {
    // If sending fails, disconnect the client, so that it reconnects instead of silently missing events.
    this.#drain().catch(this.#options.cutOff);
  }

  /** Sends the queued events, batched per turn of the event loop, because there may be many clients and each write is a system call. */
  async #drain(): Promise<void> {
    if (this.#isDraining) return;
    this.#isDraining = true;
    await nextTurn();
    while (this.#queue.length > 0) await this.#flush();
    this.#isDraining = false;
  }

  #flush(): Promise<void> | undefined {
    return this.#options.sink.write(this.#queue.splice(0).map(eventJson).join(''));
  }
}

interface Line {
  readonly at: bigint;
  /** The JSON line, including its line break. */
  readonly line: string;
}

function byTime(a: Line, b: Line): number {
  if (a.at < b.at) return -1;
  return a.at > b.at ? 1 : 0;
}

function linesOf(text: string): readonly Line[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => ({ at: BigInt(/"timeNano":(\d+)}$/.exec(line)?.[1] ?? 0), line: `${line}\n` }));
}

const stamp = (nanos: bigint): string =>
  `${nanos / 1_000_000_000n}.${String(nanos % 1_000_000_000n).padStart(9, '0')}`;
