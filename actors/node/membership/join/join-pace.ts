import { Fault } from '../../../../domain/common/errors.ts';
import { limits } from '../../../../domain/common/limits.ts';
import { type Clock, pause } from '../../../../lib/clock.ts';
import { inScope } from '../../../../lib/scopes.ts';

/**
 * Limits the rate at which one manager admits new nodes: a stolen token must not fill the state before it is rotated. The
 * number that the rate allows in `joinBurstMs` is admitted at once. Further nodes wait, or are refused if they would wait
 * too long.
 * @returns a function that resolves when one more node may be admitted, or rejects with a retryable `Fault`
 */
export function joinPace(clock: Clock, scope: AbortSignal): (perS: number) => Promise<void> {
  /** When the time slots of all admitted nodes are used up, on the clock, ms. */
  let until = Number.NEGATIVE_INFINITY;
  return async (perS) => {
    const now = clock.now();
    const end = Math.max(until, now) + 1_000 / perS;
    const waitMs = end - now - limits.joinBurstMs;
    if (waitMs > limits.joinWaitMsMax)
      throw new Fault(
        'Unavailable',
        `too many nodes are joining at once: this manager accepts ${perS} per second; try again in a moment`,
      );
    until = end;
    // a signal for each node, because many wait at once
    if (waitMs > 0) await inScope([scope], (own) => pause(clock, waitMs, own));
    if (scope.aborted)
      throw new Fault('Unavailable', 'the manager is shutting down; try another manager');
  };
}
