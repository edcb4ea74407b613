import type { EventFilter } from '../../model/event-filter.ts';
import type { Stored } from '../../model/objects.ts';
import type { RecordPlace } from '../../common/record-place.ts';
import { kindRow } from './kind.ts';

export const leasePurposes = ['consumer', 'actor'] as const;
export type LeasePurpose = (typeof leasePurposes)[number];

/** Records which instance of a bus client runs an event consumer or an actor. An actor's lease exists only while it has a holder. */
export interface Lease extends Stored {
  /** The client, the purpose and the name, as `leaseId` joins them. */
  readonly id: string;
  readonly client: string;
  readonly purpose: LeasePurpose;
  readonly name: string;
  readonly holder?: LeaseHolder;
  readonly consumer?: ConsumerState;
}

export interface LeaseHolder {
  /** An ID that the client's instance has chosen for itself. */
  readonly id: string;
  /** The task's ID, if the instance is a task of a service. */
  readonly task?: string;
  readonly leaseMs: number;
  /** When it acquired the lease, ms. */
  readonly since: number;
}

/** The progress of an event consumer. Times are in ms. */
export interface ConsumerState {
  readonly filter: EventFilter;
  /** Every matching event up to here is acknowledged. */
  readonly position: RecordPlace;
  /** The last acknowledgement, or the consumer's creation. */
  readonly movedAt: number;
  readonly failure?: { readonly event: string; readonly error: string; readonly attempts: number };
  readonly stalledSince?: number;
  /** When it last acknowledged a gap event, which reports lost events. */
  readonly gapAt?: number;
}

export const leaseId = (client: string, purpose: LeasePurpose, name: string): string =>
  `${client}/${purpose}/${name}`;

export const leaseKind = kindRow<Lease>()({
  hasVersionOfSpec: false,
  indexes: { client: ({ client }) => client },
});
