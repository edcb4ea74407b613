import type { PortResponse, ProbeResult } from '../model/sockets.ts';
import { shortenedInTests } from '../common/test-waits.ts';

/** What the HTTP probes of one port of a routed task have shown. */
export interface ProbeRecord {
  /**
   * The result to report. Its state is `given` if the task responds, `awaited` if it has not yet, `overdue` if it has been silent for too
   * long, and `unknown` if it closes the connections, which may be by design.
   */
  readonly response: PortResponse;
  /** The pause until the next probe. */
  readonly restMs: number;
  /** How long the probes have failed in the same way. Time without a proxy does not count. */
  readonly failed?:
    | Readonly<{ result: ProbeResult; ms: number; hadResponded: boolean }>
    | undefined;
}

/**
 * `retry` is the first pause after a failure. `every` and `rarest` bound the pause after a response. Silence becomes an error after
 * `overdue`.
 */
const timeMs = {
  retry: 2_000,
  every: shortenedInTests(60_000),
  rarest: 600_000,
  overdue: shortenedInTests(120_000),
} as const;
/** The pause as a multiple of a probe's duration, so that probes take at most about a fiftieth of the application's time. */
const restFactor = 50;
/** A connection that is closed after this time counts as silence: the server has given up waiting for its application. */
const promptCloseMsMax = 10_000;

/** Returns the record after one more probe, which had the result `seen` and took `tookMs`. */
export function afterProbe(last: ProbeRecord, seen: ProbeResult, tookMs: number): ProbeRecord {
  const { port, isServerUp } = last.response;
  if (seen === 'response') {
    const restMs = Math.min(Math.max(timeMs.every, tookMs * restFactor), timeMs.rarest);
    return { response: { port, state: 'given' }, restMs, failed: undefined };
  }
  // Once a task has responded, closing the connection cannot be its design, so that counts as silence.
  const hadResponded = last.failed?.hadResponded ?? last.response.state === 'given';
  const result = tookMs < promptCloseMsMax && !hadResponded ? seen : 'silence';
  const isRepeat = last.failed?.result === result;
  const ms = tookMs + (isRepeat ? last.failed.ms + last.restMs : 0);
  // The pause grows with the duration of the failure, up to about the regular interval.
  const restMs = Math.min(timeMs.retry + ms / 4, timeMs.every + 2 * tookMs);
  const next = { ...last, restMs, failed: { result, ms, hadResponded } };
  if (result === 'closed')
    return isRepeat ? { ...next, response: { port, state: 'unknown', isClosed: true } } : next;
  const isOverdue = ms >= timeMs.overdue || last.response.state === 'overdue';
  const state = isOverdue ? 'overdue' : hadResponded ? 'given' : 'awaited';
  return { ...next, response: { port, state, ...(isServerUp && { isServerUp }) } };
}
