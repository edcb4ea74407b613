import type { Runtime } from '../../../lib/runtime.ts';

/** Smaller forward steps of the wall clock are followed at once, ms. */
const stepMsMax = 2_000;
/** A larger one is followed when it has lasted this long, ms. */
const confirmMs = 300_000;
/** Speed of the log's time while it is ahead of the wall clock. */
const slewRate = 0.98;

/**
 * Returns a clock for the state log's time, in whole ms since 1970, which measures durations. It advances with the monotonic clock and
 * never goes back. A wall clock that jumps ahead and is soon corrected does not affect it; one that is behind is approached slowly.
 * @param at time of the newest record, ms
 */
export function logClock(
  { clock, wallNow }: Pick<Runtime, 'clock' | 'wallNow'>,
  at: number,
): () => number {
  let time = Math.max(at, wallNow());
  let readAt = clock.now();
  /** When the wall clock was first seen far ahead of the log's time, on the monotonic clock. Undefined while it is not. */
  let jumpedAt: number | undefined;
  return () => {
    const now = clock.now();
    const wall = wallNow();
    const elapsed = now - readAt;
    readAt = now;
    const isWallFarAhead = wall > time + elapsed + stepMsMax;
    if (isWallFarAhead) jumpedAt ??= now;
    const isJumpUnconfirmed = isWallFarAhead && now - (jumpedAt ?? now) < confirmMs;
    if (isJumpUnconfirmed) {
      time += elapsed;
    } else {
      // Follow the wall clock. If it is behind, run slightly slow until it has caught up.
      time = Math.max(wall, time + elapsed * slewRate);
      jumpedAt = undefined;
    }
    return Math.floor(time);
  };
}
