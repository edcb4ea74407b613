/** Follows the state while the page is visible, and reconnects when the stream ends. */

import { HttpError } from '../../lib/http-error.ts';
import type { Access, Line } from '../model/protocol.ts';
import type { Server } from './server.ts';
import { fromWhole, type State, withChanges } from '../model/state.ts';
import type { Connection } from '../model/verdict.ts';

/** After this long without a line, the connection counts as dead, ms. The server sends more often, even while the daemon is unreachable. */
export const SILENCE_MS = 25_000;
/** The pauses before reconnecting, in seconds. The last one is repeated. */
const RETRY_PAUSES_S = [1, 2, 5];

/** The callbacks that receive what the stream reports. */
export interface StreamListener {
  /**
   * Receives a new state.
   * @param ageMs how long ago the daemon sent it
   */
  state(state: State, ageMs: number): void;
  access(access: Access): void;
  connection(connection: Connection): void;
}

export interface Timing {
  readonly now: () => number;
  /** Waits for `ms`. It ends early, without an error, when the signal is aborted. */
  readonly wait: (ms: number, signal: AbortSignal) => Promise<void>;
}

/** Reads the state stream and reconnects, until the signal aborts or the server refuses the token. Returns the last state. */
export async function follow(
  server: Server,
  listener: StreamListener,
  { now, wait }: Timing,
  signal: AbortSignal,
  from?: State,
): Promise<State | undefined> {
  let state = from;
  let lastAt = from === undefined ? undefined : now();
  let failures = 0;
  while (!signal.aborted) {
    // silence ends this connection only
    const silence = new AbortController();
    const connection = AbortSignal.any([signal, silence.signal]);
    let timer = watchSilence(silence, wait);
    try {
      for await (const line of server.lines<Line>(pathAfter(state), connection)) {
        timer.abort();
        timer = watchSilence(silence, wait);
        failures = 0;
        lastAt = now();
        state = take(line, state, listener);
      }
    } catch (error) {
      if (error instanceof HttpError && (error.status === 401 || error.status === 403)) {
        listener.connection({ kind: 'refused', message: error.message });
        return state;
      }
      // invalid data: start with the whole state again
      if (error instanceof HttpError || error instanceof SyntaxError) state = undefined;
    } finally {
      timer.abort();
    }
    if (signal.aborted) break;
    const again = RETRY_PAUSES_S[Math.min(failures, RETRY_PAUSES_S.length - 1)] ?? 5;
    failures += 1;
    listener.connection({ kind: 'offline', again, ...(lastAt !== undefined && { since: lastAt }) });
    await wait(again * 1000, signal);
  }
  return state;
}

const pathAfter = (state: State | undefined): string =>
  state ? `watch?after=${state.index}&stream=${encodeURIComponent(state.stream)}` : 'watch';

/** Aborts `silence` after `SILENCE_MS`. Returns a controller that cancels the timer. */
function watchSilence(silence: AbortController, wait: Timing['wait']): AbortController {
  const timer = new AbortController();
  wait(SILENCE_MS, timer.signal)
    .then(() => {
      if (!timer.signal.aborted) silence.abort();
    })
    .catch(() => {});
  return timer;
}

/** Passes one line of the stream to the listener, and returns the state after it. */
function take(line: Line, state: State | undefined, listener: StreamListener): State | undefined {
  if (line.kind === 'access') {
    listener.access(line);
    return state;
  }
  if (line.kind === 'status') {
    listener.connection({ kind: 'status', status: line });
    return state;
  }
  const changed = line.kind === 'changes' && state ? withChanges(state, line) : state;
  const next = line.kind === 'whole' ? fromWhole(line) : changed;
  if (!next) return undefined;
  listener.state(next, line.kind === 'age' ? line.ms : 0);
  listener.connection({ kind: 'live' });
  return next;
}
