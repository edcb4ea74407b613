import type { PastPage } from '../../api/watch/past.ts';
import { pastPages } from '../../api/watch/past-path.ts';
import type { RecordPlace } from '../../domain/common/record-place.ts';
import { withoutDispatchedJobs } from './job-events.ts';
import type { DaemonApi } from './ports.ts';

type Event = PastPage['events'][number];

export const newestMax = 5_000;
/** Limit for cached queries. */
const queriesMax = 8;
/** How long a result is reused, ms. */
const freshMs = 1_000;

export interface Newest {
  /** The oldest first. */
  readonly events: readonly Event[];
  /** Older events were left out, or are no longer known. */
  readonly hasGap: boolean;
}
interface CachedResult extends Newest {
  /** The requested time, ms. */
  readonly since: number;
  /** The position in the event history at which the next request to the daemon continues. */
  readonly next: RecordPlace | undefined;
  readonly readAt: number;
}

/** Caches the newest events of the last hours for all pages; only newer ones are requested from the daemon. */
export class EventCache {
  readonly #daemon: Pick<DaemonApi, 'get'>;
  readonly #now: () => number;
  /** The cached results, by their `only` filter. Each update waits for the previous one. */
  readonly #resultsByFilter = new Map<string, Promise<CachedResult | undefined>>();

  /** @param now ms; never goes back */
  constructor(daemon: Pick<DaemonApi, 'get'>, now: () => number) {
    this.#daemon = daemon;
    this.#now = now;
  }

  /**
   * Returns the newest events since that time that match the filter `only`.
   * @param since ms since 1970
   */
  async newest(since: number, only: string): Promise<Newest> {
    const cached = this.#resultsByFilter.get(only);
    const updated = this.#update(cached, since, only);
    // Deleting and setting again moves the entry to the end, so the first key is always the least recently used.
    this.#resultsByFilter.delete(only);
    // If the update fails, only this caller receives the error. The next caller starts from the previous result.
    this.#resultsByFilter.set(
      only,
      updated.catch(() => cached),
    );
    this.#evictLeastRecentlyUsed();
    const { events, hasGap } = await updated;
    return { events: events.filter(({ time }) => Date.parse(time) >= since), hasGap };
  }

  #evictLeastRecentlyUsed(): void {
    const [oldest] = this.#resultsByFilter.keys();
    if (oldest !== undefined && this.#resultsByFilter.size > queriesMax)
      this.#resultsByFilter.delete(oldest);
  }

  /** Returns the cached result if it is fresh. Otherwise extends it with the daemon's newer events, or reads all events again. */
  async #update(
    previous: Promise<CachedResult | undefined> | undefined,
    since: number,
    only: string,
  ): Promise<CachedResult> {
    const cached = await previous;
    // A cached result can be extended only if it reaches back at least as far as this request.
    const coversSince = cached !== undefined && cached.since <= since;
    if (coversSince && this.#now() - cached.readAt < freshMs) return cached;
    const from = coversSince ? cached : { since, events: [], next: undefined, hasGap: false };
    let { events, next, hasGap } = from;
    const pages = pastPages((path) => this.#daemon.get(path), { since, after: next, only });
    for await (const page of pages) {
      const all = [...events, ...withoutDispatchedJobs(page.events)];
      hasGap ||= !page.isWhole || all.length > newestMax;
      events = all.slice(-newestMax);
      next = page.next;
    }
    return { since: from.since, events, next, hasGap, readAt: this.#now() };
  }
}
