import { packedBytes } from '../../../bus/codec.ts';
import { type Cause, packChange } from '../../../bus/log-entry.ts';
import type { Change } from '../../../domain/store/changes.ts';

/** A decision that the leader wants to commit: its changes to the state, and the result for its caller. */
export interface Proposal<T> {
  readonly changes: readonly Change[];
  readonly result: T;
  /** The result if only the first changes fit into the record. Set only if any prefix of the changes is safe to commit. */
  readonly cut?: { readonly result: T };
}

export interface Origin {
  /** ID of a command that another manager sent. */
  readonly id?: string | undefined;
  /** The span that the proposal belongs to. */
  readonly traceparent?: string | undefined;
  readonly cause?: Pick<Cause, 'command' | 'by' | 'via'> | undefined;
  /** Whether the proposal may wait briefly to share the next record of other writers, which a record of its own would delay. */
  readonly canWait?: boolean;
}

interface Fitted {
  /** Each of the changes, encoded. */
  readonly packed: readonly Uint8Array[];
  /** The size of the decision's part of the record, bytes. */
  readonly bytes: number;
}

/**
 * Returns as much of a decision as fits into `freeBytes`: all of it, the first changes of a plan, or undefined.
 * @param origin is stored in the record too, so it counts towards the size
 */
export function fitIntoRecord<T>(
  decision: Proposal<T>,
  { id, cause, traceparent }: Origin,
  freeBytes: number,
): (Proposal<T> & Fitted) | undefined {
  const { changes, result, cut } = decision;
  let bytes = id === undefined ? 0 : packedBytes({ id, result });
  if (cause !== undefined) bytes += packedBytes({ ...cause, first: 0, count: 0 });
  if (traceparent !== undefined) bytes += packedBytes({ traceparent, first: 0, count: 0 });
  const packed: Uint8Array[] = [];
  for (const [i, change] of changes.entries()) {
    const next = packChange(change);
    if (bytes + next.length > freeBytes)
      return cut === undefined || i === 0
        ? undefined
        : { changes: changes.slice(0, i), packed, result: cut.result, bytes };
    packed.push(next);
    bytes += next.length;
  }
  return bytes > freeBytes ? undefined : { changes, packed, result, bytes };
}
