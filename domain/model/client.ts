import type { Stored } from './objects.ts';
import type { Annotations } from './spec.ts';

/** A program with access to the bus. */
export interface Client extends Stored {
  /** The name in its certificate. */
  readonly id: string;
  readonly spec: ClientSpec;
  /** Until when it is blocked because it sent too much, ms. */
  readonly barredUntil?: number;
}

export interface ClientSpec extends Annotations {
  /** Its permissions (`domain/interface/clients/permissions.ts`). */
  readonly Allow: readonly string[];
  /** The SSH public key of a key (`domain/interface/clients/keys.ts`). Such a client has no certificate. */
  readonly PublicKey?: string;
}
