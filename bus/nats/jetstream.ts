import { JetStreamApiError, type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import { BusError } from '../ports.ts';
import { LogError, rootCause, toBusError } from './errors.ts';
import type { NatsLink } from './link.ts';

/** JSClusterNoPeersErr, JSClusterNotAvailErr, JSClusterNotLeaderErr, JSStreamOfflineErr: no leader is elected yet. */
const transientCodes: ReadonlySet<number> = new Set([10_005, 10_008, 10_009, 10_118]);

/** Calls the JetStream API. Rejects with `LogError` if it refuses, and with `BusError` without a connection, response or leader. */
export async function callJetStream<T>(
  link: NatsLink,
  timeout: number,
  call: (manager: JetStreamManager) => Promise<T>,
): Promise<T> {
  try {
    return await call(await jetstreamManager(link.connection(), { checkAPI: false, timeout }));
  } catch (error) {
    const cause = rootCause(error);
    if (!(cause instanceof JetStreamApiError)) throw toBusError(cause);
    const message = `JetStream refused: ${cause.message} (${cause.code})`;
    throw transientCodes.has(cause.code)
      ? new BusError('no-responder', message)
      : new LogError(message);
  }
}
