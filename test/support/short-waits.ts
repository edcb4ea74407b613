// Shortens the product's long waits for tests on hosts that would mostly sit them out. See domain/common/test-waits.ts.

import type { HostOptions } from './hosts.ts';

const divisor = 3;

/** Options for hosts whose daemons have the short waits. */
export const shortWaits: HostOptions = {
  nodeArgs: ['--import', `data:text/javascript,globalThis.natswarmTestWaitDivisor=${divisor}`],
};

/** Shortens a duration of a scenario like the product's wait that it has to outlast or to stay below. */
export const shortened = (ms: number): number => Math.round(ms / divisor);
