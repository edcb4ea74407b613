import type { LogEntry } from '../../bus/log-entry.ts';
import { subjects } from '../../bus/subjects.ts';
import { hasClients } from '../../domain/orchestration/sessions/client-identity.ts';
import type { Applied } from '../../domain/store/changes.ts';
import { type EventFeed, type PlacedEvent, toClientEvent } from './event-feed.ts';
import type { ClientFrontOptions } from './ports.ts';

/** How far back events are sent again after a reconnect, ms. It is longer than a dead connection can stay unnoticed. */
const resendWindowMs = 30_000;

/** Sends changes to clients as they are committed, if this manager leads. */
export class EventNotifier {
  readonly #options: ClientFrontOptions;
  readonly #feed: EventFeed;

  constructor(options: ClientFrontOptions, feed: EventFeed) {
    this.#options = options;
    this.#feed = feed;
  }

  /** Buffers and archives the events of one log record, publishes them if this manager leads, and returns them. */
  notify(
    changes: readonly Applied[],
    record: Pick<LogEntry, 'at' | 'causes'>,
  ): readonly PlacedEvent[] {
    const { manager, archive } = this.#options;
    const { index } = manager.view();
    const events = this.#feed.take(changes, index, record.at, record.causes, manager.view());
    archive.add(events, index);
    this.#publish(events);
    return events;
  }

  /** Sends recent events again after the connection to the bus was restored. */
  repeat(): void {
    this.#publish(this.#feed.since(this.#options.wallNow() - resendWindowMs));
  }

  #publish(events: readonly PlacedEvent[]): void {
    const { manager, publish } = this.#options;
    // without clients there are no subscribers
    if (!manager.isLeading() || !hasClients(manager.view())) return;
    for (const event of events) publish(subjectOf(event), event.data, this.#headers(event));
  }

  /** Returns an event's CloudEvents 1.0 headers, for the binary content mode of the NATS binding. */
  #headers(event: PlacedEvent): Readonly<Record<string, string>> {
    const { id, type, time, data } = toClientEvent(event);
    return {
      'ce-specversion': '1.0',
      'ce-id': id,
      'ce-source': `/natswarm/${this.#options.manager.view().cluster()?.id}`,
      'ce-type': type,
      'ce-subject': String(data['id']),
      'ce-time': time,
      'content-type': 'application/json',
    };
  }
}

const subjectOf = ({ kind, stack, name, action }: PlacedEvent): string =>
  subjects.event(kind, stack ?? subjects.noStack, name, action);
