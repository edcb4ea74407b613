import * as v from 'valibot';
import { isEventId } from '../../model/event-id.ts';
import { limits } from '../../common/limits.ts';
import { type Definitions, needs, objectOf, takes, text } from './definition.ts';

const word = (form: RegExp, expected: string) =>
  v.pipe(v.string(expected), v.regex(form, expected));
const between = (min: number, max: number) => {
  const expected = `integer from ${min} to ${max}`;
  return v.pipe(
    v.number(expected),
    v.integer(expected),
    v.minValue(min, expected),
    v.maxValue(max, expected),
  );
};
const names = v.pipe(
  v.array(word(/^[\w.*-]{1,128}$/, 'array of names'), 'array'),
  v.maxLength(limits.consumerFilterMax, `array of at most ${limits.consumerFilterMax} names`),
);
const eventId = v.pipe(v.string('event ID'), v.check(isEventId, 'event ID'));

const id = needs(word(/^[\w-]{1,63}$/, '1 to 63 of a-z, A-Z, 0-9, _ and -'), 'its name');
export const holder = needs(
  word(/^[\w.:/@-]{1,128}$/, '1 to 128 of a-z, A-Z, 0-9 and _.:/@-'),
  'a name that only this copy of the program uses',
);
const leaseMs = takes(
  between(limits.leaseMsMin, limits.leaseMsMax),
  `how long a new lease outlives its last renewal; default: ${limits.leaseMsDefault}`,
);
const event = needs(eventId, 'the event’s ID');

const forAnyClient = {
  permission: 'any',
  effect: 'change',
} as const;
const none = v.object({});
const hold = v.object({ Held: v.boolean(), Holder: v.string() });
const optionalText = v.exactOptional(v.string());
const strings = v.optional(v.array(v.string()));

export const holderView = v.object({ ID: v.string(), Task: optionalText, Since: v.string() });
export const consumerView = v.object({
  Name: v.string(),
  Filter: v.object({ types: strings, services: strings, stacks: strings }),
  Holder: v.exactOptional(holderView),
  /** The events that it has not acknowledged, counted up to 10,000. */
  Lag: v.number(),
  OldestEventAt: optionalText,
  StalledSince: optionalText,
  LastGapAt: optionalText,
  Failure: v.exactOptional(
    v.object({ Event: v.string(), Error: v.string(), Attempts: v.number() }),
  ),
});

/**
 * Operations on a client's own consumers and standby actors (docs/bus.md#durable-consumers). A consumer is a stored position in the
 * swarm's events. If several copies of a program run, one holds the lease of a consumer or actor (the holder), and the others stand by.
 */
export const consumerOperations = {
  'consumer.hold': {
    ...forAnyClient,
    summary:
      'create a consumer if it is new, and acquire or renew its lease; `Held` is false for a standby',
    request: {
      id,
      holder,
      leaseMs,
      types: takes(names, 'types of events, or all of a kind: `natswarm.task.*`'),
      services: takes(names, 'only events of these services and their tasks'),
      stacks: takes(names, 'only events of these stacks'),
      after: takes(
        v.union([between(0, Number.MAX_SAFE_INTEGER), eventId], 'index or event ID'),
        'where a new consumer starts; default: now',
      ),
    },
    response: hold,
  },
  'consumer.pull': {
    ...forAnyClient,
    summary: 'the oldest events that the consumer has not acknowledged',
    effect: 'read',
    request: {
      id,
      holder,
      waitMs: takes(
        between(0, limits.consumerWaitMsMax),
        'how long to wait for one; default: 1000',
      ),
    },
    response: v.object({ events: v.array(objectOf()), isMore: v.boolean() }),
  },
  'consumer.ack': {
    ...forAnyClient,
    summary: 'acknowledge an event, and all before it',
    request: { id, holder, event },
    response: none,
  },
  'consumer.fail': {
    ...forAnyClient,
    summary: 'report that an event could not be handled; it stays unacknowledged',
    request: { id, holder, event, error: needs(text, 'the cause, for `natswarm client inspect`') },
    response: none,
  },
  'consumer.release': {
    ...forAnyClient,
    summary: 'give up the lease, so that a standby takes over at once',
    request: { id, holder },
    response: none,
  },
  'consumer.list': {
    ...forAnyClient,
    summary: 'the client’s consumers, with their holders and lag',
    effect: 'read',
    request: {},
    response: v.array(consumerView),
  },
  'consumer.remove': {
    ...forAnyClient,
    summary: 'delete a consumer that has no holder, and its position',
    effect: 'destroy',
    request: { id },
    response: none,
  },
  'actor.hold': {
    ...forAnyClient,
    summary:
      'acquire or renew the lease that lets one copy of a program run a client actor; `Held` is false while another copy has it',
    request: { id, holder, leaseMs },
    response: hold,
  },
  'actor.release': {
    ...forAnyClient,
    summary: 'give up the lease of an actor',
    request: { id, holder },
    response: none,
  },
} satisfies Definitions;
