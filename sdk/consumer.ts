import { TokenBucket } from '../domain/common/bucket.ts';
import { errorText } from '../domain/common/errors.ts';
import { matchesFilter } from '../domain/interface/events/filter.ts';
import { gap } from '../domain/model/event-id.ts';
import { limits } from '../domain/common/limits.ts';
import { backoffMs } from '../lib/async.ts';
import { pause } from '../lib/clock.ts';
import { inScope, untilDone } from '../lib/scopes.ts';
import { SwarmError } from './errors.ts';
import { type ChangeEvent, changeEventOf, type EventOptions } from './events.ts';
import { warnOfFilter } from './filter-check.ts';
import { Lease, type LeaseOptions, type Tenure } from './lease.ts';
import type { ClientLink } from './link.ts';
import type { TypeSelector } from './types.ts';

/**
 * The options of a durable consumer: a named event reader whose position the managers store. If several copies of a program run it, the
 * "holder" of its lease handles the events, and the other copies stand by.
 */
export interface ConsumeOptions<Selector extends TypeSelector = TypeSelector>
  extends Pick<EventOptions<Selector>, 'types' | 'services' | 'stacks'>,
    LeaseOptions {
  /** Where a new consumer starts: the `index` of a list, or an event's ID. By default it starts now. An existing one keeps its position. */
  readonly after?: number | string | undefined;
  /** Ends the consumer after the event that is being handled. */
  readonly signal?: AbortSignal | undefined;
  /** Called when this copy becomes the holder or a standby. The consumer exists from the first call on. */
  readonly onRole?: ((role: 'holder' | 'standby') => void) | undefined;
}

/** What a handler receives besides the event. */
export interface Delivery {
  /** The number of this attempt: 1 at first, and higher after failures. */
  readonly attempt: number;
  /** Aborts when the consumer is ended, or when another copy may have taken over. */
  readonly signal: AbortSignal;
}

/** Handles one event. If it throws or rejects, it is called again with the same event after a pause. */
export type EventHandler<Event = ChangeEvent> = (event: Event, delivery: Delivery) => unknown;

interface Page {
  readonly events: readonly Omit<ChangeEvent, 'index'>[];
  readonly isMore: boolean;
}

const retries = { firstMs: 250, maxMs: 30_000 } as const;
const pullWaitMs = 5_000;
/** The budget for requesting the next page of events without a pause: once every 2 s. */
const quickPages = { burst: 1, perS: 0.5 } as const;
/** Once the quick pages are used up, events accumulate for up to twice this time, so that consumers do not slow down commands, ms. */
const gatherMs = 500;
/**
 * The budget for acknowledging events one by one, since each acknowledgement is a write to the state log. In a page that exceeds it, the
 * events that were handled within `combinedMs` share one.
 */
const singleAcks = { burst: 16, perS: 1 } as const;
const combinedMs = 5;
/** How long a consumer that is ending waits for the managers to confirm its last acknowledgement, ms. */
const lastAckMs = 5_000;

/**
 * One program's instance of a durable consumer. It handles events while it holds the consumer's lease, and stands by otherwise.
 *
 * The holder repeats three steps: it pulls a page of events, passes them to the handler in order, and acknowledges them. An acknowledgement
 * advances the position that the managers store, so the next holder repeats whatever was handled but not acknowledged.
 */
export class Consumer {
  readonly #link: ClientLink;
  readonly #name: string;
  readonly #options: ConsumeOptions;
  readonly #handler: EventHandler;
  readonly #lease: Lease;
  readonly #quickPageBudget: TokenBucket;
  readonly #singleAckBudget: TokenBucket;
  /** The last event that was handled, until the managers have its acknowledgement. */
  #unacknowledged: string | undefined;

  constructor(link: ClientLink, name: string, options: ConsumeOptions, handler: EventHandler) {
    const { types, services, stacks, after, leaseMs } = options;
    this.#link = link;
    this.#name = name;
    this.#options = options;
    this.#handler = handler;
    this.#quickPageBudget = new TokenBucket(quickPages, link.clock.now());
    this.#singleAckBudget = new TokenBucket(singleAcks, link.clock.now());
    const request = { id: name, types, services, stacks, after, leaseMs };
    this.#lease = new Lease(link, 'consumer', request);
  }

  /**
   * Runs the consumer. Resolves when the scope has ended and the lease is released. Rejects if the managers refuse the consumer or the
   * client.
   */
  async run(scope: AbortSignal): Promise<void> {
    const { onRole } = this.#options;
    try {
      const isHolder = await this.#lease.decided(scope);
      if (!isHolder && !scope.aborted) onRole?.('standby');
      warnOfFilter(this.#link, this.#options, scope);
      for (;;) {
        const tenure = await this.#lease.acquire(scope);
        if (tenure === undefined) return;
        onRole?.('holder');
        await inScope([scope, tenure.signal], (signal) => this.#deliver({ ...tenure, signal }));
        if (!scope.aborted) onRole?.('standby');
      }
    } finally {
      // The scope has usually ended by now, so the last acknowledgement gets a scope of its own, with a time limit.
      await untilDone(new AbortController().signal, (ackScope) =>
        Promise.race([this.#acknowledge(ackScope), pause(this.#link.clock, lastAckMs, ackScope)]),
      ).catch(() => {
        // the next holder repeats these events
      });
      await this.#lease.release();
    }
  }

  /** Fetches, handles and acknowledges events during one tenure, that is, one uninterrupted time as the lease's holder. */
  async #deliver(tenure: Tenure): Promise<void> {
    const { signal } = tenure;
    const { clock } = this.#link;
    while (!signal.aborted)
      try {
        // First acknowledge what an earlier tenure has left, so that it is not handled again.
        await this.#acknowledge(signal);
        const { events, isMore } = await this.#pull(signal);
        await this.#handleAll(events, tenure);
        await this.#acknowledge(signal);
        // The consumer has caught up, but events keep trickling in. The pause lets them accumulate into larger pages.
        const isTrickling = !isMore && events.length > 0;
        const shouldGather = isTrickling && !this.#quickPageBudget.take(1, clock.now());
        if (shouldGather) await pause(clock, gatherMs * (1 + this.#lease.spread), signal);
      } catch (error) {
        const hasLostLease = error instanceof SwarmError && error.reason === 'not-holder';
        if (!hasLostLease && !signal.aborted) throw error;
        // The lease detects the loss at its next renewal.
        await pause(clock, gatherMs, signal);
      }
  }

  async #pull(signal: AbortSignal): Promise<Page> {
    return (await this.#request('pull', { waitMs: pullWaitMs }, signal)) as Page;
  }

  /** Handles a page's events in order. It acknowledges each event singly while the budget `singleAcks` lasts, and otherwise in groups. */
  async #handleAll(events: Page['events'], tenure: Tenure): Promise<void> {
    const { clock } = this.#link;
    let groupStartedAt = clock.now();
    const acksEachEvent = this.#singleAckBudget.spend(events.length, groupStartedAt);
    for (const event of events) {
      const isHandled = await this.#handle(changeEventOf(event), tenure);
      if (!isHandled) return;
      this.#unacknowledged = event.id;
      const isAckDue = acksEachEvent || clock.now() - groupStartedAt >= combinedMs;
      if (!isAckDue) continue;
      await this.#acknowledge(tenure.signal);
      groupStartedAt = clock.now();
    }
  }

  /** Repeats the handler until it succeeds. Returns false if the tenure ends first. */
  async #handle(event: ChangeEvent, { signal, isHeld }: Tenure): Promise<boolean> {
    const { clock, warn } = this.#link;
    // A gap event reports lost events. It reaches the handler only if `types` selects it.
    if (event.type === gap && !matchesFilter({ types: this.#options.types }, event)) {
      warn(`consumer ${this.#name} has lost events: they expired before it could handle them`);
      return true;
    }
    for (let attempt = 1; isHeld() && !signal.aborted; attempt++)
      try {
        await this.#handler(event, { attempt, signal });
        return true;
      } catch (error) {
        if (signal.aborted) return false;
        const waitMs = backoffMs(retries, attempt);
        const text = errorText(error);
        warn(
          `consumer ${this.#name} failed on ${event.type} ${event.id} (attempt ${attempt}), and retries in ${waitMs / 1_000} s: ${text}`,
        );
        await this.#acknowledge(signal);
        // The managers are told of the failure too. The "-" stands in for an empty error text.
        const report = { event: event.id, error: text.slice(0, limits.clientEventTextMax) || '-' };
        await this.#request('fail', report, signal);
        await pause(clock, waitMs, signal);
      }
    return false;
  }

  async #acknowledge(signal: AbortSignal): Promise<void> {
    if (this.#unacknowledged === undefined) return;
    await this.#request('ack', { event: this.#unacknowledged }, signal);
    this.#unacknowledged = undefined;
  }

  async #request(verb: string, fields: object, signal: AbortSignal): Promise<unknown> {
    const link = this.#link;
    const body = { id: this.#name, holder: this.#lease.holder, ...fields };
    const send = () => link.request(`consumer.${verb}`, body);
    return (await link.withLeader(() => link.retry(send, signal), signal)).result;
  }
}
