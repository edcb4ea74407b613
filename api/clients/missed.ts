import type { BusMessage } from '../../bus/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { ownerOf } from '../../domain/orchestration/sessions/client-identity.ts';
import { heardBy } from '../../domain/interface/clients/rights.ts';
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
import type { PastPage, PastQuestion } from '../watch/past.ts';
import type { EventFeed, EventPage, PlacedEvent } from './event-feed.ts';
import { toldEvent } from './event-feed.ts';
import type { ClientFrontOptions } from './ports.ts';

type Asked = RequestOf<'event.missed'> & { readonly filter?: EventFilter };

/** How long another manager may take to respond, ms. */
const othersMs = 5_000;
/** How long the archive is searched for one response, ms. A client that receives few events may therefore get empty pages. */
const lookMs = 2_000;

/** Returns the events that a client has missed: from memory, from this manager's archive, or from another manager. */
export class MissedEvents {
  readonly #options: ClientFrontOptions;
  readonly #feed: EventFeed;

  constructor(options: ClientFrontOptions, feed: EventFeed) {
    this.#options = options;
    this.#feed = feed;
  }

  /**
   * Handles `event.missed`: returns one page of past events, and the index of the state that was read.
   * @param reads the client's expensive reads. Requests wait for a leader before they queue there, or they would pile up without one
   */
  async answer(
    client: Client,
    asked: Asked,
    reads: Queue,
  ): Promise<{ readonly result: PastPage; readonly index: number }> {
    // only other managers may have the last records of a lost leader
    const { index } = await this.#options.manager.read();
    return { result: await reads.run(() => this.#page(client, asked)), index };
  }

  /**
   * Returns the oldest events that a consumer has not acknowledged. If there are none and its position has dropped out of memory, the
   * position is advanced past the unwanted events. Otherwise a consumer of rare events would search the archive, and get a gap when the
   * archive expires.
   */
  async pending(client: Client, name: string, state: ConsumerState): Promise<PastPage> {
    const { position, filter } = state;
    const page = await this.#page(client, { ...position, filter });
    if (page.events.length === 0 && page.isWhole && !this.#feed.knows(position)) {
      const note = { client: client.id, name, seen: { position, filter }, emptyUpTo: page.next };
      await this.#options.manager.command('consumer.note', note);
    }
    return page;
  }

  /** Responds to another manager that lacks some events, because it started later or was disconnected. */
  async answerManager({ body, reply }: BusMessage): Promise<void> {
    const { client: id, allow, asked } = plainFields(body) ?? {};
    // a manager that has just started may be behind the other one
    const owner = ownerOf(await this.#options.manager.read(), String(id));
    // a task has the permissions of its own version of the service
    const Allow = Array.isArray(allow) ? allow.map(String) : owner?.spec.Allow;
    const client = owner && { ...owner, spec: { ...owner.spec, Allow: Allow ?? [] } };
    reply?.(client && (await this.#known(client, plainFields(asked) ?? {})));
  }

  async #page(client: Client, asked: Asked): Promise<PastPage> {
    const own = await this.#known(client, asked);
    return own.isWhole ? own : this.#bestKnown(own, client, asked);
  }

  /**
   * Queries the other managers, and returns the first page without a gap, or else the page that reaches back furthest. Throws `Unavailable`
   * rather than report a gap while a reachable manager, which may have the events, has not responded.
   */
  async #bestKnown(own: PastPage, client: Client, asked: Asked): Promise<PastPage> {
    const { bus, manager, nodeId } = this.#options;
    const others = [...manager.view().managers()].filter(({ id }) => id !== nodeId);
    const body = { client: client.id, allow: client.spec.Allow, asked };
    const known = [own];
    const silent: Node[] = [];
    const whole = async (other: Node): Promise<PastPage> => {
      const answer = await bus
        .request(subjects.manager(other.id, 'missed'), body, othersMs)
        .catch(() => {
          silent.push(other);
        });
      if (isMissed(answer) && answer.isWhole) return answer;
      if (isMissed(answer)) known.push(answer);
      throw new Error('incomplete');
    };
    return Promise.any(others.map(whole)).catch(() => {
      if (silent.some(({ manager: place }) => place?.reachability === 'reachable'))
        throw new Fault('Unavailable', 'a manager that may have older events has not responded');
      return known.toSorted(byBegin)[0] ?? own;
    });
  }

  /** Returns one page of this manager's history without a permission check, for the dashboard and for consumer lag. */
  all({ since, after, isWanted }: PastQuestion): Promise<PastPage> {
    const from = after ?? this.#options.archive.placeAt(since);
    return this.#read(from, (one) => one.at >= since && isWanted(one.kind, one.action, one));
  }

  #known(client: Client, { after = 0, part, since, filter }: Asked): Promise<PastPage> {
    const { archive } = this.#options;
    const sinceMs = timestampIn(since ?? '') ?? 0;
    const isWanted = isWantedBy(client, filter);
    const from = since === undefined ? { after, part } : archive.placeAt(sinceMs);
    return this.#read(from, (event) => event.at >= sinceMs && isWanted(event));
  }

  async #read(from: RecordPlace, isHeard: (event: PlacedEvent) => boolean): Promise<PastPage> {
    const { archive, clock } = this.#options;
    const end = clock.now() + lookMs;
    let place = from;
    let isWhole = true;
    for (;;) {
      const isRecent = this.#feed.knows(place);
      const old = isRecent ? undefined : await archive.read(place, limits.clientEventsAnswered);
      if (old === undefined) return told(this.#feed.after(place, isHeard), isWhole && isRecent);
      isWhole &&= old.isWhole;
      place = old.next;
      const events = old.items.filter(isHeard);
      if (events.length > 0 || clock.now() > end)
        return told({ events, next: place, isMore: true }, isWhole);
    }
  }
}

/** Returns a predicate that accepts the events that the client may receive and that the filter selects. */
export function isWantedBy(
  client: Client,
  filter: EventFilter = {},
): (event: PlacedEvent) => boolean {
  const heard = heardBy(client);
  return ({ kind, stack = subjects.noStack, name, action, data }) =>
    heard.some(
      (one) => matches(one.kind, kind) && matches(one.stack, stack) && matches(one.name, name),
    ) && matchesFilter(filter, { type: `natswarm.${kind}.${action}`, data });
}

const matches = (pattern: string, token: string): boolean => pattern === '*' || pattern === token;

const told = ({ events, next, isMore }: EventPage, isWhole: boolean): PastPage => ({
  isWhole,
  isMore,
  next,
  events: events.map(toldEvent),
});

const isMissed = (value: unknown): value is PastPage =>
  Array.isArray(plainFields(value)?.['events']);

/** Orders pages by the time of their first event, so that the longest history comes first. An empty page comes last. */
const byBegin = (a: PastPage, b: PastPage): number =>
  Date.parse(a.events[0]?.time ?? '9999-12-31') - Date.parse(b.events[0]?.time ?? '9999-12-31');
