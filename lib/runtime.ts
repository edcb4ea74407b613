import type { Clock } from './clock.ts';
import type { Report } from './report.ts';

/** What every part needs from outside: time, randomness, new IDs and the log. Made once by the wiring, passed on whole. */
export interface Runtime {
  readonly clock: Clock;
  /** Milliseconds since 1970, by the machine's wall clock. */
  readonly wallNow: () => number;
  /** 0 ≤ x < 1 */
  readonly random: () => number;
  readonly newId: () => string;
  readonly report: Report;
}
