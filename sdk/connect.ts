import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import type { NatsConnection } from '@nats-io/nats-core';
import { errorText } from '../domain/common/errors.ts';
import { pause, systemClock } from '../lib/clock.ts';
import { untilDone } from '../lib/scopes.ts';
import type { Credentials } from './credentials.ts';
import { Dialer } from './dialer.ts';
import { SwarmError } from './errors.ts';
import { warnOfEvictions } from './evictions.ts';
import { ClientLink, type ConnectOptions, connectionOptions } from './link.ts';
import { openConnection } from './nats-client.ts';
import { requireSupportedVersion } from './version-check.ts';

/** A connection that takes longer is diagnosed, so that refused credentials are reported without waiting for a silent manager. */
const slowMs = 1_000;

/** Connects to a manager. Rejects with a `SwarmError` that names the cause if none accepts the connection. */
export async function connectWith(
  credentials: Credentials,
  options: ConnectOptions,
): Promise<ClientLink> {
  const connection = await untilDone(new AbortController().signal, (scope) =>
    connectOrDiagnose(credentials, scope),
  );
  await requireSupportedVersion(connection);
  const link = new ClientLink(credentials.id, connection, {
    ...options,
    newHolder: () =>
      `${hostname().replace(/[^\w.-]/g, '')}/${process.pid}/${randomUUID().slice(0, 8)}`,
    diagnose: (downMs, signal) => credentials.diagnose(downMs, signal),
  });
  warnOfEvictions(link);
  return link;
}

/** Opens the connection. If that is slow or fails, it probes the managers in parallel to find the cause. */
async function connectOrDiagnose(
  credentials: Credentials,
  scope: AbortSignal,
): Promise<NatsConnection> {
  const options = connectionOptions(credentials.id);
  const connecting = openConnection(options, new Dialer(credentials), scope);
  const slow = pause(systemClock, slowMs, scope);
  const quickConnection = await Promise.race([connecting, slow]).catch(() => undefined);
  if (quickConnection !== undefined) return quickConnection;
  // Only refused credentials end the wait early. After any other diagnosis, the pending attempt may still succeed.
  const diagnosis = credentials.diagnose(0, scope);
  const connectionUnlessRefused = diagnosis.then((error) => {
    if (error?.code !== 'Unauthenticated') return connecting;
    throw error;
  });
  return Promise.race([connecting, connectionUnlessRefused]).catch(async (error: unknown) => {
    connecting.then((late) => late.close()).catch(() => undefined);
    // a manager may accept the probe a moment after it has turned this connection away
    const text = `the connection to the bus failed (${errorText(error)}); try again`;
    throw (await diagnosis) ?? new SwarmError('Unavailable', text);
  });
}
