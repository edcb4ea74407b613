import { Fault } from '../../common/errors.ts';
import { type Lease, leaseId, type LeasePurpose } from '../../store/kinds/lease.ts';
import type { Plan } from '../../orchestration/planners/plan.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';

/**
 * Returns the lease if `holder` holds it. A lease lets one instance of a bus client run an actor or a consumer.
 * Other instances get a fault with the reason `not-holder`, so that one which was cut off changes nothing.
 */
export function leaseHeldBy(
  view: View,
  client: string,
  purpose: LeasePurpose,
  name: string,
  holder: string,
): Lease {
  const lease = view.get('lease', leaseId(client, purpose, name));
  if (lease?.holder?.id === holder) return lease;
  throw new Fault(
    'FailedPrecondition',
    `${holder} does not hold ${purpose} ${name}: its lease has expired, or it has never had one. Call ${purpose}.hold`,
    'manager',
    'not-holder',
  );
}

/** Returns the change that releases a lease. A consumer's lease stays without a holder, to keep its position; others are deleted. */
export const releaseLease = ({ id, consumer }: Lease): Change =>
  consumer ? patchOf('lease', id, { holder: undefined }) : { op: 'delete', kind: 'lease', id };

/**
 * Ends the leases of silent holders, and deletes the leases and actor states of clients and services that were removed.
 * @param silentMs the time since the holder's last request, on the leader's monotonic clock
 */
export function planLeases(view: View, now: number, silentMs: (lease: Lease) => number): Plan {
  const isOrphan = ({ client }: { readonly client: string }): boolean =>
    view.get('client', client) === undefined && view.service(client) === undefined;
  const changes = [...view.list('actor')]
    .filter(isOrphan)
    .map(({ id }): Change => ({ op: 'delete', kind: 'actor', id }));
  let wakeAt: number | undefined;
  for (const lease of view.list('lease')) {
    const leftMs = lease.holder && lease.holder.leaseMs - silentMs(lease);
    if (isOrphan(lease)) changes.push({ op: 'delete', kind: 'lease', id: lease.id });
    else if (leftMs === undefined) continue;
    else if (leftMs <= 0) changes.push(releaseLease(lease));
    else wakeAt = Math.min(wakeAt ?? Number.POSITIVE_INFINITY, now + leftMs);
  }
  return { changes, ...(wakeAt !== undefined && { wakeAt }) };
}
