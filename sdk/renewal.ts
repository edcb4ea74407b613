import { backoffMs } from '../lib/async.ts';
import { pause, systemClock } from '../lib/clock.ts';
import { requestFor } from './key.ts';
import type { ClientLink } from './link.ts';

/** The certificates and addresses that a client needs to connect. */
export interface Grant {
  readonly Certificate: string;
  /** The trusted root CA certificates. There are two during a rotation. */
  readonly Roots: string;
  /** The managers' bus addresses, as `host:port`. */
  readonly Servers: readonly string[];
}

/** Storage for a client's certificate. */
export interface ClientCertificate {
  readonly key: () => string;
  /** Whether the certificate is due for renewal, given the swarm's current root CAs. */
  readonly isDue: (roots: string) => boolean;
  readonly take: (grant: Grant) => void;
}

const lookEveryMs = 6 * 3_600_000;
const retry = { firstMs: 120_000, maxMs: lookEveryMs } as const;

/**
 * Checks after each connection, and every few hours, whether the client needs a new certificate, and gets it. A rotation of the cluster's
 * root ends all connections once, so each program notices it in time.
 */
export async function keepRenewed(link: ClientLink, holder: ClientCertificate): Promise<void> {
  const end = new AbortController();
  let wake = new AbortController();
  link.onClose(() => {
    end.abort();
    wake.abort();
  });
  link.onReturn(() => wake.abort());
  let failures = 0;
  while (!end.signal.aborted) {
    wake = new AbortController();
    await renewIfDue(link, holder).then(
      () => (failures = 0),
      // older managers do not support it, an external CA may be away, and the folder may be read-only
      () => (failures += 1),
    );
    // it may have been closed meanwhile
    if (end.signal.aborted) return;
    const waitMs = failures === 0 ? lookEveryMs : backoffMs(retry, failures);
    await pause(systemClock, waitMs, wake.signal);
  }
}

async function renewIfDue(link: ClientLink, holder: ClientCertificate): Promise<void> {
  const { Roots } = (await link.ask('client.renew', {})).result as Grant;
  if (!holder.isDue(Roots)) return;
  const request = await requestFor(holder.key());
  holder.take((await link.ask('client.renew', { request })).result as Grant);
}
