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

/**
 * Returns the record after one more probe, which had the result `seen` and took `tookMs`. A probe ends in one of three ways:
 * - A response: the state becomes `given`.
 * - A promptly closed connection, from a task that has never responded: the second one in a row makes the state `unknown`.
 * - Silence, which is every other failure: the state is `awaited`, or `given` if the task has responded before, until it is `overdue`.
 */
export function afterProbe(before: ProbeRecord, seen: ProbeResult, tookMs: number): ProbeRecord {
  const { port, isServerUp } = before.response;
  if (seen === 'response') {
    const restMs = Math.min(Math.max(timeMs.every, tookMs * restFactor), timeMs.rarest);
    return { response: { port, state: 'given' }, restMs, failed: undefined };
  }

  // Once a task has responded, closing the connection cannot be its design, so that counts as silence.
  const hadResponded = before.failed?.hadResponded ?? before.response.state === 'given';
  const mayCloseByDesign = tookMs < promptCloseMsMax && !hadResponded;
  const result = mayCloseByDesign ? seen : 'silence';
  const isRepeat = before.failed?.result === result;
  const failingMs = tookMs + (isRepeat ? before.failed.ms + before.restMs : 0);
  // The pause grows with the duration of the failure, up to about the regular interval.
  const restMs = Math.min(timeMs.retry + failingMs / 4, timeMs.every + 2 * tookMs);
  const record = { ...before, restMs, failed: { result, ms: failingMs, hadResponded } };

  if (result === 'closed')
    return isRepeat ? { ...record, response: { port, state: 'unknown', isClosed: true } } : record;

  const isOverdue = failingMs >= timeMs.overdue || before.response.state === 'overdue';
  const stateUntilOverdue = hadResponded ? 'given' : 'awaited';
  const state = isOverdue ? 'overdue' : stateUntilOverdue;
  return { ...record, response: { port, state, ...(isServerUp && { isServerUp }) } };
}
