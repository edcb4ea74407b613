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

/** Reads an object now and after each change, until it is removed, the connection closes or the signal aborts. */
export async function* followObject<R extends Reading<unknown>>(
  swarm: SwarmReader,
  read: () => Promise<R | undefined>,
  {
    signal,
    awaitsLeader,
  }: { readonly signal: AbortSignal | undefined; readonly awaitsLeader: boolean },
): AsyncGenerator<R, void> {
  let last = await read();
  if (last === undefined) return;
  yield last;
  let isChanged = false;
  let end: { readonly failure?: { readonly error: unknown } | undefined } | undefined;
  let wake = (): void => undefined;
  // An event that is older than the last read is ignored. Without an index, events may have been lost, so a read is always due.
  const onChange = (index = Infinity): void => {
    if (last === undefined || index < last.index) return;
    isChanged = true;
    wake();
  };
  const onEnd: Listener['onEnd'] = (failure) => {
    end ??= { failure };
    wake();
  };
  const listen = ({ topic, index: after }: R): (() => void) =>
    listenTo(swarm, awaitsLeader, { topic, after, onChange, onEnd });
  if (signal?.aborted) return;
  let stopListening = listen(last);
  const stop = (): void => {
    stopListening();
    onEnd();
  };
  signal?.addEventListener('abort', stop);
  try {
    for (;;) {
      // Sleep until the object changes or the stream ends, or until the next poll is due.
      if (!isChanged && !end)
        await new Promise<void>((resolve) => {
          const timer = last?.needsPolling ? setTimeout(resolve, pollMs) : undefined;
          wake = () => {
            clearTimeout(timer);
            resolve();
          };
        });
      if (isChanged) await new Promise((resolve) => setTimeout(resolve, settleMs));
      if (end?.failure) throw end.failure.error;
      if (end) return;
      const isPoll = !isChanged;
      isChanged = false;
      const previous: R = last;
      last = await read();
      if (last === undefined) return;
      // The name may refer to another object by now, such as a new node with the same hostname, which has other events.
      if (last.topic !== previous.topic && !end) {
        stopListening();
        stopListening = listen(last);
      }
      // A read after an event is always yielded, and a poll only if it has found a difference.
      if (!isPoll || !sameData(previous.view, last.view)) yield last;
    }
  } finally {
    signal?.removeEventListener('abort', stop);
    stopListening();
  }
}
