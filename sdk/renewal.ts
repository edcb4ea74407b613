import { errorText } from '../domain/common/errors.ts';
import { backoffMs } from '../lib/async.ts';
import { pause, systemClock } from '../lib/clock.ts';
import { SwarmError } from './errors.ts';
import { signingRequestFor } from './key.ts';
import type { ClientLink } from './link.ts';

/** A manager's response to `client.renew`: the certificates and addresses that the client needs to connect. */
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
  /** Stores a renewed certificate. */
  readonly take: (grant: Grant) => void;
  /** Receives the managers' current addresses. */
  readonly takeServers?: (servers: readonly string[]) => void;
}

const checkIntervalMs = 30_000;
/** A rotation of the root waits a minute for clients, so a failed attempt is repeated soon. */
const retry = { firstMs: 2_000, maxMs: checkIntervalMs } as const;

/**
 * Checks after each connection, and twice a minute, whether the managers have changed and whether the client needs a new certificate.
 * A rotation of the cluster's root ends all connections once, so each program notices it in time.
 */
export async function keepRenewed(
  link: ClientLink,
  certificateStore: ClientCertificate,
): Promise<void> {
  const end = new AbortController();
  let wake = new AbortController();
  link.onClose(() => {
    end.abort();
    wake.abort();
  });
  link.onReconnect(() => wake.abort());
  let failures = 0;
  let hasWarned = false;
  while (!end.signal.aborted) {
    wake = new AbortController();
    try {
      await renewIfDue(link, certificateStore);
      [failures, hasWarned] = [0, false];
    } catch (error) {
      failures += 1;
      // Warn only of local errors, such as a read-only directory. The managers' errors are transient, or reach the program in other ways.
      if (!(error instanceof SwarmError) && !hasWarned) {
        hasWarned = true;
        link.warn(
          `cannot save the renewed certificate, so this client will lose its access: ${errorText(error)}. Make its directory writable, or run "natswarm client renew" on a manager`,
        );
      }
    }
    // it may have been closed meanwhile
    if (end.signal.aborted) return;
    const waitMs = failures === 0 ? checkIntervalMs : backoffMs(retry, failures);
    await pause(systemClock, waitMs, wake.signal);
  }
}

async function renewIfDue(link: ClientLink, certificateStore: ClientCertificate): Promise<void> {
  // Without a signing request, the operation issues no certificate, and only returns the root CAs and the managers' addresses.
  const { Roots, Servers } = (await link.queueRequest('client.renew', {})).result as Grant;
  certificateStore.takeServers?.(Servers);
  if (!certificateStore.isDue(Roots)) return;
  const request = await signingRequestFor(certificateStore.key());
  certificateStore.take((await link.queueRequest('client.renew', { request })).result as Grant);
}
