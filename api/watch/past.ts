import type { RecordPlace } from '../../domain/record-place.ts';
import type { PlacedEvent, ToldEvent } from '../clients/event-feed.ts';

/** Changes of the past, the oldest first. */
export interface PastPage {
  readonly events: readonly ToldEvent[];
  /** Where to continue. */
  readonly next: RecordPlace;
  readonly isMore: boolean;
  /** False if older events are no longer known: the client has to read the objects again. */
  readonly isWhole: boolean;
}

export interface PastQuestion {
  /** ms; used without `after`. */
  readonly since: number;
  readonly after?: RecordPlace;
  readonly isWanted: (kind: string, action: string, event: PlacedEvent) => boolean;
}

type Reader = (question: PastQuestion) => Promise<PastPage>;

let current: Reader | undefined;

/** Gives the API access to the events of this node's manager, while it runs: a process has at most one. */
export const past = {
  /** Returns how to end that. */
  open(reader: Reader): () => void {
    current = reader;
    return () => {
      if (current === reader) current = undefined;
    };
  },
  /** Undefined without a manager. */
  read: (question: PastQuestion): Promise<PastPage> | undefined => current?.(question),
};
