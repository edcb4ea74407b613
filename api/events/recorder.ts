import { limits } from '../../domain/common/limits.ts';
import type { Applied } from '../../domain/store/changes.ts';
import { eventNanos, eventOf, type SwarmEvent } from './event.ts';

type Listener = (event: SwarmEvent) => void;

/** Makes events of committed changes, keeps the last ones and passes them to the open streams. */
export class Recorder {
  readonly #wallNow: () => number;
  readonly #listeners = new Set<Listener>();
  #events: SwarmEvent[] = [];
  /** Task events have their own buffer, because there are many more of them. */
  #taskEvents: SwarmEvent[] = [];

  constructor(wallNow: () => number) {
    this.#wallNow = wallNow;
  }

  take(changes: readonly Applied[]): void {
    for (const change of changes) {
      const event = eventOf(change, this.#wallNow());
      if (event === undefined) continue;
      if (event.type === 'task')
        this.#taskEvents = appendBounded(this.#taskEvents, event, limits.taskEventsRetained);
      else this.#events = appendBounded(this.#events, event, limits.eventsRetained);
      for (const listener of this.#listeners) listener(event);
    }
  }

  /** Returns the buffered events in a time range given in nanoseconds. Task events come last. */
  between(since: bigint, until: bigint): readonly SwarmEvent[] {
    return [...this.#events.slice(-limits.eventsRetained), ...this.#taskEvents].filter(
      (event) => eventNanos(event) >= since && eventNanos(event) <= until,
    );
  }

  listen(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

/** Appends an event, and trims the list to the last `max` events once it has twice that many. */
function appendBounded(events: SwarmEvent[], event: SwarmEvent, max: number): SwarmEvent[] {
  events.push(event);
  return events.length > 2 * max ? events.slice(-max) : events;
}
