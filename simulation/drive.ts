import process from 'node:process';
import { pause, systemClock } from '../lib/clock.ts';
import type { VirtualClock } from './virtual-clock.ts';

/** How many timers fire between turns of the event loop. Only then does Node detect unhandled rejections and collect garbage. */
const stepsPerTurn = 200;

/**
 * Runs virtual time forward to `until`, or until `stop` returns true. After each timer it waits for all microtasks. Nothing in the
 * simulation waits for real I/O, so that completes all pending work, and the run is deterministic.
 */
export async function runUntil(
  clock: VirtualClock,
  until: number,
  stop: () => boolean = () => false,
): Promise<void> {
  await turn();
  for (let steps = 1; !stop() && clock.step(until); steps++)
    await (steps % stepsPerTurn === 0 ? turn() : settle());
  if (!stop() && clock.now() < until) clock.advance(until - clock.now());
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
/** Resolves after all pending microtasks, because Node runs the next tick only when none is left. */
const settle = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve));

/** Interval at which virtual time catches up with real time, ms. */
const paceMs = 2;

/**
 * Lets virtual time follow real time until the scope ends. After the process was blocked, timers still fire in order and each at its own
 * virtual time, so a busy machine causes no timeouts. No real timer is left afterwards.
 */
export async function runInRealTime(clock: VirtualClock, scope: AbortSignal): Promise<void> {
  const origin = systemClock.now() - clock.now();
  for (; !scope.aborted; await pause(systemClock, paceMs, scope))
    await runUntil(clock, systemClock.now() - origin, () => scope.aborted);
}
