import type { Cause } from '../../bus/log-entry.ts';
import { limits } from '../../domain/common/limits.ts';
import type { PlacedChange, RecordPlace } from '../../domain/common/record-place.ts';
import { isAfter, isKnownFrom, recordPlaceOf } from '../../domain/common/record-place.ts';
import type { Applied } from '../../domain/store/changes.ts';
import type { View } from '../../domain/store/view.ts';
import { type BusEvent, changeEvent, lostTaskEvents, withHostname } from './change-event.ts';
import { changedFields } from './changed-fields.ts';

/** An event with its position in the state log: the log's `generation`, the record's `index`, and its `part` within that record. */
export interface PlacedEvent extends BusEvent, PlacedChange {
  readonly generation: number;
}

/** An event in the form that clients receive. */
export interface ClientEvent {
  readonly id: string;
  readonly type: string;
  readonly time: string;
  readonly data: BusEvent['data'];
}

/** Converts an event to the form that clients receive. Its ID increases with the log, and is the same on every manager. */
export const toClientEvent = (event: PlacedEvent): ClientEvent => ({
  id: `${event.generation}.${event.index}.${event.part}`,
  type: `natswarm.${event.kind}.${event.action}`,
  time: new Date(event.at).toISOString(),
  data: event.data,
});

/** The events after a position in the log, oldest first. */
export interface EventPage {
  readonly events: readonly PlacedEvent[];
  /** Where to continue. */
  readonly next: RecordPlace;
  /** Whether more events may follow `next`. */
  readonly isMore: boolean;
}

/**
 * Returns a function that finds the cause of a change: the command that made it, and who sent that. Each cause covers `count` changes from
 * `first` on. Call it with ascending `part`s: it scans the causes only once, because a record may have thousands of both.
 */
function causeFinder(causes: readonly Cause[]): (part: number) => Cause | undefined {
  let position = 0;
  return (part) => {
    let cause = causes[position];
    while (cause !== undefined && part >= cause.first + cause.count) {
      position += 1;
      cause = causes[position];
    }
    return cause !== undefined && part >= cause.first ? cause : undefined;
  };
}

function causeData(change: Applied, { command, by, via }: Cause): BusEvent['data'] {
  const changed = changedFields(change);
  return {
    command,
    by,
    ...(via !== undefined && { via }),
    ...(changed.length > 0 && { changed }),
  };
}

/** An in-memory buffer of this manager's most recent events. Clients catch up from it after a disconnect or a change of leader. */
export class EventFeed {
  readonly #generation: number;
  #events: PlacedEvent[] = [];
  /** The buffer has all events after the record with this index. */
  #from: number;
  /** The index of the newest record that the buffer has processed. */
  #upTo: number;

  constructor(generation: number, index: number) {
    this.#generation = generation;
    this.#from = index;
    this.#upTo = index;
  }

  get from(): number {
    return this.#from;
  }

  /**
   * Converts the changes of one record, committed at `at`, to events, buffers them and returns them.
   * @param view the state after the record, for hostnames and the tasks of lost nodes
   */
  take(
    changes: readonly Applied[],
    index: number,
    at: number,
    causes: readonly Cause[] = [],
    view?: Pick<View, 'tasksOfNode' | 'node'>,
  ): readonly PlacedEvent[] {
    const generation = this.#generation;
    const causeOf = causeFinder(causes);
    const events = changes.flatMap((change, part): readonly PlacedEvent[] => {
      const cause = causeOf(part);
      const event = changeEvent(change, cause !== undefined);
      if (event === undefined) return [];
      const data = cause ? { ...event.data, ...causeData(change, cause) } : event.data;
      return [{ ...withHostname({ ...event, data }, view), generation, index, part, at }];
    });
    // Events of lost tasks are numbered after the record's changes.
    const lostEvents = view ? lostTaskEvents(changes, view) : [];
    for (const [i, event] of lostEvents.entries())
      events.push({
        ...withHostname(event, view),
        generation,
        index,
        part: changes.length + i,
        at,
      });
    this.#upTo = index;
    for (const event of events) this.#events.push(event);
    this.#trim();
    return events;
  }

  /** Drops the oldest events once the buffer has twice its retained size, so that it is not copied for every record. */
  #trim(): void {
    if (this.#events.length <= 2 * limits.clientEventsRetained) return;
    const dropped = this.#events.length - limits.clientEventsRetained;
    this.#from = this.#events[dropped - 1]?.index ?? this.#from;
    this.#events = this.#events.slice(dropped);
  }

  since(at: number): readonly PlacedEvent[] {
    return this.#events.filter((event) => event.at >= at);
  }

  /** Reports whether all events after the position are in memory. */
  hasEventsAfter(from: RecordPlace): boolean {
    return isKnownFrom(this.#from, from);
  }

  /** Returns one page of the buffered events that follow the position and are wanted. */
  after(from: RecordPlace, isWanted: (event: PlacedEvent) => boolean): EventPage {
    const events: PlacedEvent[] = [];
    // Search from the end, because most clients have missed only a few events.
    const first = this.#events.findLastIndex((event) => !isAfter(event, from)) + 1;
    for (const event of this.#events.slice(first)) {
      if (!isWanted(event)) continue;
      const lastOfFullPage = events[limits.clientEventsPerResponse - 1];
      if (lastOfFullPage !== undefined)
        return { events, next: recordPlaceOf(lastOfFullPage), isMore: true };
      events.push(event);
    }
    return { events, next: { after: this.#upTo }, isMore: false };
  }
}
