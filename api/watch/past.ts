import type { RecordPlace } from '../../domain/common/record-place.ts';
import type { PlacedEvent, ClientEvent } from '../clients/event-feed.ts';

/** One page of past events, oldest first. */
export interface PastPage {
  readonly events: readonly ClientEvent[];
  /** Where to continue. */
  readonly next: RecordPlace;
  readonly isMore: boolean;
  /** False if older events are no longer known: the client has to read the objects again. */
  readonly isWhole: boolean;
}

export interface PastEventsQuery {
  /** The time to start from, ms since 1970. It applies if `after` is absent. */
  readonly since: number;
  readonly after?: RecordPlace;
  readonly isWanted: (kind: string, action: string, event: PlacedEvent) => boolean;
}

type Reader = (query: PastEventsQuery) => Promise<PastPage>;

let current: Reader | undefined;

/** Gives the API access to the events of this node's manager, while it runs: a process has at most one. */
export const past = {
  /** Registers the manager's reader of past events. Returns a function that unregisters it. */
  open(reader: Reader): () => void {
    current = reader;
    return () => {
      if (current === reader) current = undefined;
    };
  },
  /** Reads one page of past events, or returns undefined if no manager is running. */
  read: (query: PastEventsQuery): Promise<PastPage> | undefined => current?.(query),
};
