import type { BusOperation, Call } from '../domain/interface/operations/mod.ts';
import { pause, systemClock } from '../lib/clock.ts';
import type { CallOptions, RequestOf } from './types.ts';

export interface Requester {
  request(operation: string, body: object, options?: CallOptions): Promise<unknown>;
}

/**
 * Returns a function that sends operations until the signal aborts. A `signal` among a request's fields is the caller's option, and is not
 * sent.
 */
export const callOf =
  (swarm: Requester, { signal }: CallOptions): Call<BusOperation> =>
  async (name, request) => {
    signal?.throwIfAborted();
    const { signal: _, ...body }: CallOptions = request;
    return (await swarm.request(name, body, { signal })) as never;
  };

/** The fields of an operation, without those that a method takes as parameters. */
export type OptionsOf<Name extends BusOperation, Given extends string = 'id'> = Omit<
  RequestOf<Name>,
  Given
> &
  CallOptions;

/** Yields a result of `read` now and after each interval, until the caller leaves. An abort only ends the pause: `read` has to report it. */
export async function* poll<T>(
  read: () => Promise<T>,
  intervalMs: number | (() => number),
  signal: AbortSignal = new AbortController().signal,
): AsyncGenerator<T, never> {
  for (;;) {
    yield await read();
    const ms = typeof intervalMs === 'number' ? intervalMs : intervalMs();
    if (ms > 0) await pause(systemClock, ms, signal);
  }
}
