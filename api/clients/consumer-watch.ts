import { ownerOf } from '../../domain/orchestration/sessions/client-identity.ts';
import { errorText } from '../../domain/common/errors.ts';
import type { Lease } from '../../domain/store/kinds/lease.ts';
import { stalledSince } from '../../domain/interface/clients/stall.ts';
import { compact } from '../../domain/common/compact.ts';
import { tick } from '../../lib/clock.ts';
import type { MissedEvents } from './missed.ts';
import type { ClientFrontOptions } from './ports.ts';

const everyMs = 10_000;

/**
 * Periodically records which consumers (durable event readers of bus clients) are stalled, while this manager leads. It is not one of the
 * leader's reconcilers, because those have no access to the event history.
 */
export async function watchConsumers(
  options: ClientFrontOptions,
  missed: MissedEvents,
  scope: AbortSignal,
): Promise<void> {
  const { manager, clock, log } = options;
  while (!scope.aborted) {
    await tick(clock, everyMs, scope);
    for (const lease of manager.isLeading() ? [...manager.view().list('lease')] : [])
      if (!scope.aborted)
        await updateStalledMark(options, missed, lease).catch((error: unknown) =>
          log('consumer_not_checked', { consumer: lease.name, error: errorText(error) }),
        );
  }
}

/** Updates one consumer's stalled mark in the state log. It writes only when the consumer becomes stalled or recovers. */
async function updateStalledMark(
  { manager, wallNow }: ClientFrontOptions,
  missed: MissedEvents,
  { client: id, name, consumer }: Lease,
): Promise<void> {
  const client = ownerOf(manager.view(), id);
  if (client === undefined || consumer === undefined) return;
  const { events, isWhole } = await missed.pending(client, name, consumer);
  const [oldest] = events;
  // A gap in the history counts as a pending event. Its age is unknown, so it is treated as very old.
  const waitingSince = isWhole ? oldest && Date.parse(oldest.time) : 0;
  const since = stalledSince(consumer, waitingSince, wallNow());
  if ((since === undefined) === (consumer.stalledSince === undefined)) return;
  const seen = { position: consumer.position, filter: consumer.filter };
  await manager.command('consumer.note', compact({ client: id, name, seen, stalledSince: since }));
}
