import type { Stored } from '../../model/objects.ts';
import { kindRow } from './kind.ts';

/** A completed request with an idempotency key. */
export interface DoneRequest extends Stored {
  readonly objectId: string;
}

export const requestKind = kindRow<DoneRequest>()({ hasVersionOfSpec: false, indexes: {} });
