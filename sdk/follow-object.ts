import { sameData } from '../domain/same-data.ts';
import { hasCode } from './errors.ts';
import { type ChangeEvent, type EventOptions, gap } from './events.ts';
import type { BusAnswer } from './link.ts';

/** What it takes to follow an object. */
export interface SwarmReader {
  askUntil(operation: string, body: object, signal?: AbortSignal): Promise<BusAnswer>;
  events(options: EventOptions): AsyncGenerator<ChangeEvent, void>;
}

/** One read of an object. */
export interface Reading<View> {
  readonly view: View;
  /** The state was at least as new as this record. */
  readonly index: number;
  /** Whether an event with this data may have changed the view. */
  readonly isAbout: (data: EventSubject) => boolean;
  /** The view may change without an event. */
  readonly needsPolling?: boolean;
  /** The view looks like a success, but it is too early to tell for this time, ms. */
  readonly unprovenMs?: number | undefined;
}

export interface EventSubject {
  readonly id?: string;
  readonly name?: string;
  readonly service?: { readonly name: string };
}

/** Changes within this time are read together, ms. */
const settleMs = 100;
export const pollMs = 1_000;

/** Undefined if the object does not exist. */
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
  const end = new AbortController();
  const stop = (): void => end.abort();
  signal?.addEventListener('abort', stop);
  if (signal?.aborted) stop();
  let isChanged = false;
  let isEnded = false;
  let wake = (): void => undefined;
  const listen = async (after: number): Promise<void> => {
    const events = swarm.events({ after, awaitsLeader, signal: end.signal });
    for await (const { type, index, data } of events) {
      const isNews = last && index >= last.index && last.isAbout(data as EventSubject);
      if (type !== gap && !isNews) continue;
      isChanged = true;
      wake();
    }
  };
  const listening = listen(last.index);
  const onEnd = (): void => {
    isEnded = true;
    wake();
  };
  listening.then(onEnd, onEnd);
  try {
    for (;;) {
      if (!isChanged && !isEnded)
        await new Promise<void>((resolve) => {
          const timer = last?.needsPolling ? setTimeout(resolve, pollMs) : undefined;
          wake = () => {
            clearTimeout(timer);
            resolve();
          };
        });
      if (isChanged) await new Promise((resolve) => setTimeout(resolve, settleMs));
      // rejects if the stream has failed
      if (isEnded) return await listening;
      const isPoll = !isChanged;
      isChanged = false;
      const before: R = last;
      last = await read();
      if (last === undefined) return;
      if (!isPoll || !sameData(before.view, last.view)) yield last;
    }
  } finally {
    signal?.removeEventListener('abort', stop);
    stop();
  }
}
