import * as v from 'valibot';
import { ownerOf } from '../../orchestration/sessions/client-identity.ts';
import { Fault } from '../../common/errors.ts';
import type { EventFilter } from '../events/filter.ts';
import { isEventId, isLater, placeAfter } from '../../model/event-id.ts';
import { type ConsumerState, type Lease, leaseId, leasePurposes } from '../../store/kinds/lease.ts';
import { leaseHeldBy, releaseLease } from '../clients/holders.ts';
import { limits } from '../../common/limits.ts';
import { printableLine } from '../../common/printable.ts';
import type { RecordPlace } from '../../common/record-place.ts';
import { sameJson } from '../../common/same-data.ts';
import { invalid } from '../../spec/faults.ts';
import { type Change, patchOf } from '../../store/changes.ts';
import type { View } from '../../store/view.ts';
import { type Command, command, type Decision, field } from './command.ts';
import { objectNotFound } from './faults.ts';

/**
 * The commands for bus clients' leases. A lease lets one instance of a program run an actor or an event consumer, while others stand by.
 * Managers send these commands for their clients, and have checked the requests against domain/interface/operations/consumer.ts.
 */

const leaseFields = { client: field.id, name: field.id } as const;
const holderFields = { ...leaseFields, holder: field.id } as const;
const purpose = v.picklist(leasePurposes, 'a purpose');
/** A position in the swarm's log: the index of a record, and optionally one of that record's events. */
const place = v.object({ after: field.whole, part: v.optional(field.whole) });
const eventId = v.custom<string>((id) => isEventId(String(id)), 'the ID of an event');

const done = (...changes: readonly Change[]): Decision => ({ changes, result: {} });
const withConsumer = ({ id }: Lease, consumer: ConsumerState): Decision =>
  done(patchOf('lease', id, { consumer }));

/**
 * Acquires a lease that has no holder, or renews it. A renewal changes nothing: the leader notes its time in memory, and ends a lease
 * whose holder is silent (`planLeases`). The result names the actual holder, by which a standby learns that it has not got the lease.
 * A consumer keeps its position, and takes the event filter of its new holder.
 */
export const leaseHold: Command = command(
  'lease.hold',
  {
    ...holderFields,
    purpose,
    leaseMs: field.whole,
    task: v.optional(field.id),
    filter: v.optional(v.custom<EventFilter>(() => true)),
    start: v.optional(place),
  },
  (view, { now }, { client, purpose: use, name, holder, leaseMs, task, filter = {}, start }) => {
    const id = leaseId(client, use, name);
    const before = view.get('lease', id);
    if (before?.holder !== undefined) return { changes: [], result: { holder: before.holder.id } };
    if (before === undefined) checkNewLease(view, client, use === 'consumer');
    const known = before?.consumer ?? { position: requirePositionInLog(view, start), movedAt: now };
    const object = {
      id,
      client,
      purpose: use,
      name,
      holder: { id: holder, leaseMs, since: now, ...(task !== undefined && { task }) },
      ...(use === 'consumer' && { consumer: { ...known, filter } }),
    };
    return { changes: [{ op: 'put', kind: 'lease', object }], result: { holder } };
  },
);

function checkNewLease(view: View, client: string, isConsumer: boolean): void {
  if (ownerOf(view, client) === undefined) throw objectNotFound('client', client);
  const own = [...view.where('lease', 'client', client)];
  const reached = (limit: string): Fault =>
    new Fault('FailedPrecondition', `this client has reached the limit of ${limit}`);
  if (own.length >= limits.leasesMax)
    throw reached(`${limits.leasesMax} consumers and standby actors`);
  if (isConsumer && own.filter(({ consumer }) => consumer).length >= limits.consumersMax)
    throw reached(`${limits.consumersMax} consumers: remove one with consumer.remove`);
}

/** Returns the position, by default the end of the log. Throws if it is in the future, which would silently skip the events up to there. */
function requirePositionInLog(
  view: View,
  position: RecordPlace = { after: view.index },
): RecordPlace {
  if (position.after <= view.index) return position;
  throw invalid(`index ${position.after} is not in this swarm's log, which ends at ${view.index}`);
}

/** Releases a lease, so that a standby can take it. It does nothing if the caller is not the holder. */
export const leaseRelease: Command = command(
  'lease.release',
  { ...holderFields, purpose },
  (view, _ctx, { client, purpose: use, name, holder }) => {
    const lease = view.get('lease', leaseId(client, use, name));
    return lease?.holder?.id === holder ? done(releaseLease(lease)) : done();
  },
);

/** Acknowledges an event and all before it. The position never moves back, so a repetition does no harm. */
export const consumerAck: Command = command(
  'consumer.ack',
  { ...holderFields, event: eventId },
  (view, { now }, { client, name, holder, event }) => {
    const lease = leaseHeldBy(view, client, 'consumer', name, holder);
    const { failure: _, stalledSince: __, ...state } = lease.consumer as ConsumerState;
    const position = requirePositionInLog(view, placeAfter(event));
    if (!isLater(position, state.position)) return done();
    // A gap event stands for events that were lost.
    const gap = event.endsWith('.gap') && { gapAt: now };
    return withConsumer(lease, { ...state, position, movedAt: now, ...gap });
  },
);

/** Records why the holder cannot handle an event. The next acknowledgement clears that. */
export const consumerFail: Command = command(
  'consumer.fail',
  { ...holderFields, event: eventId, error: field.text },
  (view, _ctx, { client, name, holder, event, error }) => {
    const lease = leaseHeldBy(view, client, 'consumer', name, holder);
    const state = lease.consumer as ConsumerState;
    const attempts = state.failure?.event === event ? state.failure.attempts + 1 : 1;
    const text = printableLine(error.slice(0, limits.clientEventTextMax));
    return withConsumer(lease, { ...state, failure: { event, error: text, attempts } });
  },
);

/**
 * Records what a manager has found after a consumer's position: an event that has waited too long, or no event up to `emptyUpTo`.
 * The finding is ignored if the position or the filter has changed since the manager read them (`seen`).
 */
export const consumerNote: Command = command(
  'consumer.note',
  {
    ...leaseFields,
    seen: field.raw,
    emptyUpTo: v.optional(place),
    stalledSince: v.optional(field.whole),
  },
  (view, _ctx, { client, name, seen, emptyUpTo, stalledSince }) => {
    const lease = view.get('lease', leaseId(client, 'consumer', name));
    if (lease?.consumer === undefined) return done();
    const { stalledSince: _, ...state } = lease.consumer;
    if (!sameJson(seen, { position: state.position, filter: state.filter })) return done();
    const position = emptyUpTo && isLater(emptyUpTo, state.position) ? emptyUpTo : state.position;
    return withConsumer(lease, { ...state, position, ...(stalledSince && { stalledSince }) });
  },
);

/** Deletes a consumer and its position. It refuses while the consumer has a holder. */
export const consumerRemove: Command = command(
  'consumer.remove',
  leaseFields,
  (view, _ctx, body) => {
    const id = leaseId(body.client, 'consumer', body.name);
    const lease = view.get('lease', id);
    if (lease === undefined) throw new Fault('NotFound', `consumer ${body.name} not found`);
    // The holder would recreate the consumer, and skip the events that it has not handled yet.
    if (lease.holder !== undefined)
      throw new Fault(
        'FailedPrecondition',
        `consumer ${body.name} is in use by ${lease.holder.id}: stop all copies of its program first`,
      );
    return done({ op: 'delete', kind: 'lease', id });
  },
);
