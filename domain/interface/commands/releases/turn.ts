/** A stack runs one release at a time. These rules decide whether a request may begin one now. */
import { daemonFault, type Fault } from '../../../common/errors.ts';
import type { Release } from '../../../model/release.ts';
import {
  authorOf,
  blockingReleaseOf,
  fetchingOf,
  queueOf,
  releasesOf,
} from '../../../releases/history.ts';
import type { View } from '../../../store/view.ts';
import type { Decision } from '../command.ts';
import { type Submitter, shortText } from './begin.ts';

/**
 * Returns the deploys that wait ahead of this one in the stack's queue.
 * Throws if a rollback or a replacement has overtaken this deploy, because the deploy would undo it.
 */
export function waitersBefore(view: View, stack: string, key: string | undefined, now: number) {
  const queue = queueOf(view, stack, now);
  const own = queue.find((one) => one.key === shortText(key));
  if (own?.overtakenBy !== undefined)
    throw daemonFault(
      'FailedPrecondition',
      `release ${own.overtakenBy} has overtaken this deploy, so nothing was deployed; run it again if you still want it`,
    );
  return queue.slice(0, own && queue.indexOf(own)).filter(({ overtakenBy }) => !overtakenBy);
}

const busy = (stack: string, why: string): Fault =>
  daemonFault('AlreadyExists', `stack ${stack} is busy: ${why}`, 'stack-busy');

/** Returns the fault for a request that has to wait for this release. */
export const busyWith = (release: Release): Fault =>
  busy(release.stack, `release ${release.number}, by ${authorOf(release)}, has not ended`);

/** Throws `stack-busy` if the stack has an unfinished release that blocks others, or if other deploys are ahead in its queue. */
export function requireTurn(view: View, given: Submitter, now: number, isShip = false): void {
  const blocking = blockingReleaseOf(view, given.id, now, isShip);
  const waitingAhead = waitersBefore(view, given.id, given.key, now);
  if (blocking) throw busyWith(blocking);
  if (waitingAhead.length > 0) throw busy(given.id, 'other deploys are waiting');
}

/** Returns the response to a request that was sent again because its outcome was unknown, or undefined if the request is new. */
export function responseToRetry(
  view: View,
  { id: stack, key, fetched }: Submitter,
): Decision | undefined {
  if (fetched) {
    // The release may have been applied or replaced since its images were fetched.
    const isStillWaiting = fetchingOf(view, stack)?.id === fetched;
    return isStillWaiting ? undefined : { changes: [], result: {} };
  }
  const earlier = releasesOf(view, stack).find((one) => key && one.key === shortText(key));
  return earlier && { changes: [], result: { id: earlier.id, number: earlier.number, steps: [] } };
}
