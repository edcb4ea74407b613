import type { BusMessage } from '../../bus/ports.ts';
import { subjects } from '../../bus/subjects.ts';
import { heardBy } from '../../domain/clients/rights.ts';
import { limits } from '../../domain/limits.ts';
import type { Client } from '../../domain/model/client.ts';
import type { RecordPlace } from '../../domain/record-place.ts';
import type { RequestOf } from '../../domain/operations/mod.ts';
import { plainFields } from '../../domain/same-data.ts';
import type { PastPage, PastQuestion } from '../watch/past.ts';
import type { EventFeed, EventPage, PlacedEvent } from './event-feed.ts';
import { toldEvent } from './event-feed.ts';
import type { ClientFrontOptions } from './ports.ts';

type Asked = RequestOf<'event.missed'>;

/** How long another manager may take to answer, ms. */
const othersMs = 5_000;
/** How long the archive is searched for one answer, ms: a client that receives few events may get empty pages. */
const lookMs = 2_000;

/** Returns the events that a client has missed: from memory, from this manager's archive, or from another manager. */
export class MissedEvents {
  readonly #options: ClientFrontOptions;
  readonly #feed: EventFeed;

  constructor(options: ClientFrontOptions, feed: EventFeed) {
    this.#options = options;
    this.#feed = feed;
  }

  async answer(
    client: Client,
    asked: Asked,
  ): Promise<{ readonly result: PastPage; readonly index: number }> {
    // only other managers may have the last records of a lost leader
    const { index } = await this.#options.manager.read();
    const own = await this.#known(client, asked);
    return { result: own.isWhole ? own : await this.#bestKnown(own, client, asked), index };
  }

  /** Answers another manager that does not know all of the events: it started later, or was disconnected. */
  async answerManager({ body, reply }: BusMessage): Promise<void> {
    const { client: id, asked } = plainFields(body) ?? {};
    // a manager that has just started may be behind the other one
    const view = await this.#options.manager.read();
    const client = view.get('client', String(id));
    reply?.(client && (await this.#known(client, plainFields(asked) ?? {})));
  }

  async #bestKnown(own: PastPage, client: Client, asked: Asked): Promise<PastPage> {
    const { bus, manager, nodeId } = this.#options;
    const others = [...manager.view().managers()].filter(({ id }) => id !== nodeId);
    const answers = await Promise.all(
      others.map(({ id }) =>
        bus
          .request(subjects.manager(id, 'missed'), { client: client.id, asked }, othersMs)
          .catch(() => undefined),
      ),
    );
    const known = [own, ...answers.filter(isMissed)];
    return known.find(({ isWhole }) => isWhole) ?? known.toSorted(byBegin)[0] ?? own;
  }

  /** Everything that this manager knows, for the live page. */
  all({ since, after, isWanted }: PastQuestion): Promise<PastPage> {
    const from = after ?? this.#options.archive.placeAt(since);
    return this.#read(from, ({ at, kind, action }) => at >= since && isWanted(kind, action));
  }

  #known(client: Client, { after = 0, part, since }: Asked): Promise<PastPage> {
    const { archive } = this.#options;
    const sinceMs = since === undefined ? 0 : Date.parse(since);
    const heard = heardBy(client);
    const isHeard = ({ at, kind, stack = subjects.noStack, name }: PlacedEvent): boolean =>
      at >= sinceMs &&
      heard.some(
        (one) => matches(one.kind, kind) && matches(one.stack, stack) && matches(one.name, name),
      );
    return this.#read(since === undefined ? { after, part } : archive.placeAt(sinceMs), isHeard);
  }

  async #read(from: RecordPlace, isHeard: (event: PlacedEvent) => boolean): Promise<PastPage> {
    const { archive, now } = this.#options;
    const end = now() + lookMs;
    let place = from;
    let isWhole = true;
    for (;;) {
      const isRecent = this.#feed.knows(place);
      const old = isRecent ? undefined : await archive.read(place, limits.clientEventsAnswered);
      if (old === undefined) return told(this.#feed.after(place, isHeard), isWhole && isRecent);
      isWhole &&= old.isWhole;
      place = old.next;
      const events = old.items.filter(isHeard);
      if (events.length > 0 || now() > end)
        return told({ events, next: place, isMore: true }, isWhole);
    }
  }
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

/** An earlier first event means a longer memory; an empty answer comes last. */
const byBegin = (a: PastPage, b: PastPage): number =>
  Date.parse(a.events[0]?.time ?? '9999-12-31') - Date.parse(b.events[0]?.time ?? '9999-12-31');
