import { hasReason, isOutcomeUnknown } from '../domain/common/fault-reasons.ts';
import { type Caller, ok, type RouteReply } from './call.ts';
import type { LocalSwarm } from './ports.ts';

/** Returns a success reply for a request that failed although its idempotency key shows that it has run. Otherwise rethrows the error. */
export async function replyIfAlreadyApplied(
  swarm: LocalSwarm,
  { idempotencyKey: key }: Caller,
  error: unknown,
): Promise<RouteReply> {
  // a second wait for a leader would outlast the client's timeout
  if (key === undefined || hasReason(error, 'no-leader')) throw error;
  const view = await swarm.read().catch((readError: unknown) => {
    // the read's `no-leader` would tell the client that nothing was done
    throw isOutcomeUnknown(error) ? error : readError;
  });
  const done = view.get('request', key);
  if (done === undefined) throw error;
  return ok({ ID: done.objectId });
}
