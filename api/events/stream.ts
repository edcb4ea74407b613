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

/** Docker's event stream: the engine's own events (scope `local`), if it runs, merged with the swarm's. */
export class EventStream {
  readonly #options: EventStreamOptions;
  /** The engine's events were sent up to this time, nanoseconds. */
  #sent: bigint;
  /** Swarm events that arrived while past ones were being sent, then those that wait for a slow client. */
  #queue: SwarmEvent[] = [];
  #isLive = false;
  #isDraining = false;

  constructor(options: EventStreamOptions) {
    this.#options = options;
    this.#sent = BigInt(options.wallNow()) * 1_000_000n;
  }

  /** Sends past and then live events. Resolves at the end of the requested time range, or on abort. Never rejects. */
  async run(): Promise<void> {
    const { recorder, filters, signal, since, until } = this.#options;
    const now = this.#sent;
    const past = since !== undefined || until !== undefined ? this.#past(since ?? 0n, now) : [];
    const unlisten = recorder.listen((event) => {
      if (includesEvent(filters, event)) this.#push(event);
    });
    try {
      await this.#sendPast(past, since ?? 0n, now);
      if (until !== undefined && until < now) return;
      this.#isLive = true;
      this.#send();
      await this.#live(
        until === undefined ? undefined : Number((until - now) / 1_000_000n),
        signal,
      );
      if (this.#queue.length > 0) await this.#flush();
    } finally {
      unlisten();
    }
  }

  #past(since: bigint, now: bigint): readonly SwarmEvent[] {
    const { recorder, filters, until } = this.#options;
    return recorder.between(since, until ?? now).filter((event) => includesEvent(filters, event));
  }

  async #sendPast(past: readonly SwarmEvent[], since: bigint, now: bigint): Promise<void> {
    const { until, filters, sink } = this.#options;
    const wantsPast = this.#options.since !== undefined || until !== undefined;
    const end = until !== undefined && until < now ? until : now;
    const local =
      wantsPast && isInScope(filters, 'local') ? await this.#enginePast(since, end) : [];
    const lines = past.map((event) => ({ at: eventNanos(event), line: eventJson(event) }));
    const merged = [...local, ...lines].sort((a, b) => (a.at < b.at ? -1 : a.at > b.at ? 1 : 0));
    for (const { line } of merged) await sink.write(line);
  }

  async #enginePast(since: bigint, until: bigint): Promise<readonly Line[]> {
    const { engine, signal } = this.#options;
    try {
      const response = await engine.fetch({
        method: 'GET',
        path: this.#path(since, until),
        signal,
      });
      const text = (await engine.read(response)).toString();
      return response.statusCode === 200 ? linesOf(await eventsWithClusterIds(engine, text)) : [];
    } catch {
      // The engine is unreachable. The swarm's own past events are still sent.
      return [];
    }
  }

  #path(since: bigint, until?: bigint): string {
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
        const path = this.#path(this.#sent + 1n);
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
    let rest = '';
    response.setEncoding('utf8');
    for await (const chunk of response as AsyncIterable<string>) {
      const text = rest + chunk;
      const end = text.lastIndexOf('\n') + 1;
      rest = text.slice(end);
      if (rest.length > limits.engineResponseBytesMax) return;
      const lines = await eventsWithClusterIds(this.#options.engine, text.slice(0, end));
      for (const { at, line } of linesOf(lines)) {
        if (at > this.#sent) this.#sent = at;
        await this.#options.sink.write(line);
      }
    }
  }

  #push(event: SwarmEvent): void {
    if (this.#queue.push(event) > limits.eventsQueuedMax) this.#options.cutOff();
    else if (this.#isLive) this.#send();
  }

  #send(): void {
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

function linesOf(text: string): readonly Line[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => ({ at: BigInt(/"timeNano":(\d+)}$/.exec(line)?.[1] ?? 0), line: `${line}\n` }));
}

const stamp = (nanos: bigint): string =>
  `${nanos / 1_000_000_000n}.${String(nanos % 1_000_000_000n).padStart(9, '0')}`;
