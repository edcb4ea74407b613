import type { PortResponse, ProbeResult } from '../model/sockets.ts';
import { compact } from '../spec/compact.ts';

/** What the probes of one port have shown. */
export interface ProbeRecord {
  readonly response: PortResponse;
  /** Until the next probe. */
  readonly restMs: number;
  /** How long they have failed in the same way. Time without a proxy does not count. */
  readonly failed?: { readonly result: ProbeResult; readonly ms: number } | undefined;
}

const timeMs = { retry: 2_000, every: 60_000, rarest: 600_000, overdue: 120_000 } as const;
/** Probes take about a fiftieth of a worker's time at most. */
const restFactor = 50;
/** A server that closes later has given up on its application. */
const promptMs = 10_000;

export function afterProbe(last: ProbeRecord, seen: ProbeResult, tookMs: number): ProbeRecord {
  const { port, state, isServerUp, isClosed } = last.response;
  if (seen === 'response') {
    const restMs = Math.min(Math.max(timeMs.every, tookMs * restFactor), timeMs.rarest);
    return { response: { port, state: 'given' }, restMs, failed: undefined };
  }
  const result = tookMs < promptMs ? seen : 'silence';
  const ms = tookMs + (last.failed?.result === result ? last.failed.ms + last.restMs : 0);
  const next = { restMs: Math.min(timeMs.retry + ms / 4, timeMs.every), failed: { result, ms } };
  if (result === 'closed') return { ...next, response: { port, state: 'unknown', isClosed: true } };
  const response: PortResponse =
    ms < timeMs.overdue
      ? compact({ port, state, isServerUp, isClosed })
      : compact({ port, state: 'overdue' as const, isServerUp });
  return { ...next, response };
}
