import type { Clock } from './clock.ts';
import type { Report } from './report.ts';

/** What every part needs from outside: time, randomness, new IDs and the log. Made once by the wiring, passed on whole. */
export interface Runtime {
  readonly clock: Clock;
  /** Returns the machine's wall clock time, in milliseconds since 1970. */
  readonly wallNow: () => number;
  /** Returns a random number in [0, 1). */
  readonly random: () => number;
  readonly newId: () => string;
  readonly report: Report;
}
