// The SDK's only check of the managers' version. Older ones lack operations, and fields of responses and events.

import type { NatsConnection } from '@nats-io/nats-core';
import { isOlder } from '../domain/common/requirements.ts';
import { floorVersion, outdatedManagersText } from '../domain/common/version.ts';
import { SwarmError } from './errors.ts';

/** Managers drop such requests when many clients connect at once, so the wait is short. */
const timeoutMs = 1_000;

/** Closes the connection and rejects if the first manager that responds is too old. No response means that the version is unknown. */
export async function requireSupportedVersion(connection: NatsConnection): Promise<void> {
  const version = await connection
    .request('$SRV.PING.natswarm', '', { timeout: timeoutMs })
    .then((message) => /^\d+\.\d+/.exec(message.json<{ readonly version: string }>().version)?.[0])
    .catch(() => undefined);
  if (version === undefined || !isOlder(version, floorVersion)) return;
  await connection.close();
  throw new SwarmError('FailedPrecondition', outdatedManagersText);
}
