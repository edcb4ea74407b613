/**
 * The factor by which tests shorten waits. Only code that a test preloads into its daemons sets it (test/support/short-waits.ts).
 * No flag, variable of natswarm or configuration file can.
 */
const { natswarmTestWaitDivisor: divisor = 1 } = globalThis as { natswarmTestWaitDivisor?: number };

/** Returns a wait unchanged, except in tests on real hosts that shorten it. A test on a virtual clock must assert its real value. */
export const shortenedInTests = (ms: number): number => Math.round(ms / divisor);
