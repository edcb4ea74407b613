import { sameData } from '../domain/common/same-data.ts';
import { hasCode } from './errors.ts';
import { type EventSource, type Listener, listenTo, type Topic } from './event-router.ts';
import type { BusAnswer } from './link.ts';

/** What it takes to follow an object. */
export interface SwarmReader extends EventSource {
  askUntil(operation: string, body: object, signal?: AbortSignal): Promise<BusAnswer>;
}

/** One read of an object. */
export interface Reading<View> {
  readonly view: View;
  /** The view reflects the cluster state at least up to this log index. */
  readonly index: number;
  /** Selects the events that may change the view. */
  readonly topic: Topic;
  /** The view may change without an event. */
  readonly needsPolling?: boolean;
  /** Set if the view appears successful, but has to stay so for this much longer to count, ms. */
  readonly unprovenMs?: number | undefined;
}

/** Changes within this time are read together, ms. */
const settleMs = 100;
export const pollMs = 1_000;

/** Resolves with the result of a read, or with undefined if the object does not exist. */
export const ifFound = <T>(read: Promise<T>): Promise<T | undefined> =>
  read.catch((error: unknown) => {
    if (hasCode(error, 'NotFound')) return undefined;
    throw error;
  });

/**
 * Reads an object now and after each change, until it is removed, the connection closes or the signal aborts. Events only signal that the
 * object may have changed; the view always comes from `read`. A view that can change without an event is also polled.
 */
export async function* followObject<R extends Reading<unknown>>(
  swarm: SwarmReader,
  read: () => Promise<R | undefined>,
  {
    signal,
    awaitsLeader,
  }: { readonly signal: AbortSignal | undefined; readonly awaitsLeader: boolean },
): AsyncGenerator<R, void> {
  let latest = await read();
  if (latest === undefined) return;
  yield latest;
  if (signal?.aborted) return;

  const trigger = new ReadTrigger();
  // An event that is older than the latest read is ignored. Without an index, events may have been lost, so a read is always due.
  const onChange = (index = Infinity): void => {
    if (latest === undefined || index < latest.index) return;
    trigger.markChanged();
  };
  const onEnd: Listener['onEnd'] = (failure) => trigger.end(failure);
  const listen = ({ topic, index: after }: R): (() => void) =>
    listenTo(swarm, awaitsLeader, { topic, after, onChange, onEnd });
  let stopListening = listen(latest);
  const stop = (): void => {
    stopListening();
    trigger.end();
  };
  signal?.addEventListener('abort', stop);
  try {
    for (;;) {
      if (!trigger.isChanged && !trigger.hasEnded) await trigger.sleep(latest);
      if (trigger.isChanged) await new Promise((resolve) => setTimeout(resolve, settleMs));
      if (trigger.failure) throw trigger.failure.error;
      if (trigger.hasEnded) return;

      const isPoll = !trigger.isChanged;
      trigger.isChanged = false;
      const previous: R = latest;
      latest = await read();
      if (latest === undefined) return;
      // The name may refer to another object by now, such as a new node with the same hostname, which has other events.
      if (latest.topic !== previous.topic && !trigger.hasEnded) {
        stopListening();
        stopListening = listen(latest);
      }
      // A read after an event is always yielded, and a poll only if it has found a difference.
      if (!isPoll || !sameData(previous.view, latest.view)) yield latest;
    }
  } finally {
    signal?.removeEventListener('abort', stop);
    stopListening();
  }
}

/** Records what has happened since the last read of `followObject`, and wakes its loop. */
class ReadTrigger {
  /** Set when an event has arrived. The loop clears it before each read. */
  isChanged = false;
  /** Set for good when the event stream has ended or the caller has aborted. */
  hasEnded = false;
  /** The error with which the event stream has ended, if any. */
  failure: { readonly error: unknown } | undefined;
  #wake = (): void => undefined;

  markChanged(): void {
    this.isChanged = true;
    this.#wake();
  }

  /** Ends the loop. Only the first call decides whether that is a failure. */
  end(failure?: { readonly error: unknown }): void {
    if (!this.hasEnded) this.failure = failure;
    this.hasEnded = true;
    this.#wake();
  }

  /** Resolves at the next `markChanged` or `end`. If the reading needs polling, it resolves after `pollMs` at the latest. */
  sleep({ needsPolling }: Reading<unknown>): Promise<void> {
    return new Promise((resolve) => {
      const timer = needsPolling ? setTimeout(resolve, pollMs) : undefined;
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}
