import type { ConsumerState } from '../../store/kinds/lease.ts';
import { limits } from '../../common/limits.ts';

/**
 * Returns since when an event consumer has been stalled, in ms, or undefined if it is not. One that works through a backlog is not
 * stalled, however old its events are, and neither is one without a holder for which no event waits.
 * @param waitingSince the time of its oldest event that is not acknowledged
 */
export function stalledSince(
  { movedAt }: ConsumerState,
  waitingSince: number | undefined,
  now: number,
): number | undefined {
  if (waitingSince === undefined) return undefined;
  const since = Math.max(movedAt, waitingSince);
  return now - since >= limits.consumerStallMs ? since : undefined;
}
