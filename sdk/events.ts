import type { Msg } from '@nats-io/nats-core';
import type { ClientLink } from './link.ts';

/** A cluster state change. */
export interface ChangeEvent {
  /** `generation.index.part`. IDs increase monotonically and are identical on all managers. */
  readonly id: string;
  /** The state log index. Pass it to `events` as `after` to resume. */
  readonly index: number;
  /** For example `natswarm.task.running` or `natswarm.service.updated`. `natswarm.gap` means that events were lost: list the objects again. */
  readonly type: string;
  readonly time: string;
  readonly data: Readonly<Record<string, unknown>>;
}

export interface EventOptions {
  /**
   * Start after this log index, taken from a list or from the last event received. By default the stream has only new events or, if
   * `isFollowing` is false, the whole retained history.
   */
  readonly after?: number;
  /** Start at this time. An alternative to `after`. */
  readonly since?: Date;
  /** Keep streaming new events. Default: true. */
  readonly isFollowing?: boolean;
  readonly signal?: AbortSignal;
}

/** A record, or one of its changes. */
interface Place {
  readonly after: number;
  readonly part?: number;
}

interface Missed {
  readonly isWhole: boolean;
  readonly isMore: boolean;
  readonly next: Place;
  readonly events: readonly Omit<ChangeEvent, 'index'>[];
}

/** The event type that signals lost events. */
export const gap = 'natswarm.gap';

/** Sent by a new leader: the previous one may have sent nothing of its last changes. */
const leaderSubject = 'natswarm.v1.leader';
/** Limit for events that wait for a slow reader. Managers remember more, and can be asked for them. */
const waitingMax = 10_000;

/**
 * Streams cluster events in order and without duplicates, across reconnects and leader changes. Missed events are replayed; if no manager
 * retains them, the stream yields `natswarm.gap`.
 */
export async function* followEvents(
  link: ClientLink,
  options: EventOptions,
): AsyncGenerator<ChangeEvent, void> {
  try {
    yield* follow(link, options);
  } catch (error) {
    if (options.signal?.aborted !== true) throw error;
  }
}

async function* follow(
  link: ClientLink,
  { after, since, isFollowing = true, signal }: EventOptions,
): AsyncGenerator<ChangeEvent, void> {
  const { result, index } = await link.askAgain('client.self', {}, signal);
  const place = { after: after ?? (isFollowing ? index : 0) };
  const begin = since === undefined ? place : { since: since.toISOString() };
  if (!isFollowing) {
    yield* missed(link, begin, signal);
    return;
  }

  const queue = new Queue<ChangeEvent | 'look'>(waitingMax, 'look');
  const end = (): void => queue.end();
  const look = (): void => queue.add('look');
  signal?.addEventListener('abort', end, { once: true });
  const heard = (result as { readonly Events: readonly string[] }).Events;
  const ends = [
    ...heard.map((subject) => link.hear(subject, (message) => queue.add(eventIn(message)))),
    link.hear(leaderSubject, look),
    link.onReturn(look),
    link.onClose(end),
  ];
  look();
  let last: Place | undefined;
  try {
    for await (const next of queue)
      if (next !== 'look') {
        if (last !== undefined && !isBehind(next, last)) continue;
        last = placeOf(next);
        yield next;
      } else {
        last = yield* missed(link, last ?? begin, signal);
      }
  } finally {
    signal?.removeEventListener('abort', end);
    for (const stop of ends) stop();
  }
}

/** The events behind a place or since a time. Returns where they end. */
async function* missed(
  link: ClientLink,
  from: Place | { readonly since: string },
  signal: AbortSignal | undefined,
): AsyncGenerator<ChangeEvent, Place> {
  for (let asked: object = from; ; ) {
    const { result } = await link.askAgain('event.missed', asked, signal);
    const { isWhole, isMore, next, events } = result as Missed;
    const before = events[0] === undefined ? next.after : numbersIn(events[0].id).index - 1;
    if (!isWhole) yield { id: '', index: before, type: gap, time: '', data: {} };
    for (const event of events) yield { ...event, index: numbersIn(event.id).index };
    if (!isMore) return next;
    asked = next;
  }
}

/** `id` is `generation.index.part`. */
function numbersIn(id: string): { readonly index: number; readonly part: number } {
  const [, index = 0, part = 0] = id.split('.').map(Number);
  return { index, part };
}

const placeOf = ({ id }: ChangeEvent): Place => {
  const { index, part } = numbersIn(id);
  return { after: index, part };
};

function isBehind({ id }: ChangeEvent, { after, part: known = Number.POSITIVE_INFINITY }: Place) {
  const { index, part } = numbersIn(id);
  return index > after || (index === after && part > known);
}

function eventIn(message: Msg): ChangeEvent {
  const header = (name: string): string => message.headers?.get(`ce-${name}`) ?? '';
  const id = header('id');
  const { index } = numbersIn(id);
  return { id, index, type: header('type'), time: header('time'), data: message.json() };
}

/** Buffers events for the reader. Beyond the limit, `overflow` replaces them. */
class Queue<T> implements AsyncIterable<T> {
  readonly #max: number;
  readonly #overflow: T;
  #waiting: T[] = [];
  #wake: () => void = () => undefined;
  #isEnded = false;

  constructor(max: number, overflow: T) {
    this.#max = max;
    this.#overflow = overflow;
  }

  add(item: T): void {
    if (this.#waiting.length === this.#max) this.#waiting = [this.#overflow];
    this.#waiting.push(item);
    this.#wake();
  }
  end(): void {
    this.#isEnded = true;
    this.#wake();
  }
  async *[Symbol.asyncIterator](): AsyncGenerator<T, void> {
    while (!this.#isEnded) {
      const next = this.#waiting.shift();
      if (next !== undefined) yield next;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}
