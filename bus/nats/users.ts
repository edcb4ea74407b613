import type { Authenticator } from 'nats';
import { createNKey, type NKey, signWithNKey } from '../../pki/mod.ts';

/** The daemon's users on its server, one per account. Their keys never leave its memory, and outlive the server's restarts. */
export interface OwnUsers {
  /** The state log and its JetStream API. */
  readonly log: NKey;
  /** The server's own events and requests. */
  readonly system: NKey;
  /** Messages to nodes and other managers. */
  readonly bus: NKey;
  /** Responds to the server's auth callout. */
  readonly auth: NKey;
}

export function createOwnUsers(): OwnUsers {
  const user = (): NKey => createNKey('user');
  return { log: user(), system: user(), bus: user(), auth: user() };
}

/** Returns an authenticator that signs the server's challenge with node:crypto, since the client library's signing takes 40–90 ms. */
export function authenticatorOf(user: NKey): Authenticator {
  return (nonce?: string) => ({
    nkey: user.publicKey,
    sig: signWithNKey(user, Buffer.from(nonce ?? '')).toString('base64url'),
  });
}
