/** `natswarm/sdk/browser`: the SDK for browsers. It connects over WebSocket and needs neither files nor TLS client authentication. */
import { wsconnect } from '@nats-io/nats-core';
import { p256 } from '@noble/curves/nist.js';
import { secretIn } from './key.ts';
import { ClientLink, connectionOptions } from './link.ts';
import { AnySwarm } from './swarm.ts';

export * from './common.ts';

/**
 * The credentials written by `natswarm client create`. Anyone who has them can act as this client, so serve them only to the user they
 * belong to.
 */
export interface BrowserIdentity {
  /** The `id` field in client.json. */
  readonly id: string;
  /** The contents of cert.pem; `key` holds those of key.pem. */
  readonly certificate: string;
  readonly key: string;
  /** URLs (`wss://HOST:PORT`) of managers that run with `--ws-port`, or of a proxy in front of them. */
  readonly servers: readonly string[];
  /** Called with the renewed certificate, daily and after a root CA rotation. Store it for the next connection. */
  readonly onRenewed?: (certificate: string) => void;
}

const dayMs = 24 * 3_600_000;

export class Swarm extends AnySwarm {
  static async connect(identity: BrowserIdentity): Promise<Swarm> {
    const { id, key, servers, onRenewed } = identity;
    let { certificate } = identity;
    const secret = await secretIn(key);
    const connection = await wsconnect({
      ...connectionOptions(id),
      servers: [...servers],
      authenticator: (nonce = '') => ({
        auth_token: certificate,
        sig: base64url(p256.sign(new TextEncoder().encode(`natswarm-bus:${nonce}`), secret)),
      }),
    });
    let known: string | undefined;
    let renewedAt = Date.now();
    return new Swarm(new ClientLink(id, connection), {
      key: () => key,
      isDue: (roots) => {
        const isOther = known !== undefined && known !== roots;
        known = roots;
        return isOther || Date.now() - renewedAt > dayMs;
      },
      take: (grant) => {
        renewedAt = Date.now();
        certificate = grant.Certificate;
        onRenewed?.(certificate);
      },
    });
  }
}

const base64url = (bytes: Uint8Array): string =>
  btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');
