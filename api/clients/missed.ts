import type { BusMessage } from '../../bus/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { ownerOf } from '../../domain/orchestration/sessions/client-identity.ts';
import { eventPatternsOf } from '../../domain/interface/clients/permissions.ts';
import { Fault } from '../../domain/common/errors.ts';
import { type EventFilter, matchesFilter } from '../../domain/interface/events/filter.ts';
import type { ConsumerState } from '../../domain/store/kinds/lease.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Client } from '../../domain/model/client.ts';
import type { Node } from '../../domain/model/objects.ts';
import type { RecordPlace } from '../../domain/common/record-place.ts';
import type { RequestOf } from '../../domain/interface/operations/mod.ts';
import { plainFields } from '../../domain/common/same-data.ts';
import { timestampIn } from '../../domain/common/timestamp.ts';
import type { Queue } from '../../lib/async.ts';
import type { PastPage, PastEventsQuery } from '../watch/past.ts';
import type { EventFeed, EventPage, PlacedEvent } from './event-feed.ts';
import { toClientEvent } from './event-feed.ts';
import type { ClientFrontOptions } from './ports.ts';

type MissedRequest = RequestOf<'event.missed'> & { readonly filter?: EventFilter };

/** How long another manager may take to respond, ms. */
const managerTimeoutMs = 5_000;
/** How long the archive is searched for one response, ms. A client that receives few events may therefore get empty pages. */
const searchTimeoutMs = 2_000;

/**
 * Returns the events that a bus client has missed, one page at a time. The sources are tried in this order:
 * 1. The feed: this manager's most recent events, in memory.
 * 2. The archive: this manager's event history on disk.
 * 3. The other managers, if this manager's history has a gap, as it does if it started later or was disconnected.
 *
 * A page is "whole" (`isWhole`) if no event is missing between the requested position and the page's events.
 */
export class MissedEvents {
  readonly #options: ClientFrontOptions;
  readonly #feed: EventFeed;

  constructor(options: ClientFrontOptions, feed: EventFeed) {
    this.#options = options;
    this.#feed = feed;
  }

  /**
   * Handles `event.missed`: returns one page of past events, and the index of the state that was read.
   * @param reads the queue that runs the client's expensive reads one at a time. A request waits for a leader before it enters the queue,
   * so that requests do not pile up there while the swarm has no leader.
   */
  async handle(
    client: Client,
    request: MissedRequest,
    reads: Queue,
  ): Promise<{ readonly result: PastPage; readonly index: number }> {
    // Catch up first: after a leader is lost, its last records may have reached only other managers.
    const { index } = await this.#options.manager.read();
    return { result: await reads.run(() => this.#page(client, request)), index };
  }

  /**
   * Returns the oldest events that a consumer (a durable event reader) has not acknowledged.
   * It may also write to the state: if no event is pending and the consumer's position is older than the in-memory buffer, the position is
   * advanced past the unwanted events. Otherwise a consumer of rare events would search the archive, and get a gap once that expires.
   */
  async pending(client: Client, name: string, state: ConsumerState): Promise<PastPage> {
    const { position, filter } = state;
    const page = await this.#page(client, { ...position, filter });
    const isNothingPending = page.events.length === 0 && page.isWhole;
    if (isNothingPending && !this.#feed.hasEventsAfter(position)) {
      const note = { client: client.id, name, seen: { position, filter }, emptyUpTo: page.next };
      await this.#options.manager.command('consumer.note', note);
    }
    return page;
  }

  /** Responds to another manager that lacks some events, because it started later or was disconnected. */
  async handleManagerRequest({ body, reply }: BusMessage): Promise<void> {
    // `asked` is the wire name of the client's request.
    const { client: id, allow, asked: request } = plainFields(body) ?? {};
    // Read the latest state, because this manager may have just started and may not know the client yet.
    const owner = ownerOf(await this.#options.manager.read(), String(id));
    // Prefer the permissions in the request. If the client is a task, they come from the task's version of the service, which may be old.
    const Allow = Array.isArray(allow) ? allow.map(String) : owner?.spec.Allow;
    const client = owner && { ...owner, spec: { ...owner.spec, Allow: Allow ?? [] } };
    reply?.(client && (await this.#localPage(client, plainFields(request) ?? {})));
  }

  /** Returns this manager's page, unless it has a gap (`isWhole` is false): another manager may still have the older events. */
  async #page(client: Client, request: MissedRequest): Promise<PastPage> {
    const localPage = await this.#localPage(client, request);
    return localPage.isWhole ? localPage : this.#bestPageOfManagers(localPage, client, request);
  }

  /**
   * Queries the other managers, and returns the first page without a gap, or else the page that reaches back furthest. Throws `Unavailable`
   * rather than report a gap while a reachable manager, which may have the events, has not responded.
   */
  async #bestPageOfManagers(
    localPage: PastPage,
    client: Client,
    request: MissedRequest,
  ): Promise<PastPage> {
    const { bus, manager, nodeId } = this.#options;
    const peers = [...manager.view().managers()].filter(({ id }) => id !== nodeId);
    const body = { client: client.id, allow: client.spec.Allow, asked: request };
    const pagesWithGaps = [localPage];
    const silentPeers: Node[] = [];
    /** Rejects unless the manager has a page without a gap, so that `Promise.any` goes on waiting for the others. */
    const requestWholePage = async (peer: Node): Promise<PastPage> => {
      const response = await bus
        .request(subjects.manager(peer.id, 'missed'), body, managerTimeoutMs)
        .catch(() => {
          silentPeers.push(peer);
        });
      if (isPastPage(response) && response.isWhole) return response;
      if (isPastPage(response)) pagesWithGaps.push(response);
      throw new Error('incomplete');
    };
    return Promise.any(peers.map(requestWholePage)).catch(() => {
      const isReachableSilent = silentPeers.some(
        (node) => node.manager?.reachability === 'reachable',
      );
      if (isReachableSilent)
        throw new Fault('Unavailable', 'a manager that may have older events has not responded');
      return pagesWithGaps.toSorted(byFirstEventTime)[0] ?? localPage;
    });
  }

  /** Returns one page of this manager's history without a permission check, for the dashboard and for consumer lag. */
  all({ since, after, isWanted }: PastEventsQuery): Promise<PastPage> {
    const from = after ?? this.#options.archive.placeAt(since);
    return this.#read(from, (one) => one.at >= since && isWanted(one.kind, one.action, one));
  }

  #localPage(client: Client, { after = 0, part, since, filter }: MissedRequest): Promise<PastPage> {
    const { archive } = this.#options;
    const sinceMs = timestampIn(since ?? '') ?? 0;
    const isWanted = isWantedBy(client, filter);
    const from = since === undefined ? { after, part } : archive.placeAt(sinceMs);
    return this.#read(from, (event) => event.at >= sinceMs && isWanted(event));
  }

  /** Reads one page from memory, or from the archive if `from` is older. The archive is searched until an event matches or time is up. */
  async #read(from: RecordPlace, accepts: (event: PlacedEvent) => boolean): Promise<PastPage> {
    const { archive, clock } = this.#options;
    const deadline = clock.now() + searchTimeoutMs;
    let place = from;
    let isWhole = true;
    for (;;) {
      const isRecent = this.#feed.hasEventsAfter(place);
      const archived = isRecent
        ? undefined
        : await archive.read(place, limits.clientEventsPerResponse);
      if (archived === undefined)
        return toPastPage(this.#feed.after(place, accepts), isWhole && isRecent);
      isWhole &&= archived.isWhole;
      place = archived.next;
      const events = archived.items.filter(accepts);
      if (events.length > 0 || clock.now() > deadline)
        return toPastPage({ events, next: place, isMore: true }, isWhole);
    }
  }
}

/** Returns a predicate that accepts the events that the client may receive and that the filter selects. */
export function isWantedBy(
  client: Client,
  filter: EventFilter = {},
): (event: PlacedEvent) => boolean {
  const permitted = eventPatternsOf(client);
  return ({ kind, stack = subjects.noStack, name, action, data }) => {
    const isPermitted = permitted.some(
      (one) => matches(one.kind, kind) && matches(one.stack, stack) && matches(one.name, name),
    );
    return isPermitted && matchesFilter(filter, { type: `natswarm.${kind}.${action}`, data });
  };
}

const matches = (pattern: string, token: string): boolean => pattern === '*' || pattern === token;

const toPastPage = ({ events, next, isMore }: EventPage, isWhole: boolean): PastPage => ({
  isWhole,
  isMore,
  next,
  events: events.map(toClientEvent),
});

const isPastPage = (value: unknown): value is PastPage =>
  Array.isArray(plainFields(value)?.['events']);

/** Orders pages by the time of their first event, so that the longest history comes first. An empty page comes last. */
const byFirstEventTime = (a: PastPage, b: PastPage): number =>
  Date.parse(a.events[0]?.time ?? '9999-12-31') - Date.parse(b.events[0]?.time ?? '9999-12-31');
