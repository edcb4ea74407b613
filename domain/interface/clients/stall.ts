import type { ConsumerState } from '../../store/kinds/lease.ts';
import { limits } from '../../common/limits.ts';

/**
 * Returns since when an event consumer (a bus client's durable event reader) has been stalled, in ms, or undefined if it is not stalled.
 * A consumer is stalled if an event has waited for `limits.consumerStallMs`, and the consumer has acknowledged nothing in that time.
 * `movedAt` is the time of its last acknowledgement, or of its creation. So a consumer that works through a backlog is not stalled, however
 * old its events are. A consumer for which no event waits is never stalled. Whether a client is reading the consumer does not matter.
 * @param waitingSince The time of the oldest event that the consumer has not acknowledged, or undefined if no event waits.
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
