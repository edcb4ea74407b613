import type { Runtime } from '../../../lib/runtime.ts';

/**
 * The log's time, whole ms since 1970: the wall clock, but never backwards. While the wall clock is behind the log (it was set back, or
 * another manager's was ahead), time passes at half speed, so that delays last twice as long, not until the wall clock has caught up.
 * @param at time of the newest record, ms
 */
export function logClock(
  { clock, wallNow }: Pick<Runtime, 'clock' | 'wallNow'>,
  at: number,
): () => number {
  let last = { at, since: clock.now() };
  return () => {
    const since = clock.now();
    last = { at: Math.max(wallNow(), last.at + (since - last.since) / 2), since };
    return Math.floor(last.at);
  };
}
